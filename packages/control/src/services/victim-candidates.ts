import type { InstanceId, Millis } from '@waiter/base'
import type { VictimCandidate } from '@waiter/scaling'
import type { ManagedService } from './managed-service.ts'

/** Running instances as the choice of victims sees them. */
export function victimCandidatesOf(
  service: ManagedService,
  expired: ReadonlySet<InstanceId>,
  nowMs: Millis,
): VictimCandidate[] {
  const inUseByInstance = service.loads.inUseByInstance()
  return service.reachable().map(record => {
    // A draining host cannot wait for an idle moment. Running requests may finish, and no new ones come.
    const inUse = record.hostDrains ? 0 : (inUseByInstance.get(record.instanceId) ?? 0)
    return {
      instanceId: record.instanceId,
      inUse,
      // Routers do not report when requests began: now protects them.
      newestRequestStartedAtMs: inUse === 0 ? null : nowMs,
      startedAtMs: record.startedAtMs,
      health: record.state === 'healthy' ? 'healthy' : record.state === 'starting' ? 'starting' : 'unhealthy',
      isEjected: false,
      isExpired: expired.has(record.instanceId),
      isLeaving: false,
    }
  })
}
