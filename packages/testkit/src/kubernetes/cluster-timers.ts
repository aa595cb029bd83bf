/**
 * The fake cluster's clock and timers. They are injected, so that tests can skip backoff and grace periods instead of
 * sleeping.
 */
export interface ClusterTimers {
  /** Milliseconds since 1970. */
  wallMs(): number
  /** Runs `run` once after `delayMs`. */
  setTimer(delayMs: number, run: () => void): { cancel(): void }
}

export const realTimers: ClusterTimers = {
  wallMs: () => Date.now(),
  setTimer: (delayMs, run) => {
    const handle = setTimeout(run, delayMs)
    return { cancel: () => clearTimeout(handle) }
  },
}
