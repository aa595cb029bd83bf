import type { Millis } from '@waiter/base'
import type { WorkRow } from '@waiter/protocol'
import type { Work } from '@waiter/scaling'
import { REPORT_DELAY_MS } from './traffic-meter.ts'

const NO_WORK: WorkRow = {
  pending: 0,
  pendingMs: 0,
  answers: 0,
  answerMs: 0,
  answerSquares: 0,
  lagMs: 0,
  left: 0,
  dropped: 0,
}

/** Turns the routers' running totals of what instances achieve into the work between two decisions. */
export class WorkTotals {
  pending = 0
  #atMs: Millis = 0
  #pendingMs = 0
  #answers = 0
  #answerMs = 0
  #answerSquares = 0
  #lagMs = 0
  #left = 0
  #dropped = 0

  /**
   * Applies a router's report. Between reports the pending requests count as constant, and the next report corrects that.
   *
   * @param before the router's last report to this leader. Without one, the totals are only a baseline, unless `isFirst`.
   */
  add(before: WorkRow | undefined, row: WorkRow, isFirst: boolean, elapsedMs: number, nowMs: Millis): void {
    this.#advance(nowMs)
    this.pending += row.pending - (before?.pending ?? 0)
    const known = isFirst ? NO_WORK : before
    if (known === undefined || row.answers < known.answers) return
    this.#pendingMs += row.pendingMs - known.pendingMs - known.pending * elapsedMs
    this.#answers += row.answers - known.answers
    this.#answerMs += row.answerMs - known.answerMs
    this.#answerSquares += row.answerSquares - known.answerSquares
    this.#lagMs += row.lagMs - known.lagMs
    this.#left += Math.max(0, row.left - known.left)
    this.#dropped += Math.max(0, row.dropped - known.dropped)
  }

  /** Forgets the pending requests of a router that has gone. */
  drop({ pending }: WorkRow, nowMs: Millis): void {
    this.#advance(nowMs)
    this.pending -= pending
  }

  /** Returns the work since the last call. */
  take(arrivals: number, nowMs: Millis): Work {
    this.#advance(nowMs)
    const work = {
      arrivals,
      answers: this.#answers,
      answerSeconds: this.#answerMs / 1_000,
      answerSquares: this.#answerSquares / 1_000_000,
      lagSeconds: this.#lagMs / 1_000,
      left: this.#left,
      dropped: this.#dropped,
      pendingSeconds: Math.max(0, this.#pendingMs) / 1_000,
    }
    this.#pendingMs = Math.max(Math.min(0, this.#pendingMs), -REPORT_DELAY_MS * this.pending)
    this.#answers = 0
    this.#answerMs = 0
    this.#answerSquares = 0
    this.#lagMs = 0
    this.#left = 0
    this.#dropped = 0
    return work
  }

  #advance(nowMs: Millis): void {
    this.#pendingMs += this.pending * (nowMs - this.#atMs)
    this.#atMs = nowMs
  }
}
