import type { Millis } from '@waiter/base'
import type { RecordedDemand } from '@waiter/protocol'
import type { MeteredTraffic } from '../services/traffic-meter.ts'

export const FINEST_INTERVAL_MS = 1_000
/**
 * A finished request's duration is added to the time interval in which it arrived. The search for that interval goes
 * back at most this many intervals, which limits the cost of one update.
 */
const LOOK_BACK_MAX = 128

/** A time series of one token's requests, on the leader's clock. Intervals without requests are not stored. */
export class DemandSeries {
  intervalMs: number = FINEST_INTERVAL_MS
  startSeconds: number | null = null
  /** The intervals are stored in parallel arrays, because one object per interval would take four times the memory. */
  #startsMs: Millis[] = []
  #arrivals: number[] = []
  #busyMs: number[] = []
  /** The time spent so far on requests that have not ended. */
  #unfinishedMs = 0

  get length(): number {
    return this.#startsMs.length
  }

  add(
    { arrivals, answers, busySeconds }: MeteredTraffic,
    load: { readonly outstanding: number; readonly waiting: number },
    nowMs: Millis,
  ): void {
    if (arrivals > 0) this.#append(nowMs, arrivals, 0)
    this.#unfinishedMs += busySeconds * 1_000
    if (answers === 0) return
    // Estimate the duration of one request, assuming that running requests are half finished on average.
    const eachMs = this.#unfinishedMs / (answers + (load.outstanding - load.waiting) / 2)
    this.#unfinishedMs = Math.max(0, this.#unfinishedMs - answers * eachMs)
    this.#credit(answers, eachMs, load.outstanding)
  }

  /** Drops old intervals, then doubles the interval length until at most `lengthMax` intervals remain. */
  trim(sinceMs: Millis, lengthMax: number): void {
    if ((this.#startsMs[0] ?? sinceMs) < sinceMs) this.#rebuild(sinceMs, this.intervalMs)
    while (this.length > lengthMax) this.#rebuild(sinceMs, this.intervalMs * 2)
  }

  read(sinceMs: Millis): RecordedDemand['intervals'] {
    return this.#startsMs
      .map((startMs, at) => [startMs, this.#arrivals[at]!, this.#busyMs[at]!] as const)
      .filter(([startMs]) => startMs + this.intervalMs > sinceMs)
  }

  #rebuild(sinceMs: Millis, intervalMs: number): void {
    const kept = this.read(sinceMs)
    this.intervalMs = intervalMs
    this.#startsMs = []
    this.#arrivals = []
    this.#busyMs = []
    for (const interval of kept) this.#append(...interval)
  }

  #append(atMs: Millis, arrivals: number, busyMs: number): void {
    const startMs = Math.floor(atMs / this.intervalMs) * this.intervalMs
    if (this.#startsMs.at(-1) !== startMs) {
      this.#startsMs.push(startMs)
      this.#arrivals.push(0)
      this.#busyMs.push(0)
    }
    this.#arrivals[this.length - 1]! += arrivals
    this.#busyMs[this.length - 1]! += busyMs
  }

  /**
   * Adds the durations of finished requests to the intervals in which they arrived. Assumes that the newest arrivals
   * are the ones still outstanding.
   */
  #credit(answers: number, eachMs: number, outstanding: number): void {
    const first = Math.max(0, this.length - LOOK_BACK_MAX)
    let toSkip = outstanding
    let left = answers
    for (let at = this.length - 1; at >= first && left > 0; at--) {
      const skipped = Math.min(toSkip, this.#arrivals[at]!)
      const count = at === first ? left : Math.min(left, this.#arrivals[at]! - skipped)
      this.#busyMs[at]! += count * eachMs
      toSkip -= skipped
      left -= count
    }
  }
}
