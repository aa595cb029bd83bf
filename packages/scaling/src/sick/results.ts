import type { Millis } from '@waiter/base'

/** An instance is failing while it has at least this many failures for each good answer. One good answer is free. */
const FAILURES_PER_ANSWER = 4
/** A longer series is scaled down to this many failures, so that a few good answers end it. */
const FAILURES_KEPT_MAX = 20

/** How the requests at one instance have ended since a router's last report. */
export interface Outcomes {
  readonly answered: number
  readonly failed: number
  /** The good answers within sessions, and late ones. They speak for their instance, but against no other. */
  readonly otherAnswers: number
}

/** The requests that have waited unusually long at an instance, while it has answered no other. */
export interface Hang {
  readonly requests: number
  readonly sinceMs: Millis
  /** True if another instance has since answered a request for the same URL. */
  readonly isOvertaken: boolean
}

/** The latest results of one instance. */
export class Results {
  /** The present series of requests, in which nearly all have failed. */
  failed = 0
  #answered = 0
  answeredAtMs: Millis = Number.NEGATIVE_INFINITY
  failedAtMs: Millis = Number.NEGATIVE_INFINITY
  triedAtMs: Millis = Number.NEGATIVE_INFINITY

  /** @returns true if good answers have ended the series */
  add({ answered, failed, otherAnswers }: Outcomes, nowMs: Millis): boolean {
    if (failed > 0) this.failedAtMs = nowMs
    if (answered + otherAnswers > 0) this.answeredAtMs = nowMs
    this.failed += failed
    this.#answered += answered + otherAnswers
    if (this.#answered <= Math.max(1, this.failed / FAILURES_PER_ANSWER)) return false
    this.clear()
    return true
  }

  shorten(): void {
    if (this.failed <= FAILURES_KEPT_MAX) return
    this.#answered *= FAILURES_KEPT_MAX / this.failed
    this.failed = FAILURES_KEPT_MAX
  }

  clear(): void {
    this.failed = 0
    this.#answered = 0
  }
}
