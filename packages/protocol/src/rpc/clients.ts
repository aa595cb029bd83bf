import { ClusterServiceClient } from '../generated/waiter/v1/cluster.ts'
import type { CoordinatorServiceClient } from '../generated/waiter/v1/coordinator.ts'
import { KeyValueServiceClient } from '../generated/waiter/v1/key_value.ts'
import { RouterServiceClient } from '../generated/waiter/v1/router.ts'
import { channelOptions } from './channel-options.ts'
import { CoordinatorClient } from './coordinator-service.ts'
import type { NodeAuth } from './node-auth.ts'

/** Creates gRPC clients for other processes. A client connects on its first call, and the caller must close it. */
export interface RpcClients {
  cluster(address: string): ClusterServiceClient
  coordinator(address: string): CoordinatorServiceClient
  keyValue(address: string): KeyValueServiceClient
  router(address: string): RouterServiceClient
}

/**
 * Shrinks gRPC's retry buffer to 256 bytes, which still fits small calls. gRPC reports a buffered message as sent, so
 * with the default of 1 MiB a router would not notice that its reports to the leader are backing up.
 */
const SMALL_RETRY_BUFFER = { 'grpc.per_rpc_retry_buffer_size': 256 }

/** Creates gRPC clients that authenticate with the cluster secret. */
export function createRpcClients(auth: NodeAuth): RpcClients {
  const options = channelOptions(auth)
  const rest = [auth.channelCredentials, options] as const
  return {
    cluster: address => new ClusterServiceClient(address, ...rest),
    coordinator: address =>
      new CoordinatorClient(address, auth.channelCredentials, { ...options, ...SMALL_RETRY_BUFFER }),
    keyValue: address => new KeyValueServiceClient(address, ...rest),
    router: address => new RouterServiceClient(address, ...rest),
  }
}
