/** A histogram of durations in seconds. It is plain data, so it can be sent to another process. */
export interface Durations {
  /** The upper bounds of the buckets, ascending. */
  readonly bounds: readonly number[]
  /** The cumulative bucket counts: how many durations were less than or equal to each bound. */
  readonly counts: number[]
  count: number
  sum: number
}

export function createDurations(bounds: readonly number[]): Durations {
  return { bounds, counts: bounds.map(() => 0), count: 0, sum: 0 }
}

export function recordDuration(durations: Durations, durationMs: number): void {
  const { bounds, counts } = durations
  const seconds = Math.max(0, durationMs) / 1000
  for (const [index, bound] of bounds.entries()) if (seconds <= bound) counts[index] = (counts[index] ?? 0) + 1
  durations.count += 1
  durations.sum += seconds
}
