import { type Clocks, countOf } from '@waiter/base'
import type { ManagedService } from '../services/managed-service.ts'

/**
 * Names the rule that keeps the instances of an idle service, whatever its policy wants (see `scaleSpecFor`).
 * Returns undefined if no such rule sets the number of instances.
 */
export function describeHold(service: ManagedService, clocks: Clocks): string | undefined {
  const { scaler, lastDecision, requested } = service
  const isAtRest =
    lastDecision?.label === 'stable' && service.loads.outstanding === 0 && service.obstacles.shortage === null
  if (!isAtRest || requested === 0 || service.staleness !== undefined) return undefined
  if (requested === scaler.scheduledInstances)
    return `A window of its schedule is open and keeps ${countOf(requested, 'instance')}.`
  if (requested > 1) return undefined
  if (scaler.hasAlwaysOnToken) return 'The service is always on, so one instance stays.'
  const { scalesToZero, keepsOneUntilMs } = scaler.choice
  if (!scalesToZero) return undefined
  if (keepsOneUntilMs === Number.POSITIVE_INFINITY) return 'One instance stays while its token has a traffic-split.'
  if (clocks.wallMs() < keepsOneUntilMs)
    return 'Its token was updated, so one instance stays until the fallback period (fallback-period-secs) has ended.'
  if (clocks.nowMs() < scaler.expectsRequestUntilMs) return 'One instance stays for a request that is expected soon.'
  return undefined
}
