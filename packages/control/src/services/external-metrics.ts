import type { Clocks } from '@waiter/base'
import type { ExternalMetricsRow } from '../agent/leader-link.ts'
import { isEnded } from './tracked-instance.ts'
import type { ManagedService } from './managed-service.ts'

/** Takes what an instance says of its load itself. @returns false when that is no news of an instance that runs */
export function applyExternalMetrics(service: ManagedService, row: ExternalMetricsRow, clocks: Clocks): boolean {
  const record = service.instances.get(row.instanceId)
  if (record === undefined || isEnded(record)) return false
  const before = service.externalMetrics.get(row.instanceId)
  // If the clock was set back since the last report, any current report is newer.
  const known = before !== undefined && before.receivedAtMs <= clocks.wallMs() ? before : undefined
  if (known !== undefined && known.updatedAtMs >= row.updatedAtMs) return false
  const lastRequestMs = Math.max(row.lastRequestMs, known?.lastRequestMs ?? 0)
  service.externalMetrics.set(row.instanceId, { ...row, lastRequestMs, receivedAtMs: clocks.wallMs() })
  const isNews = row.activeRequests !== (known?.activeRequests ?? 0) || lastRequestMs !== known?.lastRequestMs
  if (isNews) service.noteUse(clocks.nowMs())
  return true
}
