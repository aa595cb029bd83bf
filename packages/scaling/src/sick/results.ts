import type { Millis } from '@waiter/base'
import { FaultSeries } from './fault-series.ts'

/** An instance is failing while it has at least this many failures for each good answer. One good answer is free. */
const FAILURES_PER_ANSWER = 4
/** An instance that a test overfills is well if it answers this share of what one of its siblings had to. */
const SIBLINGS_SHARE_MIN = 0.5
/** A longer series is scaled down to this many failures, so that a few good answers end it. */
const FAILURES_KEPT_MAX = 20

/** How the requests at one instance have ended since a router's last report. */
export interface Outcomes {
  readonly answered: number
  readonly failed: number
  /** The good answers within sessions, and late ones. They speak for their instance, but against no other. */
  readonly otherAnswers: number
  /** The failures in `failed` that a full instance would cause too. */
  readonly overloads?: number | undefined
  /** The failures that count without a comparison. */
  readonly faults?: number | undefined
}

/** The latest results of one instance. */
export class Results {
  /** The present series of requests, in which nearly all have failed. */
  failed = 0
  /** The failures in `failed` that a full instance would cause too. */
  overloads = 0
  #answered = 0
  answeredAtMs: Millis = Number.NEGATIVE_INFINITY
  failedAtMs: Millis = Number.NEGATIVE_INFINITY
  /** The first failure since the last good answer. */
  failingSinceMs: Millis | undefined
  faults: FaultSeries | undefined
  triedAtMs: Millis = Number.NEGATIVE_INFINITY

  /**
   * @param siblings the number of instances whose whole traffic this one gets in a test
   * @returns true if good answers have ended the series
   */
  add(
    { answered, failed, otherAnswers, overloads = 0, faults = failed }: Outcomes,
    siblings: number,
    nowMs: Millis,
  ): boolean {
    if (failed > 0) {
      this.failedAtMs = nowMs
      this.failingSinceMs ??= nowMs
    }
    if (answered + otherAnswers > 0) {
      this.answeredAtMs = nowMs
      this.failingSinceMs = this.faults = undefined
    } else if (faults > 0) {
      this.faults ??= new FaultSeries(nowMs)
      this.faults.add(faults, nowMs)
    }
    this.failed += failed
    this.overloads += overloads
    this.#answered += answered + otherAnswers
    const overloadsPerAnswer = Math.max(FAILURES_PER_ANSWER, siblings / SIBLINGS_SHARE_MIN)
    const owed = (this.failed - this.overloads) / FAILURES_PER_ANSWER + this.overloads / overloadsPerAnswer
    if (this.#answered <= Math.max(1, owed)) return false
    this.clear()
    return true
  }

  shorten(): void {
    if (this.failed <= FAILURES_KEPT_MAX) return
    this.#answered *= FAILURES_KEPT_MAX / this.failed
    this.overloads *= FAILURES_KEPT_MAX / this.failed
    this.failed = FAILURES_KEPT_MAX
  }

  clear(): void {
    this.failed = this.overloads = this.#answered = 0
  }
}
