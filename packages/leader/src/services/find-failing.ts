import type { InstanceId, Millis } from '@waiter/base'
import type { ManagedService } from './managed-service.ts'

/**
 * Returns the instances that expire for their failures in a row. Those that accept connections are normally left to the
 * comparison with their siblings. A service that needs only one instance has none to compare with, so its routers
 * are compared: one that is cut off from the instance must not get it replaced.
 */
export function findFailing(service: ManagedService, afterFailures: number, nowMs: Millis): ReadonlySet<InstanceId> {
  if ((service.lastDecision?.target ?? service.requested) > 1) return service.loads.suspects(afterFailures)
  const suspects = service.loads.suspects(afterFailures, instanceId => {
    const record = service.instances.get(instanceId)
    return record !== undefined && !service.sick.isWarmingUp(record, nowMs)
  })
  return suspects.size === 0 ? suspects : new Set([...suspects].filter(id => !service.loads.isVouchedFor(id)))
}
