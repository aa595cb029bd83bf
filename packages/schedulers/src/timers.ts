import type { Clocks } from '@waiter/base'

/** A timer that has not run yet. */
export interface Timer {
  cancel(): void
}

/** The scheduler's clocks and timers. They are injected, so that tests can advance time instead of sleeping. */
export interface Timers extends Clocks {
  /** Runs `run` once after `delayMs`. */
  setTimer(delayMs: number, run: () => void): Timer
}

/**
 * While the wall clock and the monotonic clock differ by less than this, the wall clock is assumed not to have been
 * adjusted, and the monotonic clock is used for its sub-millisecond precision.
 */
const UNSET_MS_MAX = 100

/** The real clocks and timers. `nowMs` is monotonic, so that adjusting the wall clock does not affect timeouts. */
export const systemTimers: Timers = {
  nowMs: () => performance.timeOrigin + performance.now(),
  wallMs: () => {
    const [nowMs, wallMs] = [systemTimers.nowMs(), Date.now()]
    return Math.abs(wallMs - nowMs) < UNSET_MS_MAX ? nowMs : wallMs
  },
  setTimer: (delayMs, run) => {
    const handle = setTimeout(run, delayMs)
    return { cancel: () => clearTimeout(handle) }
  },
}

/** Resolves after `delayMs`, or earlier when `wake` resolves. */
export function waitAtMost(timers: Timers, delayMs: number, wake: Promise<unknown>): Promise<void> {
  return new Promise(resolve => {
    const timer = timers.setTimer(delayMs, resolve)
    const finish = (): void => {
      timer.cancel()
      resolve()
    }
    wake.then(finish, finish)
  })
}

/** Resolves after `delayMs`, or as soon as `signal` aborts. */
export function pause(timers: Timers, delayMs: number, signal: AbortSignal): Promise<void> {
  if (signal.aborted) return Promise.resolve()
  return new Promise(resolve => {
    const end = (): void => {
      timer.cancel()
      signal.removeEventListener('abort', end)
      resolve()
    }
    const timer = timers.setTimer(delayMs, end)
    signal.addEventListener('abort', end)
  })
}
