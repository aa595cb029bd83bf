import { BucketPicker } from './bucket-picker.ts'
import type { InstanceEntry } from './instance-entry.ts'

/** The weight of the newest response in an instance's moving average of latency. */
const NEWEST_WEIGHT = 1 / 8
/**
 * Instances are grouped into classes of similar latency, with this many classes for each doubling of the latency.
 * Differences within a class are treated as noise.
 */
const CLASSES_PER_DOUBLING = 2
/** A failure counts as a latency of at least this many times the usual one. */
const FAILURE_FACTOR = 2
const LATENCY_MS_MAX = 60_000
/**
 * The lower bound of each latency class. Checking the bounds costs a tenth of computing the class with a logarithm, and
 * an instance's class rarely changes.
 */
const BOUNDS_MS: Float64Array = Float64Array.from(
  { length: classOf(LATENCY_MS_MAX) + 2 },
  (_, latencyClass) => 2 ** (latencyClass / CLASSES_PER_DOUBLING) - 1,
)

/**
 * Picks the fastest instance among those that are not much more loaded than the others. Ties go to the lowest share of
 * slots in use, then to the oldest. Expired instances come last (rules B4, B8, B9).
 */
export class LeastLoadedPicker extends BucketPicker {
  /** The typical response latency across all instances of the service. */
  #usualMs = 0

  observe(entry: InstanceEntry, latencyMs: number, isListed: boolean): void {
    if (latencyMs < LATENCY_MS_MAX) {
      this.#usualMs = blend(this.#usualMs, latencyMs)
      entry.latencyMs = blend(entry.latencyMs, latencyMs)
    } else if (this.#usualMs > 0) {
      // Count a failure as a slow response. Otherwise an instance that fails fast would attract all requests.
      const worse = FAILURE_FACTOR * Math.max(1, entry.latencyMs, this.#usualMs)
      entry.latencyMs = Math.min(LATENCY_MS_MAX, worse)
    }
    if (entry.latencyMs >= BOUNDS_MS[entry.latencyClass]! && entry.latencyMs < BOUNDS_MS[entry.latencyClass + 1]!)
      return
    const latencyClass = classOf(entry.latencyMs)
    if (latencyClass === entry.latencyClass) return
    if (isListed) this.remove(entry)
    entry.latencyClass = latencyClass
    if (isListed) this.add(entry)
  }
}

function classOf(latencyMs: number): number {
  return Math.floor(CLASSES_PER_DOUBLING * Math.log2(1 + latencyMs))
}

function blend(knownMs: number, latencyMs: number): number {
  return knownMs === 0 ? latencyMs : knownMs + (latencyMs - knownMs) * NEWEST_WEIGHT
}
