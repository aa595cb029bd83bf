import type { Millis } from '@waiter/base'
import type { ServiceDefinition } from '@waiter/services'

/** A service counts as resting, and is checked less often, after it has been unused for this long. */
export const REST_AFTER_MS = 30_000
/** Any other interval was chosen on purpose. */
const DEFAULT_HEALTH_CHECK_INTERVAL_SECS = 10

/** Whether the service has been unused for a while and its description sets no check interval. */
export function isResting(service: { definition: ServiceDefinition; usedAtMs: Millis }, nowMs: Millis): boolean {
  const { core, effective } = service.definition
  const key = 'health-check-interval-secs'
  const isIntervalChosen = core[key] !== undefined || effective[key] !== DEFAULT_HEALTH_CHECK_INTERVAL_SECS
  return !isIntervalChosen && nowMs - service.usedAtMs >= REST_AFTER_MS
}
