import type { WorkRow } from '@waiter/protocol'

/** Measures what the instances of a service achieve with this router's requests. The caller supplies all times. */
export class WorkMeter {
  /** The requests whose client gave up before a response head. */
  left = 0
  /** Those of `left` that an instance had. */
  dropped = 0
  #pending = 0
  #answers = 0
  #answerMs = 0
  #lagMs = 0
  #answersRead = 0

  /** Counts a request that goes to an instance. */
  begin(): void {
    this.#pending += 1
  }

  /** Counts a time for which the router has kept a request that had a slot. A lag is half of the delay that it causes. */
  notePostponed(delayMs: number): void {
    this.#lagMs += delayMs / 2
  }

  /** Ends the wait for a response head. @param status undefined if no head came */
  end(status: number | undefined, grantedAtMs: number, nowMs: number): void {
    this.#pending -= 1
    if (status === undefined || status >= 500) return
    this.#answers += 1
    this.#answerMs += nowMs - grantedAtMs
  }

  /** @param lagMs the event loop's lag, which counts for each answer since the last call */
  read(lagMs: number): WorkRow {
    this.#lagMs += lagMs * (this.#answers - this.#answersRead)
    this.#answersRead = this.#answers
    return {
      pending: this.#pending,
      answers: this.#answers,
      answerMs: this.#answerMs,
      lagMs: this.#lagMs,
      left: this.left,
      dropped: this.dropped,
    }
  }
}
