/** Timers are this late even on a machine with room, for example while an instance starts. */
const TOLERANCE_MS = 5
/** One long pause says little about the time after it. */
const LATE_MS_MAX = 100
/** The weight of the newest reading in the average. */
const WEIGHT = 0.25

/** Averages how late the event loop runs its timers. The router reads the answers of instances just as late. */
export class LoopLag {
  #averageMs = 0

  get ms(): number {
    return Math.max(0, this.#averageMs - TOLERANCE_MS)
  }

  note(lateMs: number): void {
    this.#averageMs += WEIGHT * (Math.min(LATE_MS_MAX, lateMs) - this.#averageMs)
  }
}
