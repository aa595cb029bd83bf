/** The source of ticks. Tests tick by hand. */
export interface Ticker {
  readonly tickMs: number
  /** Calls back once per tick until the returned function is called. */
  start(onTick: () => void): () => void
}

/**
 * Ticks by the clock of this process. Missed ticks (a paused process, a busy event loop) are not made up, so a pause
 * does not count towards an election timeout.
 */
export function createIntervalTicker(tickMs: number): Ticker {
  return {
    tickMs,
    start: onTick => {
      // This timer drives the protocol. Every timeout is a multiple of its interval.
      const timer = setInterval(onTick, tickMs)
      return () => clearInterval(timer)
    },
  }
}
