import type { Clock } from '@waiter/base'
import { epochClock } from '@waiter/base/node'

/**
 * The wall clock has no fractions of a millisecond. While both clocks are this close, it has not been set, and the
 * monotonic clock provides the fractions.
 */
const UNSET_MS_MAX = 100

/** The real clock, with fractions of a millisecond in `wallMs`. */
export const schedulerClock: Clock = {
  ...epochClock,
  wallMs: () => {
    const [nowMs, wallMs] = [epochClock.nowMs(), epochClock.wallMs()]
    return Math.abs(wallMs - nowMs) < UNSET_MS_MAX ? nowMs : wallMs
  },
}

/** Resolves after `delayMs`, or earlier when `wake` settles. */
export function waitAtMost(clock: Clock, delayMs: number, wake: Promise<unknown>): Promise<void> {
  return new Promise(resolve => {
    const cancelTimer = clock.schedule(delayMs, resolve)
    const finish = (): void => {
      cancelTimer()
      resolve()
    }
    wake.then(finish, finish)
  })
}
