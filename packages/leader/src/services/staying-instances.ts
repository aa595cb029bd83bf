import type { InstanceId } from '@waiter/base'
import type { Removal } from './service-ending.ts'
import { isEnded, isOutOfReach, type TrackedInstance } from './tracked-instance.ts'

export interface Lingering {
  readonly record: TrackedInstance
  readonly removal: Removal
}

/** The running instances of a service that are not being removed. */
export interface Staying {
  readonly all: readonly TrackedInstance[]
  /** The instances that can be reached, and therefore stopped. This is the same array as `all` if all are reachable. */
  readonly reachable: readonly TrackedInstance[]
  readonly healthy: number
  /** True if any instance runs on a draining host. */
  readonly isAnyEvacuating: boolean
  /** The instances that are being removed, but stay for their sessions or a job. They are not part of `all`. */
  readonly lingering: readonly Lingering[]
  readonly healthyWithLingering: number
}

const NONE: Staying = {
  all: [],
  reachable: [],
  healthy: 0,
  isAnyEvacuating: false,
  lingering: [],
  healthyWithLingering: 0,
}

export function findStaying(
  instances: ReadonlyMap<InstanceId, TrackedInstance>,
  removals: ReadonlyMap<InstanceId, Removal>,
): Staying {
  // The copy drops the spare capacity that `filter` leaves.
  const all = [...instances.values()].filter(record => !isEnded(record) && !removals.has(record.instanceId)).slice()
  const lingering = removals.size === 0 ? NONE.lingering : findLingering(instances, removals)
  if (all.length === 0 && lingering.length === 0) return NONE
  const healthy = all.reduce((count, { state }) => count + (state === 'healthy' ? 1 : 0), 0)
  return {
    all,
    reachable: all.some(isOutOfReach) ? all.filter(record => !isOutOfReach(record)) : all,
    healthy,
    isAnyEvacuating: all.some(({ reported }) => reported.hostDrains),
    lingering,
    healthyWithLingering: healthy + lingering.filter(({ record }) => record.state === 'healthy').length,
  }
}

function findLingering(
  instances: ReadonlyMap<InstanceId, TrackedInstance>,
  removals: ReadonlyMap<InstanceId, Removal>,
): readonly Lingering[] {
  return [...removals].flatMap(([instanceId, removal]) => {
    const record = instances.get(instanceId)
    return record !== undefined && removal.stay !== undefined && !removal.isHurried ? [{ record, removal }] : []
  })
}
