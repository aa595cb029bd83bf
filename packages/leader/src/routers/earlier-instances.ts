import type { ServiceSlotsRow } from '@waiter/protocol'
import type { InstanceRef } from '@waiter/schedulers'
import type { LeaderState } from '../state/leader-state.ts'

const CHECK_MS = 1_000
/**
 * How many times the leader checks whether the instances that a newly connected router uses have become unreachable. An
 * unresponsive host is declared lost well before the last check.
 */
const CHECKS_MAX = 30

/**
 * Finds the unreachable instances among those that an attaching router reports, and notifies all routers. The router
 * may have missed the event, or the host was lost before this leader could list its instances.
 */
export function checkEarlierInstances(state: LeaderState, slotRows: readonly ServiceSlotsRow[]): void {
  const instances = slotRows.flatMap(({ serviceId, instances }) =>
    instances.map(({ instanceId }) => ({ serviceId, instanceId })),
  )
  // A router that returns from a partition may be a moment ahead of its host, whose instances are then healthy.
  if (instances.length > 0) state.later(CHECK_MS, () => check(state, instances, CHECKS_MAX))
}

function check(state: LeaderState, instances: readonly InstanceRef[], checksLeft: number): void {
  const isAnyGivenUp = state.scheduler.hasGivenUpHost?.() === true
  const unknown: InstanceRef[] = []
  for (const instance of instances) {
    const service = state.services.get(instance.serviceId)
    const record = service?.instances.get(instance.instanceId)
    if (record === undefined ? isAnyGivenUp : service?.lost.isUnreachable(record.reported))
      state.publishUnreachable(instance)
    else if (record === undefined) unknown.push(instance)
  }
  if (unknown.length > 0 && checksLeft > 1) state.later(CHECK_MS, () => check(state, unknown, checksLeft - 1))
}
