import type { ServiceId } from '@waiter/base'

/** One service of a token. Each version of the token is a different service. */
export interface LockMember {
  readonly id: ServiceId
  /** True if the service's own description says `single-instance`. */
  readonly isSingleInstance: boolean
  /** True if the token sends new requests to this service. */
  readonly isCurrent: boolean
  /** True if the scaling policy wants to start an instance. */
  readonly wantsInstance: boolean
  readonly hasRequests: boolean
  /** True if an instance is requested, running or stopping. */
  readonly isActive: boolean
  /** True if the service has ever been allowed an instance. Only its deletion proves that all its processes have ended. */
  readonly hasRun: boolean
}

export interface LockInput {
  /** The demand of the token's latest version. `stop-first` only orders the steps of an update. */
  readonly mode: 'single-instance' | 'stop-first' | 'none'
  readonly members: readonly LockMember[]
  /** The stored holder: null if no instance exists, undefined if the store has no record of the lock. */
  readonly holder: ServiceId | null | undefined
  /** True if an unreachable host may run an instance of the token. */
  readonly isHostSilent: boolean
  /** True if a task waits for the lock, or has it. */
  readonly hasTask?: boolean
}

/** The reason why a service may not start an instance now. */
export type LockWait = 'silent-host' | 'other-version' | 'own-instance' | 'not-stored' | 'superseded' | 'task'

export interface LockDecision {
  /** The holder to store, as in `LockInput`. */
  readonly holder: ServiceId | null | undefined
  /** The services to drain and delete. */
  readonly stops: readonly ServiceId[]
  /** The services that may not start an instance. All others may. */
  readonly waits: ReadonlyMap<ServiceId, LockWait>
}

/** Decides which service of a token may start an instance, and which ones must end first (rules Y1 to Y11). */
export function decideLock(input: LockInput): LockDecision {
  const { mode, members, holder, isHostSilent } = input
  if (isHostSilent) return { holder, stops: [], waits: waitsOf(members, () => 'silent-host') }
  if (input.hasTask) return decideForTask(input)
  const isLocked =
    mode === 'single-instance' || members.some(one => one.isSingleInstance && (one.hasRun || one.isCurrent))
  return isLocked ? decideExclusive(input) : decideUnlocked(input)
}

function decideForTask({ members, holder }: LockInput): LockDecision {
  const stops = members.filter(one => one.hasRun).map(({ id }) => id)
  return { holder: stops.length > 0 ? holder : null, stops, waits: waitsOf(members, () => 'task') }
}

function decideExclusive(input: LockInput): LockDecision {
  const { mode, members, holder } = input
  const chosen = chooseHolder(input)
  if (chosen === undefined) {
    const isIdle = holder !== undefined && !members.some(one => one.isActive)
    return { holder: isIdle ? null : holder, stops: [], waits: waitsOf(members, () => 'superseded') }
  }
  const conflicts = (one: LockMember): boolean =>
    mode === 'single-instance' || one.isSingleInstance || chosen.isSingleInstance
  const stops = members.filter(one => one !== chosen && one.hasRun && conflicts(one)).map(({ id }) => id)
  const waitOf = (one: LockMember): LockWait | undefined => {
    if (one !== chosen) return one.isCurrent ? 'other-version' : 'superseded'
    if (stops.length > 0) return 'other-version'
    if (one.isActive) return 'own-instance'
    return holder === one.id ? undefined : 'not-stored'
  }
  return { holder: stops.length > 0 ? holder : chosen.id, stops, waits: waitsOf(members, waitOf) }
}

function chooseHolder({ mode, members, holder }: LockInput): LockMember | undefined {
  const holderFirst = members.toSorted((a, b) => Number(b.id === holder) - Number(a.id === holder))
  // An old service that combines this token with another one stays current through that token. It must still give way.
  const hasSingle = mode === 'single-instance' && members.some(one => one.isCurrent && one.isSingleInstance)
  const current = holderFirst.filter(one => one.isCurrent && (one.isSingleInstance || !hasSingle))
  return (
    current.find(one => one.isActive) ??
    current.find(one => one.wantsInstance) ??
    holderFirst.find(one => one.isActive && (one.id === holder || one.isSingleInstance)) ??
    (current.length > 0
      ? undefined
      : holderFirst.find(one => one.wantsInstance && (one.hasRequests || one.id === holder)))
  )
}

/** Several current services may run here, for example one for each user. */
function decideUnlocked({ mode, members }: LockInput): LockDecision {
  const isUpdating = mode === 'stop-first' && members.some(one => one.isCurrent && (one.wantsInstance || one.isActive))
  const stops = isUpdating ? members.filter(one => !one.isCurrent && one.hasRun).map(({ id }) => id) : []
  const waitOf = (one: LockMember): LockWait | undefined => {
    if (one.isCurrent) return stops.length > 0 ? 'other-version' : undefined
    return isUpdating || one.isSingleInstance ? 'superseded' : undefined
  }
  return { holder: undefined, stops, waits: waitsOf(members, waitOf) }
}

function waitsOf(
  members: readonly LockMember[],
  waitOf: (member: LockMember) => LockWait | undefined,
): ReadonlyMap<ServiceId, LockWait> {
  const waits = new Map<ServiceId, LockWait>()
  for (const member of members) {
    const wait = waitOf(member)
    if (wait !== undefined) waits.set(member.id, wait)
  }
  return waits
}
