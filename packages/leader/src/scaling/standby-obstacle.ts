import type { InstanceId } from '@waiter/base'
import { STANDBY_CPUS_MAX } from '@waiter/scaling'
import type { ManagedService } from '../services/managed-service.ts'
import type { TrackedInstance } from '../services/tracked-instance.ts'

/** Explains why an instance may not be on standby, whatever the budget. Returns undefined if it may. */
export function findStandbyObstacle(
  service: ManagedService,
  record: TrackedInstance,
  expired: ReadonlySet<InstanceId>,
): string | undefined {
  const { definition, scaler, needs } = service
  if (service.staleness !== undefined || service.isWithdrawn) return 'another version has replaced it'
  if (service.hasOnlyDeletedTokens) return 'its token was deleted'
  if (needs.isInMaintenance) return 'its token is in maintenance'
  if (definition.effective.standby === false) return 'the service has standby: false'
  if (scaler.isChosen && scaler.choice.hasIdleTimeout) return 'the service sets idle-timeout-mins'
  if (record.reported.hostContact !== undefined) return 'its host does not answer'
  if (record.state !== 'healthy') return 'it failed a health check'
  if (expired.has(record.instanceId)) return 'it was due to be replaced'
  const cpus = record.reported.standby?.cpus ?? 0
  return cpus > STANDBY_CPUS_MAX ? `it kept using ${Math.round(cpus * 100)} % of a core without requests` : undefined
}
