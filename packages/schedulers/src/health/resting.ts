import type { Millis } from '@waiter/base'
import type { ServiceDefinition } from '@waiter/services'

/** A service counts as resting, and is checked less often, after it has been unused for this long. */
export const REST_AFTER_MS = 30_000
/**
 * The default of `health-check-interval-secs`. A service with any other value is assumed to have chosen it
 * deliberately, so its health checks do not slow down while it is unused.
 */
const DEFAULT_HEALTH_CHECK_INTERVAL_SECS = 10

/** Whether the service has been unused for a while and its description sets no check interval. */
export function isResting(service: { definition: ServiceDefinition; usedAtMs: Millis }, nowMs: Millis): boolean {
  const { core, effective } = service.definition
  const key = 'health-check-interval-secs'
  const isIntervalChosen = core[key] !== undefined || effective[key] !== DEFAULT_HEALTH_CHECK_INTERVAL_SECS
  return !isIntervalChosen && nowMs - service.usedAtMs >= REST_AFTER_MS
}

interface UsedService {
  readonly definition: ServiceDefinition
  readonly running: ReadonlyMap<unknown, { noteUse(place: number): void }>
  usedAtMs: Millis
}

/** Records a use of the service. If it was resting, its instances return to their normal check interval. */
export function noteServiceUse(service: UsedService, nowMs: Millis): void {
  const wasResting = isResting(service, nowMs)
  service.usedAtMs = nowMs
  if (!wasResting) return
  let place = 0
  for (const instance of service.running.values()) instance.noteUse(place++)
}
