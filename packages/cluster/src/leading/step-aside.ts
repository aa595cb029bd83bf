import type { Clock, Logger } from '@waiter/base'
import { findBetterLeaders, type MemberAddress, type ReadClock, watchClocks } from '@waiter/protocol'

/** How often the leader compares its clock with those of the other voters. */
const COMPARE_MS = 3_000

export interface StepAsideOptions {
  readonly hostId: string
  /** All voters, including this one. */
  readonly listVoters: () => readonly Pick<MemberAddress, 'nodeId' | 'hostId' | 'grpc'>[]
  readonly readClock: ReadClock
  readonly transferLeader: (nodeId: string) => Promise<void>
  readonly clock: Clock
  readonly log: Logger
}

/**
 * Hands the leadership over if a majority refuses this host's clock. Raft does not look at the time, so it would keep a
 * leader that no other host can call. Returns a function to call when this node stops leading.
 */
export function stepAsideIfRefused(options: StepAsideOptions): () => void {
  const { hostId, listVoters, readClock, transferLeader, clock, log } = options
  let attempts = 0
  return watchClocks({
    hostId,
    listNodes: listVoters,
    read: readClock,
    intervalMs: COMPARE_MS,
    clock,
    onReadings: async clocks => {
      const heirs = findBetterLeaders(clocks)
      if (heirs.length === 0) return
      const heir = heirs[attempts++ % heirs.length]!
      log.warn({ heir, clocks }, "most voters refuse this host's clock; transferring leadership")
      await transferLeader(heir).catch(err => log.warn({ err, heir }, 'could not transfer leadership; retrying'))
    },
  })
}
