/**
 * Each router reports a service with steady traffic one to five times a second. A leader with many services reviews the
 * calm ones once a second for all these reports, so its work does not grow with the number of routers. That adds
 * to a router's own delay of steady reports, so the last instance may stop a second later.
 */
import type { ManagedService } from '../services/managed-service.ts'

/** More requests than these may be the beginning of a queue inside an instance, which the learner must see at once. */
const CALM_REQUESTS_MAX = 3

/** Returns true if a service's only instance has ample room for its requests, and nothing is about to change. */
export function isCalm(service: ManagedService): boolean {
  const { loads, learner, scaler, lastDecision, requested, healthyCount, removals, successions } = service
  if (requested !== 1 || healthyCount !== 1 || lastDecision?.to !== 1) return false
  if (scaler.policyName !== 'adaptive' || learner?.isAtWork) return false
  if (removals.size + successions.size > 0 || service.standby !== undefined || service.deletion !== undefined)
    return false
  return loads.waiting === 0 && loads.outstanding <= Math.min(CALM_REQUESTS_MAX, service.level / 2)
}
