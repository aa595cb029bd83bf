import type { HostState } from '@waiter/protocol'

/**
 * A stopping host gives up on moving its instances if no leader responds for this long. An election takes less time.
 */
const LEADERLESS_MS_MAX = 5_000
/**
 * How long a stopping host waits for another host to become available for its instances. The wait is needed because a
 * newly elected leader may not have connected to the other hosts yet.
 */
const NOWHERE_MS_MAX = 1_000

/** The reason why a stopping host no longer waits for its instances to move to other hosts. */
export type DepartureEnd =
  /** No instances are left on this host. */
  | 'emptied'
  /** No other host can take the instances, because all are stopping or unreachable. */
  | 'nowhere'
  /** There is no leader that could move instances. */
  | 'leaderless'

/** The state of each host, as reported by the leader. */
export type HostStates = readonly Pick<HostState, 'hostId' | 'drains' | 'isEvacuating' | 'instances'>[]

/**
 * The state that a draining host keeps between two polls, in which it asks the leader whether its instances have moved.
 */
export interface DepartureWatch {
  readonly leaderlessSinceMs: number | undefined
  readonly nowhereSinceMs: number | undefined
}

export const BEFORE_FIRST_ANSWER: DepartureWatch = { leaderlessSinceMs: undefined, nowhereSinceMs: undefined }

/** Decides from the leader's response whether a draining host may stop. */
export function judgeDeparture(
  before: DepartureWatch,
  answer: HostStates | undefined,
  { hostId, nowMs }: { readonly hostId: string; readonly nowMs: number },
): DepartureWatch & { readonly end?: DepartureEnd } {
  if (answer === undefined || answer.length === 0) {
    const leaderlessSinceMs = before.leaderlessSinceMs ?? nowMs
    const watch = { leaderlessSinceMs, nowhereSinceMs: undefined }
    return nowMs - leaderlessSinceMs >= LEADERLESS_MS_MAX ? { ...watch, end: 'leaderless' } : watch
  }
  const own = answer.find(host => host.hostId === hostId)
  // Keep waiting until the leader reports this host as draining, because until then it may still start instances here.
  if (own?.drains !== true) return BEFORE_FIRST_ANSWER
  if (own.instances === 0) return { ...BEFORE_FIRST_ANSWER, end: 'emptied' }
  if (own.isEvacuating) return BEFORE_FIRST_ANSWER
  const nowhereSinceMs = before.nowhereSinceMs ?? nowMs
  const watch = { leaderlessSinceMs: undefined, nowhereSinceMs }
  return nowMs - nowhereSinceMs >= NOWHERE_MS_MAX ? { ...watch, end: 'nowhere' } : watch
}
