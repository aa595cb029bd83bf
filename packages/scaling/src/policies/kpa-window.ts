import type { KpaSettings } from '../scaling-policy.ts'

/** A sliding window of a metric, in one-second buckets. */
export interface MetricWindow {
  /** Seconds since the window started. */
  readonly now: number
  /** The sum for the current, incomplete second. */
  readonly current: number
  /**
   * The number of whole seconds without load since the newest entry of `buckets`. These seconds are only counted,
   * instead of being stored as zeros.
   */
  readonly zeros: number
  /** The values of complete seconds, newest first. */
  readonly buckets: readonly number[]
}

export const EMPTY_WINDOW: MetricWindow = { now: 0, current: 0, zeros: 0, buckets: [] }

/** A sum of fractions that is this close to a whole second counts as that second. */
const CLOCK_TOLERANCE = 1e-6
/** Knative's weighted average: the minimum weight of the newest bucket, and the total weight beyond the window. */
const NEWEST_WEIGHT_MIN = 0.2
const WEIGHT_BEYOND = 0.0001

/**
 * Advances the window, and spreads `amount` evenly over `seconds`. After a long idle time, all of `amount` is counted
 * at the end of that time instead.
 */
export function advance(
  window: MetricWindow,
  seconds: number,
  amount: number,
  wasIdle: boolean,
  size: number,
): MetricWindow {
  const sum = window.now + seconds
  const now = Math.abs(sum - Math.round(sum)) < CLOCK_TOLERANCE ? Math.round(sum) : sum
  const completed = Math.floor(now) - Math.floor(window.now)
  if (completed === 0) return { now, current: window.current + amount, zeros: window.zeros, buckets: window.buckets }
  const rate = wasIdle && seconds > 1 ? 0 : amount / seconds
  const current = rate === 0 ? amount : rate * (now % 1)
  const oldest = window.current + rate * (1 - (window.now % 1))
  if (oldest === 0) {
    const zeros = window.zeros + completed
    return { now, current, zeros, buckets: zeros < size ? window.buckets : EMPTY_WINDOW.buckets }
  }
  const zeros = rate === 0 ? completed - 1 : 0
  const buckets: number[] = []
  const end = Math.min(size, completed + (window.buckets.length > 0 ? window.zeros + window.buckets.length : 0))
  for (let age = zeros; age < end; age++) {
    if (age < completed) buckets.push(age === completed - 1 ? oldest : rate)
    else buckets.push(age < completed + window.zeros ? 0 : window.buckets[age - completed - window.zeros]!)
  }
  return { now, current, zeros, buckets }
}

/** Returns the average over the last complete seconds, or over the window's age if that is shorter. */
export function averageOf(
  { now, zeros, buckets }: MetricWindow,
  seconds: number,
  how: KpaSettings['aggregation'],
): number {
  const count = Math.min(buckets.length, seconds - zeros)
  let sum = 0
  if (how === 'linear') {
    for (let index = 0; index < count; index++) sum += buckets[index]!
    return sum / Math.min(seconds, Math.floor(now))
  }
  const newestWeight = Math.max(NEWEST_WEIGHT_MIN, 1 - WEIGHT_BEYOND ** (1 / seconds))
  for (let index = count - 1; index >= 0; index--) sum = sum * (1 - newestWeight) + buckets[index]! * newestWeight
  return sum * (1 - newestWeight) ** zeros
}

/** Returns how long it takes until the window is empty if no more load arrives. */
export function secondsUntilEmpty({ now, current, zeros, buckets }: MetricWindow, size: number): number {
  if (current > 0) return size + 1 - (now % 1)
  return buckets.length === 0 ? 0 : Math.max(0, size - zeros - (now % 1))
}
