import type { RequestHead } from '@waiter/proxy'
import { computeRequestTimeouts, type Descriptor, type RequestTimeouts, type WaiterHeaders } from '@waiter/services'
import type { ServiceLogPart } from '../access-log/entries.ts'
import { isGrpcRequest } from '../errors/grpc.ts'

const NO_HEADERS: WaiterHeaders = new Map()
const TIMEOUT_HEADERS = [
  'timeout',
  'queue-timeout',
  'streaming-timeout',
  'total-timeout',
  'async-request-timeout',
  'async-check-interval',
]

/**
 * Values that all requests to one resolved service (a descriptor) share. They are computed once, for the first request.
 */
export interface Plan {
  /** The timeouts of requests that set none in their headers. */
  readonly timeouts: RequestTimeouts
  readonly logPart: ServiceLogPart | undefined
}

/** Returns the plan's timeouts, unless the request's headers override them. */
export function timeoutsOf(
  plan: Plan,
  head: RequestHead,
  descriptor: Descriptor,
  headers: WaiterHeaders | undefined,
): RequestTimeouts {
  const hasOwn = headers !== undefined && TIMEOUT_HEADERS.some(name => headers.has(name))
  const grpcTimeout = isGrpcRequest(head) ? head.get('grpc-timeout') : undefined
  if (!hasOwn && grpcTimeout === undefined) return plan.timeouts
  return computeRequestTimeouts({ headers: headers ?? NO_HEADERS, timeouts: descriptor.timeouts, grpcTimeout })
}
