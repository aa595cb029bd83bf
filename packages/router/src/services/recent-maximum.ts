/** Tracks the maximum over the last one to two periods. Recording a value costs one comparison. */
export class RecentMaximum {
  readonly #periodMs: number
  #beganAtMs: number
  #largest = 0
  #largestBefore = 0

  constructor(periodMs: number, nowMs: number) {
    this.#periodMs = periodMs
    this.#beganAtMs = nowMs
  }

  note(value: number): void {
    if (value > this.#largest) this.#largest = value
  }

  read(nowMs: number): number {
    const elapsedMs = nowMs - this.#beganAtMs
    if (elapsedMs >= this.#periodMs) {
      this.#largestBefore = elapsedMs < 2 * this.#periodMs ? this.#largest : 0
      this.#largest = 0
      this.#beganAtMs = nowMs
    }
    return Math.max(this.#largest, this.#largestBefore)
  }
}
