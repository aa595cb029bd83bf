/** The source of ticks. Tests trigger them manually. */
export interface Ticker {
  readonly tickMs: number
  /** Calls back once per tick until the returned function is called. */
  start(onTick: () => void): () => void
}

/**
 * Creates a ticker that uses `setInterval`. Ticks missed during a pause or a blocked event loop are skipped, so the
 * pause does not count toward an election timeout.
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
