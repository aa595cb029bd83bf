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
