import type { Millis } from './ids.ts'

/**
 * A clock that nobody sets, to measure with, and the one on the wall, for what people and other processes read. The wall clock may jump
 * at any moment, in both directions.
 */
export interface Clocks {
  /** Never runs backwards, and never jumps. */
  nowMs(): Millis
  /** Epoch milliseconds. */
  wallMs(): Millis
}

/**
 * Converts a wall-clock time to the monotonic clock. Call it as soon as the time arrives: the result then survives
 * later changes of the wall clock. A time in the future was written before the clock was set back, and counts as now.
 */
export function momentOf(wallMs: Millis, clocks: Clocks): Millis {
  return clocks.nowMs() - Math.max(0, clocks.wallMs() - wallMs)
}

/** What the wall clock would have shown then, had it been right as it is now. */
export function wallTimeOf(momentMs: Millis, clocks: Clocks): Millis {
  return clocks.wallMs() - (clocks.nowMs() - momentMs)
}

/** Smaller differences come from steering the wall clock, not from setting it. */
const SET_MS_MIN = 1_000

/** Detects when the wall clock is set, for code that keeps wall-clock times. */
export class SetClock {
  readonly #clocks: Clocks
  /** How far the wall clock is ahead of the other one. */
  #aheadMs: Millis

  constructor(clocks: Clocks) {
    this.#clocks = clocks
    this.#aheadMs = clocks.wallMs() - clocks.nowMs()
  }

  /** By how much it was set since this was asked last; 0: it was not. A machine that has slept finds it set ahead. */
  takeJumpMs(): Millis {
    const aheadMs = this.#clocks.wallMs() - this.#clocks.nowMs()
    const jumpMs = aheadMs - this.#aheadMs
    if (Math.abs(jumpMs) < SET_MS_MIN) return 0
    this.#aheadMs = aheadMs
    return jumpMs
  }
}
