/** A timer on an idle machine may be this late. */
const TOLERANCE_MS = 2
/** The weight of the newest reading in the average. */
const WEIGHT = 0.25

/** Averages how late the event loop runs its timers. A router with too much work, or too little CPU, reads answers as late. */
export class LoopLag {
  #averageMs = 0

  get ms(): number {
    return Math.max(0, this.#averageMs - TOLERANCE_MS)
  }

  note(lateMs: number): void {
    this.#averageMs += WEIGHT * (lateMs - this.#averageMs)
  }
}
