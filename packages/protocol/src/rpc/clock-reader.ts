import type { ServiceError } from '@grpc/grpc-js'
import { type Clock, type Millis, SetClock } from '@waiter/base'
import { systemClock } from '@waiter/base/node'
import type { ReadClock } from '../clocks/clock-watch.ts'
import { CLOCK_SKEW_MS_MAX } from '../clocks/judge-clocks.ts'
import type { WatchLeaderResponse } from '../generated/waiter/v1/cluster.ts'
import { ClientPool } from './client-pool.ts'
import { createRpcClients } from './clients.ts'
import { type NodeAuth, readSkewMs } from './node-auth.ts'

const ANSWER_MS = 2_000
/** Clocks that are this near cannot drift to a refusal while a call is kept. */
const NEAR_MS = CLOCK_SKEW_MS_MAX / 2
const KEPT_MS_MAX = 60_000
/** Every control node is asked in each round, so a smaller pool would close clients that are in use. */
const NODES_MAX = 1_024

interface OpenCall {
  readonly aheadMs: Promise<Millis | undefined>
  end(): void
}

/**
 * Reads the clocks of control nodes from their refusals of `watchLeader`, which every release serves.
 *
 * Calls are costly for idle nodes. So if the clocks are near, a call stays open and answers later readings too. It ends
 * when this host's clock is set, or when the node sends another message, as it does when its own clock is set.
 */
export function createClockReader(
  auth: NodeAuth,
  clock: Clock = systemClock,
): { readonly read: ReadClock; close(): void } {
  const clients = new ClientPool(createRpcClients(auth).cluster, NODES_MAX)
  const ownClock = new SetClock(clock)
  const calls = new Map<string, OpenCall>()
  const endAll = (): void => {
    for (const call of calls.values()) call.end()
  }
  const open = (address: string): OpenCall => {
    const { promise: aheadMs, resolve } = Promise.withResolvers<Millis | undefined>()
    const stream = clients.get(address).watchLeader({})
    const end = (): void => {
      if (calls.get(address) !== call) return
      calls.delete(address)
      cancelTimer()
      resolve(undefined)
      stream.cancel()
    }
    let cancelTimer = clock.schedule(ANSWER_MS, end)
    stream.once('data', ({ wallMs }: WatchLeaderResponse) => {
      resolve(0)
      const isNear = wallMs !== undefined && Math.abs(wallMs - clock.wallMs()) < NEAR_MS
      if (!isNear || calls.get(address) !== call) return end()
      cancelTimer()
      cancelTimer = clock.schedule(KEPT_MS_MAX, end)
      stream.on('data', end)
    })
    stream.on('error', (error: ServiceError) => {
      resolve(readSkewMs(error))
      end()
    })
    stream.on('end', end)
    const call = { aheadMs, end }
    calls.set(address, call)
    return call
  }
  return {
    read: address => {
      if (ownClock.takeJumpMs() !== 0) endAll()
      return (calls.get(address) ?? open(address)).aheadMs
    },
    close: () => {
      endAll()
      clients.close()
    },
  }
}
