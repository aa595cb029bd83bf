import type { ServiceError } from '@grpc/grpc-js'
import type { ReadClock } from '../clocks/clock-watch.ts'
import { ClientPool } from './client-pool.ts'
import { createRpcClients } from './clients.ts'
import { type NodeAuth, readSkewMs } from './node-auth.ts'

const ANSWER_MS = 2_000
/** Every control node is asked in each round, so a smaller pool would close clients that are in use. */
const NODES_MAX = 1_024

/** Reads the clocks of control nodes from their refusals. It uses the cheapest call that every release serves. */
export function createClockReader(auth: NodeAuth): { readonly read: ReadClock; close(): void } {
  const clients = new ClientPool(createRpcClients(auth).cluster, NODES_MAX)
  return {
    read: address =>
      new Promise(resolve => {
        const stream = clients.get(address).watchLeader({}, { deadline: Date.now() + ANSWER_MS })
        stream.on('data', () => {
          resolve(0)
          stream.cancel()
        })
        stream.on('error', (error: ServiceError) => resolve(readSkewMs(error)))
        stream.on('end', () => resolve(undefined))
      }),
    close: () => clients.close(),
  }
}
