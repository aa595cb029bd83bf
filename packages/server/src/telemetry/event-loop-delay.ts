import { createDurations, type Durations, recordDuration } from '@waiter/base'

/** The sampling interval. It is long, because each sample wakes an idle process. */
const SAMPLE_EVERY_MS = 250
const DELAY_SECONDS = [0.002, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 5]

/**
 * Measures event loop delay by how late a timer fires. Sampling begins when the result is first read, so it costs
 * nothing unless Prometheus scrapes the process.
 */
export function createEventLoopProbe(): () => Durations {
  const delays = createDurations(DELAY_SECONDS)
  let isSampling = false
  const sample = (): void => {
    const dueMs = performance.now() + SAMPLE_EVERY_MS
    setTimeout(() => {
      recordDuration(delays, performance.now() - dueMs)
      sample()
    }, SAMPLE_EVERY_MS).unref()
  }
  return () => {
    if (!isSampling) sample()
    isSampling = true
    return delays
  }
}
