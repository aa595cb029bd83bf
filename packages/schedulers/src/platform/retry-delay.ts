const RETRY_MS_MIN = 100
/** A platform that comes back is noticed within this time. */
const RETRY_MS_MAX = 5_000

/** The wait after `failures` failed API calls in a row: exponential, with jitter so that clients do not retry in step. */
export function computeRetryDelayMs(failures: number, chance: number = Math.random()): number {
  return Math.min(RETRY_MS_MAX, RETRY_MS_MIN * 2 ** failures) * (0.5 + chance / 2)
}
