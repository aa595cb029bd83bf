import type { Clocks, Millis } from '@waiter/base'
import { limitFailingStarts, type ScaleSpec, scaleSpecOf } from '@waiter/scaling'
import type { ManagedService } from '../services/managed-service.ts'

/**
 * Returns the current scaling limits of a service. A new version grows to the size that it needs (`floor`). The
 * previous version keeps its size for a while in case of a rollback, and then shrinks to its `ceiling`. A withdrawn
 * version keeps one instance for debugging.
 */
export function scaleSpecFor(service: ManagedService, floor: number, clocks: Clocks): ScaleSpec {
  const isStale = service.staleness !== undefined
  const described = scaleSpecOf(service.definition.effective, { isStale })
  if (isStale && service.isWithdrawn) return { ...described, minInstances: 1, maxInstances: 1 }
  const { ceiling } = service.scaler
  if (ceiling !== undefined) {
    const maxInstances = Math.min(described.maxInstances, ceiling)
    return { ...described, minInstances: Math.min(1, maxInstances), maxInstances }
  }
  const figures = { healthy: service.healthyCount, outstanding: service.usage().outstanding }
  const spec = service.hasFailingStarts ? limitFailingStarts(described, figures) : described
  const least = mayBeZero(service, clocks)
    ? 0
    : Math.max(1, spec.minInstances, isStale ? 0 : service.scaler.scheduledInstances)
  const held = clocks.nowMs() < service.hold.untilMs ? service.hold.size : 0
  const left = floor === 0 && held === 0 ? countLeftAfterExit(service, clocks) : undefined
  if (left !== undefined) return { ...spec, minInstances: 0, maxInstances: Math.min(spec.maxInstances, left) }
  // A draining host waits until all its instances are replaced, so start all replacements at once.
  const rate = service.isAnyEvacuating ? { expiredInstanceRestartRate: 1 } : {}
  return { ...spec, ...rate, minInstances: Math.min(spec.maxInstances, Math.max(least, floor, held)) }
}

/** Returns when the scaling limits next change through the passage of time alone. */
export function nextBoundsChangeMs({ scaler, hold }: ManagedService, nowMs: Millis, wallMs: Millis): Millis {
  const ahead = (atMs: Millis): Millis => (atMs > nowMs ? atMs : Number.POSITIVE_INFINITY)
  const rolloutEndMs = nowMs + scaler.choice.keepsOneUntilMs - wallMs
  return Math.min(ahead(hold.untilMs), ahead(scaler.expectsRequestUntilMs), ahead(rolloutEndMs))
}

function mayBeZero(service: ManagedService, clocks: Clocks): boolean {
  const { scaler } = service
  if (scaler.hasAlwaysOnToken || (scaler.isChosen && !scaler.choice.scalesToZero)) return false
  if (service.loads.outstanding > 0 || clocks.nowMs() < scaler.expectsRequestUntilMs) return false
  // A service that has no instances, or is removing all of them, may stay at zero. The checks below only prevent the
  // removal of a last instance; they must not start one.
  if (service.requested <= service.pendingRemovals || service.standby !== undefined) return true
  // Let a start continue after its client disconnects. Otherwise a slow or failing service would never become healthy.
  return service.healthyCount > 0 && mayLoseLast(service, clocks)
}

function mayLoseLast({ scaler, staleness }: ManagedService, clocks: Clocks): boolean {
  const { scalesToZero, keepsOneUntilMs } = scaler.choice
  return scalesToZero && !scaler.hasAlwaysOnToken && staleness === undefined && clocks.wallMs() >= keepsOneUntilMs
}

/**
 * An idle instance that exits with code 0 has stopped itself. If the service may scale to zero, nothing replaces it until
 * the next request. Returns how many instances remain from before that exit, or undefined if there was none.
 */
function countLeftAfterExit(service: ManagedService, clocks: Clocks): number | undefined {
  const isAskedFor = service.loads.outstanding > 0 || clocks.nowMs() < service.scaler.expectsRequestUntilMs
  if (isAskedFor || !mayLoseLast(service, clocks)) return undefined
  let exitedAtMs = Number.POSITIVE_INFINITY
  for (const { state, endCause, endedAtMs } of service.instances.values()) {
    const isOwnExit = state === 'killed' && endCause?.kind === 'exit' && endedAtMs !== null
    if (isOwnExit && endedAtMs > service.lastModifiedMs) exitedAtMs = Math.min(exitedAtMs, endedAtMs)
  }
  if (exitedAtMs === Number.POSITIVE_INFINITY) return undefined
  return service.staying().filter(({ startedAtMs }) => startedAtMs < exitedAtMs).length
}
