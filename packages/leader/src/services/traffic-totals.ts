import type { Millis } from '@waiter/base'
import {
  estimateQuantileMs,
  FAILURE_KINDS,
  type FailureCounts,
  type FailureKind,
  LATENCY_BUCKETS,
  type TrafficFigures,
} from '@waiter/services'
import type { RecentTraffic } from '@waiter/status/diagnosis'
import type { LoadFigures } from './router-load.ts'
import { countUsedBuckets, withBuckets } from './short-histogram.ts'

/**
 * The request totals are copied at this interval, and `SNAPSHOTS_MAX` copies are kept. The minute that they span is the
 * recent traffic by which a new version of a token is compared with the old one.
 */
const SNAPSHOT_EVERY_MS = 5_000
const SNAPSHOTS_MAX = 12
const RECENT_REQUESTS_MIN = 50
/** The empty histogram that all services share until their first latency is recorded. */
const NO_LATENCIES: number[] = []
const NO_FIGURES: TrafficFigures = { finished: 0, failed: 0, latencyCounts: NO_LATENCIES }

const NO_FAILURES: FailureCounts = {}

interface Snapshot {
  readonly atMs: Millis
  readonly figures: TrafficFigures
  readonly refused: number
  readonly answers: number
  readonly answerMs: number
  readonly failures: FailureCounts
  readonly delays: readonly number[]
}

/** Cumulative request outcomes of a service, summed over all routers. */
export class TrafficTotals implements TrafficFigures {
  finished = 0
  failed = 0
  /**
   * Since when most of the service's requests have been failing. While most succeed, it is regularly moved up to the
   * present.
   */
  failingSinceMs: Millis = 0
  #isFailing = false
  #refused = 0
  #answers = 0
  #answerMs = 0
  latencyCounts: number[] = NO_LATENCIES
  #nextSnapshotMs: Millis = Number.NEGATIVE_INFINITY
  #snapshots: readonly Snapshot[] = []
  /** The object is replaced at each change, so snapshots can share it. */
  #failures = NO_FAILURES
  /** The histogram of delays. It is copied at the first change after a snapshot, so snapshots can share it. */
  #delays = NO_LATENCIES

  /** The number of requests that failed or were rejected without reaching an instance. */
  get errors(): number {
    return this.failed + this.#refused
  }

  /** The number of requests that ended in the queue, including those whose clients left. */
  get unserved(): number {
    return this.#refused + (this.#failures['left-queue'] ?? 0)
  }

  /** Adds the difference between a router's new load report and its previous one. */
  absorb(before: LoadFigures | undefined, row: LoadFigures, nowMs: Millis): void {
    if (nowMs >= this.#nextSnapshotMs) this.#takeSnapshot(nowMs)
    this.finished += Math.max(0, row.finished - (before?.finished ?? 0))
    this.failed += Math.max(0, row.failed - (before?.failed ?? 0))
    this.#refused += Math.max(0, (row.refused ?? 0) - (before?.refused ?? 0))
    this.#answers += Math.max(0, (row.work?.answers ?? 0) - (before?.work?.answers ?? 0))
    this.#answerMs += Math.max(0, (row.work?.answerMs ?? 0) - (before?.work?.answerMs ?? 0))
    if (row.failureCounts?.length) this.#absorbFailures(before?.failureCounts, row.failureCounts)
    if (row.delayCounts?.length) this.#absorbDelays(before?.delayCounts, row.delayCounts)
    const used = Math.min(LATENCY_BUCKETS, countUsedBuckets(row.latencyCounts))
    this.latencyCounts = withBuckets(this.latencyCounts, used)
    for (let bucket = 0; bucket < used; bucket++)
      this.latencyCounts[bucket]! += Math.max(
        0,
        (row.latencyCounts[bucket] ?? 0) - (before?.latencyCounts[bucket] ?? 0),
      )
  }

  #absorbFailures(before: readonly number[] | undefined, counts: readonly number[]): void {
    for (const [at, kind] of FAILURE_KINDS.entries()) {
      const added = (counts[at] ?? 0) - (before?.[at] ?? 0)
      if (added > 0) this.#failures = { ...this.#failures, [kind]: (this.#failures[kind] ?? 0) + added }
    }
  }

  #absorbDelays(before: readonly number[] | undefined, counts: readonly number[]): void {
    for (let bucket = 0; bucket < Math.min(LATENCY_BUCKETS, counts.length); bucket++) {
      const added = counts[bucket]! - (before?.[bucket] ?? 0)
      if (added <= 0) continue
      const delays = this.#delays === this.#snapshots.at(-1)?.delays ? [...this.#delays] : this.#delays
      this.#delays = withBuckets(delays, bucket + 1)
      this.#delays[bucket]! += added
    }
  }

  #takeSnapshot(nowMs: Millis): void {
    const last = this.#snapshots.at(-1)
    // Reuse the last snapshot if no request has ended since.
    const figures = last?.figures.finished === this.finished ? last.figures : this.copy()
    if (last !== undefined && figures !== last.figures)
      this.#isFailing = (this.failed - last.figures.failed) * 2 >= this.finished - last.figures.finished
    if (!this.#isFailing) this.failingSinceMs = nowMs
    const snapshot = {
      atMs: nowMs,
      figures,
      refused: this.#refused,
      answers: this.#answers,
      answerMs: this.#answerMs,
      failures: this.#failures,
      delays: this.#delays,
    }
    this.#snapshots = [...this.#snapshots, snapshot].slice(-SNAPSHOTS_MAX)
    this.#nextSnapshotMs = nowMs + SNAPSHOT_EVERY_MS
  }

  copy(): TrafficFigures {
    const { finished, failed, latencyCounts } = this
    if (finished + failed + latencyCounts.length === 0) return NO_FIGURES
    return { finished, failed, latencyCounts: latencyCounts === NO_LATENCIES ? latencyCounts : [...latencyCounts] }
  }

  /** Returns the traffic since an earlier snapshot. */
  since(earlier: TrafficFigures): TrafficFigures {
    return {
      finished: this.finished - earlier.finished,
      failed: this.failed - earlier.failed,
      latencyCounts: this.latencyCounts.map((count, bucket) => count - (earlier.latencyCounts[bucket] ?? 0)),
    }
  }

  /** Summarizes the requests that have ended since `sinceMs`, which must be within the last minute. */
  summarize(sinceMs: Millis): RecentTraffic {
    const first = this.#snapshots.find(({ atMs }) => atMs >= sinceMs)
    const refused = first === undefined ? 0 : this.#refused - first.refused
    const delay = first && this.#delaySince(first)
    if (first === undefined || first.figures.finished === this.finished)
      return { requests: refused, errors: refused, refused, medianMs: null, ...delay }
    const { finished, failed, latencyCounts } = this.since(first.figures)
    return {
      requests: finished + refused,
      errors: failed + refused,
      refused,
      medianMs: estimateQuantileMs(latencyCounts, 0.5, this.#meanSince(first)),
      ...delay,
    }
  }

  #meanSince({ answers, answerMs }: Snapshot): number {
    return (this.#answerMs - answerMs) / (this.#answers - answers)
  }

  #delaySince(first: Snapshot): Pick<RecentTraffic, 'delay'> | undefined {
    const [{ delays }, meanMs] = [first, this.#meanSince(first)]
    if (delays === this.#delays) return undefined
    const counts = this.#delays.map((count, bucket) => count - (delays[bucket] ?? 0))
    const [medianMs, p99Ms] = [estimateQuantileMs(counts, 0.5, meanMs), estimateQuantileMs(counts, 0.99, meanMs)]
    return medianMs === null || p99Ms === null ? undefined : { delay: { medianMs, p99Ms } }
  }

  /** Returns the requests that have gone wrong since `sinceMs`, which must be within the last minute. */
  failuresSince(sinceMs: Millis): FailureCounts {
    const earlier = this.#snapshots.find(({ atMs }) => atMs >= sinceMs)?.failures ?? this.#failures
    if (earlier === this.#failures) return NO_FAILURES
    const added = (kind: FailureKind): number => (this.#failures[kind] ?? 0) - (earlier[kind] ?? 0)
    return Object.fromEntries(FAILURE_KINDS.filter(kind => added(kind) > 0).map(kind => [kind, added(kind)]))
  }

  /** Returns about the last minute of traffic, or all traffic if that minute had too few requests. */
  recent(): TrafficFigures {
    const oldest = this.#snapshots[0]
    const recent = oldest === undefined ? this.copy() : this.since(oldest.figures)
    return recent.finished < RECENT_REQUESTS_MIN ? this.copy() : recent
  }
}
