import { REST_AFTER_MS } from './health/resting.ts'

/** The delay before the second consecutive restart. Later delays grow by `restart-backoff-factor`. */
const BACKOFF_FIRST_MS = 1000
const BACKOFF_MAX_MS = 60_000
/** An instance that was healthy for this long resets the count of consecutive failures. */
export const SUCCESS_HEALTHY_MS = 10_000

/**
 * Wait before a restart after `streak` failures in a row: nothing, then 1 s × factor^n, at most 60 s.
 *
 * @example computeBackoffMs(1, 2) // 0
 * @example computeBackoffMs(4, 2) // 4000
 */
export function computeBackoffMs(streak: number, factor: number): number {
  return streak <= 1 ? 0 : Math.min(BACKOFF_FIRST_MS * factor ** (streak - 2), BACKOFF_MAX_MS)
}

/** A service begins with so many restarts that need no pause, and cannot save more. */
export const SPARE_RESTARTS_MAX = 5
/** An instance earns its service one of them with each such time in service. */
const SPARE_RESTART_MS = 1_000

/** An instance that has ended although nobody asked for that. */
interface Crash {
  /** The time since it became healthy, or null if it never did. */
  readonly healthyMs: number | null
  /** The time since its service was last used. */
  readonly unusedMs: number
}

/**
 * Decides whether an instance is replaced at once, and without counting as a failed start. That is so if it had started
 * well and its service has requests, one of which may have ended it. A crash loop soon has no spare restart left.
 *
 * @param spareRestarts the value that the service's previous call has returned
 */
export function judgeCrash(
  spareRestarts: number,
  { healthyMs, unusedMs }: Crash,
): { readonly isSpared: boolean; readonly spareRestarts: number } {
  const saved = Math.min(SPARE_RESTARTS_MAX, spareRestarts + Math.max(0, healthyMs ?? 0) / SPARE_RESTART_MS)
  const isSpared = healthyMs !== null && unusedMs < REST_AFTER_MS && saved >= 1
  return { isSpared, spareRestarts: isSpared ? saved - 1 : saved }
}
