import type { Millis } from '@waiter/base'
import { bucketBounds } from './latency-histogram.ts'

/** The outcomes of a version's requests over some period. */
export interface TrafficFigures {
  /** Requests that ended with a backend response or a backend failure. */
  readonly finished: number
  /** The finished requests with a status of 500 or above, a broken connection, or a timeout. */
  readonly failed: number
  /**
   * A histogram of the time from a request's assignment to an instance until the end of its response, indexed by
   * `latencyBucket`.
   */
  readonly latencyCounts: readonly number[]
}

/** Running totals of a version's requests. */
export interface Counts {
  /** The requests that have been sent to an instance. */
  readonly begun: number
  /** The requests that have ended in any way, also without a response. */
  readonly ended: number
  readonly finished: number
  readonly failed: number
  /** The finished requests that took too long. */
  readonly slow: number
}

/** The totals of the new version (`own`) and of its predecessor (`other`) at one moment. */
export interface Sample {
  readonly atMs: Millis
  readonly own: Counts
  readonly other: Counts
}

const SAMPLE_EVERY_MS = 250
/** Beyond this many samples, every second one is dropped. So recent times are known best. */
const SAMPLES_MAX = 256

/** Counts the requests that certainly took longer than `limitMs`. */
export function countSlower(latencyCounts: readonly number[], limitMs: number): number {
  let count = 0
  for (let bucket = latencyCounts.length - 1; bucket >= 0; bucket--) {
    if (latencyCounts[bucket] === 0) continue
    if (bucketBounds(bucket).fromMs <= limitMs) break
    count += latencyCounts[bucket]!
  }
  return count
}

/** Remembers the totals of two versions over time, so that any period of them can be compared. */
export class TrafficLog {
  readonly first: Sample
  #latest: Sample
  #samples: Sample[]

  constructor(first: Sample) {
    this.first = first
    this.#latest = first
    this.#samples = [first]
  }

  get latest(): Sample {
    return this.#latest
  }

  add(sample: Sample): void {
    const isDue = sample.atMs > this.#samples.at(-1)!.atMs + SAMPLE_EVERY_MS
    if (isDue && this.#samples.at(-1) !== this.#latest) this.#samples.push(this.#latest)
    if (this.#samples.length > SAMPLES_MAX) this.#samples = this.#samples.filter((_, index) => index % 2 === 0)
    this.#latest = sample
  }

  /** Returns the newest sample that is not later than `atMs`, or the first one. */
  at(atMs: Millis): Sample {
    return this.#samples.findLast(sample => sample.atMs <= atMs) ?? this.first
  }
}
