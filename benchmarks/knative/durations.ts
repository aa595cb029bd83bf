import type { Options } from './options.ts'

/** The warm-up, the creation of the services, and the wait until Knative has scaled them to zero. */
export const SETUP_SECONDS = 180
/** Knative stops an unused pod after this time. */
const TO_ZERO_SECONDS = 90

/** Estimates how long a row takes on a small, idle cluster. */
export function expectSeconds(name: Options['rows'][number], options: Options): number {
  const { rounds, seconds, services, limit, workload } = options
  const limitedTurns = limit === 0 ? 0 : 2
  return {
    idle: seconds,
    cold: 40 * rounds,
    standby: 45 + 15 * rounds,
    many: rounds * (20 + 1.5 * services) + (rounds - 1) * TO_ZERO_SECONDS,
    path: 15 + 2 * seconds + rounds * (12 + 2 * seconds),
    // A turn with a limit leaves so many pods that the next turn has to wait.
    step: rounds * (2 * (seconds + 10) + limitedTurns * (seconds + 40)) + TO_ZERO_SECONDS + 30,
    overload: (3 + limitedTurns) * 60,
    trace: (workload?.seconds ?? 0) + 15 * (2 + limitedTurns),
  }[name]
}
