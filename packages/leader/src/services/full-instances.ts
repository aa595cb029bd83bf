import type { InstanceId } from '@waiter/base'
import { type EffectiveDescription, plannedSlotsOf } from '@waiter/services'
import type { ServiceLoads } from './service-loads.ts'

const NONE: readonly InstanceId[] = []

/**
 * Lists the instances whose remaining slots are reserved for the sessions that they have. A router sees only its own
 * slots, so one with free slots would go on adding sessions to an instance that the others have filled with streams.
 */
export function findFullInstances(effective: EffectiveDescription, loads: ServiceLoads): readonly InstanceId[] {
  const planned = plannedSlotsOf(effective)
  if (planned === effective['concurrency-level']) return NONE
  return [...loads.inUseByInstance()].flatMap(([instanceId, inUse]) => (inUse >= planned ? [instanceId] : [])).sort()
}
