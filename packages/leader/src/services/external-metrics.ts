import { type Clocks, withEntry } from '@waiter/base'
import type { ExternalMetricsRow } from '@waiter/protocol'
import type { ManagedService } from './managed-service.ts'
import { isEnded } from './tracked-instance.ts'

/**
 * How long an instance's load report that is dated in the future causes reports with earlier dates to be ignored. This
 * is the longest delay expected of a report that arrives out of order.
 */
const FUTURE_REPORT_MS = 60_000

/** Applies an instance's own load report. @returns false if the report is stale or the instance is not running */
export function applyExternalMetrics(service: ManagedService, row: ExternalMetricsRow, clocks: Clocks): boolean {
  const record = service.instances.get(row.instanceId)
  if (record === undefined || isEnded(record)) return false
  const before = service.externalMetrics.get(row.instanceId)
  const wallMs = clocks.wallMs()
  // The previous report is dated in the future if the sender's clock is ahead or a clock was set back. Such a report
  // blocks later ones only for a limited time.
  const isMisdated =
    before !== undefined &&
    before.updatedAtMs > wallMs &&
    (wallMs < before.receivedAtMs || wallMs > before.receivedAtMs + FUTURE_REPORT_MS)
  const known = isMisdated ? undefined : before
  if (known !== undefined && known.updatedAtMs >= row.updatedAtMs) return false
  const lastRequestMs = Math.max(row.lastRequestMs, known?.lastRequestMs ?? 0)
  service.externalMetrics = withEntry(service.externalMetrics, row.instanceId, {
    ...row,
    lastRequestMs,
    receivedAtMs: wallMs,
  })
  const isNews = row.activeRequests !== (known?.activeRequests ?? 0) || lastRequestMs !== known?.lastRequestMs
  if (isNews) service.noteUse(clocks.nowMs())
  return true
}
