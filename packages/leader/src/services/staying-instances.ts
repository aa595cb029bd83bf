import type { InstanceId } from '@waiter/base'
import { isEnded, isOutOfReach, type TrackedInstance } from './tracked-instance.ts'

/** The running instances of a service that are not being removed. */
export interface Staying {
  readonly all: readonly TrackedInstance[]
  /** The instances that can be reached, and therefore stopped. This is the same array as `all` if all are reachable. */
  readonly reachable: readonly TrackedInstance[]
  readonly healthy: number
  /** True if any instance runs on a draining host. */
  readonly isAnyEvacuating: boolean
}

const NONE: Staying = { all: [], reachable: [], healthy: 0, isAnyEvacuating: false }

export function findStaying(
  instances: ReadonlyMap<InstanceId, TrackedInstance>,
  removals: ReadonlyMap<InstanceId, unknown>,
): Staying {
  const all = [...instances.values()].filter(record => !isEnded(record) && !removals.has(record.instanceId))
  if (all.length === 0) return NONE
  return {
    all,
    reachable: all.some(isOutOfReach) ? all.filter(record => !isOutOfReach(record)) : all,
    healthy: all.reduce((count, { state }) => count + (state === 'healthy' ? 1 : 0), 0),
    isAnyEvacuating: all.some(record => record.hostDrains),
  }
}
