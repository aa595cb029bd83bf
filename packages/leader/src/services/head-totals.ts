import type { WorkRow } from '@waiter/protocol'
import type { Heads } from '@waiter/scaling'

const NO_WORK = { answers: 0, answerMs: 0 }

/** Adds up the response heads that all routers have reported since the last scaling decision. */
export class HeadTotals {
  #answers = 0
  #answerMs = 0

  /** @param before the router's last report to this leader. Without one, the totals are only a baseline, unless `isFirst`. */
  add(before: WorkRow | undefined, row: WorkRow, isFirst: boolean): void {
    const known = isFirst ? NO_WORK : before
    if (known === undefined || row.answers < known.answers) return
    this.#answers += row.answers - known.answers
    this.#answerMs += row.answerMs - known.answerMs
  }

  read(): Omit<Heads, 'pending'> {
    return { answers: this.#answers, answerSeconds: Math.max(0, this.#answerMs) / 1_000 }
  }

  reset(): void {
    this.#answers = 0
    this.#answerMs = 0
  }
}
