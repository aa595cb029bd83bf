import { makeGenericClientConstructor } from '@grpc/grpc-js'
import * as generated from '../generated/waiter/v1/coordinator.ts'
import { deserialize, serialize } from './serialize.ts'

/**
 * The generated gRPC service definition, with a faster encoder for the stream that carries all load reports and slot
 * assignments.
 */
export const CoordinatorServiceService: generated.CoordinatorServiceService = {
  ...generated.CoordinatorServiceService,
  attach: {
    ...generated.CoordinatorServiceService.attach,
    requestSerialize: request => serialize(generated.AttachRequest, request),
    requestDeserialize: bytes => deserialize(generated.AttachRequest, bytes),
    responseSerialize: response => serialize(generated.AttachResponse, response),
    responseDeserialize: bytes => deserialize(generated.AttachResponse, bytes),
  },
}

export const CoordinatorClient = makeGenericClientConstructor(
  CoordinatorServiceService,
  generated.CoordinatorServiceClient.serviceName,
) as unknown as typeof generated.CoordinatorServiceClient
