/** Counts seconds from the beginning of the load. */
export interface Stopwatch {
  reset(): void
  now(): number
  /** Converts a time of `performance.now()`. */
  at(ms: number): number
}

export function createStopwatch(): Stopwatch {
  let beganMs = performance.now()
  const at = (ms: number): number => (ms - beganMs) / 1_000
  return {
    reset: () => {
      beganMs = performance.now()
    },
    now: () => at(performance.now()),
    at,
  }
}
