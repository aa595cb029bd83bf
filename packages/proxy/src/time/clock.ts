/** The time source of the engine. Tests inject one that they advance manually. */
export interface Clock {
  /** Monotonic milliseconds (`performance.now` in production). */
  nowMs(): number
  /** Calls `tick` about every `periodMs` until the returned function is called. Must not keep the process alive. */
  every(periodMs: number, tick: () => void): () => void
}

/** A cached reference to `performance`, because the global getter costs as much as reading the time. */
const { performance } = globalThis

/** The process's own monotonic clock. */
export const systemClock: Clock = {
  nowMs: () => performance.now(),
  every: (periodMs, tick) => {
    const interval = setInterval(tick, periodMs)
    interval.unref()
    return () => clearInterval(interval)
  },
}
