import type { Clock } from '@waiter/base'

/** Timers are this late even on a machine with room, for example while an instance starts. */
const TOLERANCE_MS = 5
/** One long pause says little about the time after it. */
const LATE_MS_MAX = 100
/** The weight of the newest reading in the average. */
const WEIGHT = 0.25

/** Averages how late the event loop runs its timers. The router reads the answers of instances just as late. */
export class LoopLag {
  #averageMs = 0
  #isProbing = false

  get ms(): number {
    return Math.max(0, this.#averageMs - TOLERANCE_MS)
  }

  /**
   * Takes a reading after this delay, unless one is under way. The timer has no other use, because one that can be
   * cancelled would miss just the long turns.
   */
  probe(clock: Clock, delayMs: number): void {
    if (this.#isProbing) return
    this.#isProbing = true
    const dueAtMs = clock.nowMs() + delayMs
    clock.schedule(delayMs, () => {
      this.#isProbing = false
      this.#averageMs += WEIGHT * (Math.min(LATE_MS_MAX, clock.nowMs() - dueAtMs) - this.#averageMs)
    })
  }
}
