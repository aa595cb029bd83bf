const RETRY_MS_MIN = 100
/** The longest retry delay, and so the longest time to notice that a platform has recovered. */
const RETRY_MS_MAX = 5_000

/** Returns the delay after `failures` consecutive failed API calls: exponential back-off with jitter. */
export function computeRetryDelayMs(failures: number, chance: number = Math.random()): number {
  return Math.min(RETRY_MS_MAX, RETRY_MS_MIN * 2 ** failures) * (0.5 + chance / 2)
}
