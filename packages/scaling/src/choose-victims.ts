import type { InstanceId } from '@waiter/base'
import type { LoadBalancing } from '@waiter/services'

/** Requests older than this may be aborted when their instance has expired. */
export const LINGERING_REQUEST_MS = 60_000

/** A running instance that may be chosen for a scale-down. */
export interface VictimCandidate {
  readonly instanceId: InstanceId
  /** The number of in-flight requests on the instance, summed over all routers. */
  readonly inUse: number
  /** When the newest in-flight request began, or null if there is none. Pass the present time if it is unknown. */
  readonly newestRequestStartedAtMs: number | null
  readonly startedAtMs: number
  readonly health: 'healthy' | 'unhealthy' | 'starting'
  /** True if requests fail or hang on the instance. */
  readonly isEjected: boolean
  readonly isExpired: boolean
  /** True if the instance is already draining or stopping. */
  readonly isLeaving: boolean
  /** When a session last used the instance. Undefined if none has. */
  readonly lastSessionMs?: number | undefined
}

export interface ChooseVictimsInput {
  readonly instances: readonly VictimCandidate[]
  readonly count: number
  readonly loadBalancing: LoadBalancing
  readonly nowMs: number
  readonly lingeringRequestMs: number
}

/**
 * Chooses up to `count` instances to stop, best candidate first (rules V1 to V6).
 *
 * An instance with requests is chosen only if it has expired and all its requests are long-running.
 */
export function chooseVictims(input: ChooseVictimsInput): readonly InstanceId[] {
  const running = input.instances.filter(instance => !instance.isLeaving)
  const isAnyExpired = running.some(instance => instance.isExpired)
  const isAnyEjected = running.some(instance => instance.isEjected)
  const isReplacementStarting = isAnyExpired && running.some(instance => instance.health === 'starting')
  const killable = running.filter(
    instance =>
      isQuiet(instance, input) &&
      (!(isAnyExpired || isAnyEjected) || instance.health !== 'healthy' || instance.isEjected || instance.isExpired) &&
      (!isReplacementStarting || instance.health === 'unhealthy'),
  )
  killable.sort((a, b) => compareVictims(input.loadBalancing, a, b))
  return killable.slice(0, Math.max(0, input.count)).map(instance => instance.instanceId)
}

/**
 * Chooses busy instances to drain and then stop (rule V7). This is needed because load balancing that spreads requests
 * may never leave a surplus instance idle.
 */
export function chooseSurplus({ instances, count, loadBalancing }: ChooseVictimsInput): readonly InstanceId[] {
  const running = instances.filter(instance => !instance.isLeaving)
  if (running.some(instance => instance.health === 'starting')) return []
  running.sort(
    (a, b) =>
      first(a.isExpired, b.isExpired) ||
      first(a.isEjected, b.isEjected) ||
      a.inUse - b.inUse ||
      compareVictims(loadBalancing, a, b),
  )
  return running.slice(0, count).map(instance => instance.instanceId)
}

function isQuiet(instance: VictimCandidate, input: ChooseVictimsInput): boolean {
  if (instance.inUse === 0) return true
  if (!instance.isExpired || instance.newestRequestStartedAtMs === null) return false
  return input.nowMs - instance.newestRequestStartedAtMs > input.lingeringRequestMs
}

/**
 * Orders idle instances first, then expired, unhealthy, ejected and starting ones, then those whose sessions have been
 * idle longest, then those that load balancing prefers least.
 */
function compareVictims(loadBalancing: LoadBalancing, a: VictimCandidate, b: VictimCandidate): number {
  return (
    first(a.inUse === 0, b.inUse === 0) ||
    first(a.isExpired, b.isExpired) ||
    first(a.health === 'unhealthy', b.health === 'unhealthy') ||
    first(a.isEjected, b.isEjected) ||
    first(a.health === 'starting', b.health === 'starting') ||
    first(a.lastSessionMs === undefined, b.lastSessionMs === undefined) ||
    (a.lastSessionMs ?? 0) - (b.lastSessionMs ?? 0) ||
    compareAge(a.isExpired || loadBalancing === 'youngest', a, b)
  )
}

function compareAge(isOldestFirst: boolean, a: VictimCandidate, b: VictimCandidate): number {
  const byAge = isOldestFirst ? a.startedAtMs - b.startedAtMs : b.startedAtMs - a.startedAtMs
  if (byAge !== 0) return byAge
  return a.instanceId < b.instanceId ? -1 : 1
}

/** A comparator that sorts true before false. */
function first(a: boolean, b: boolean): number {
  return Number(b) - Number(a)
}
