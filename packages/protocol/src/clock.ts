import type { Clocks } from '@waiter/base'

/** Schedules tasks. Tests and simulations provide their own implementation. */
export interface Turns {
  /** Runs `task` after `delayMs`; the returned function cancels it. */
  schedule(delayMs: number, task: () => void): () => void
  /** Runs `task` at the end of the present turn. */
  soon(task: () => void): void
}

/** The leader's clock. `nowMs` measures durations; the wall clock is for times that are stored or shown. */
export interface LeaderClock extends Turns, Clocks {}

/** A clock for durations. It is never set back. */
export interface MonotonicClock extends Turns {
  elapsedMs(): number
}

const { timeOrigin } = performance

/** The system's clock. */
export const systemClock: LeaderClock & MonotonicClock = {
  // The value starts large, so that 0 can mean "long ago".
  nowMs: () => timeOrigin + performance.now(),
  wallMs: Date.now,
  elapsedMs: () => performance.now(),
  schedule: (delayMs, task) => {
    const TIMER_MS_MAX = 2 ** 31 - 1
    const timer = setTimeout(task, Math.min(TIMER_MS_MAX, Math.max(0, delayMs)))
    return () => clearTimeout(timer)
  },
  soon: task => {
    setImmediate(task)
  },
}
