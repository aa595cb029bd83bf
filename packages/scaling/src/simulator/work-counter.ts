import type { Work } from '../capacity/observation.ts'

/** Counts the work of a simulated service between two decisions. */
export class WorkCounter {
  pendingSeconds = 0
  left = 0
  dropped = 0
  #answers = 0
  #answerSeconds = 0
  #answerSquares = 0

  answer(seconds: number): void {
    this.#answers += 1
    this.#answerSeconds += seconds
    this.#answerSquares += seconds * seconds
  }

  take(arrivals: number): Work {
    const { pendingSeconds, left, dropped } = this
    const [answers, answerSeconds, answerSquares] = [this.#answers, this.#answerSeconds, this.#answerSquares]
    this.pendingSeconds = 0
    this.left = 0
    this.dropped = 0
    this.#answers = 0
    this.#answerSeconds = 0
    this.#answerSquares = 0
    return { arrivals, answers, answerSeconds, answerSquares, left, dropped, pendingSeconds }
  }
}
