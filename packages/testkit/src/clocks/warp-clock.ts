import type { CancelTimer, Clock } from '@waiter/base'
import { epochClock } from '@waiter/base/node'

const FAST_FORWARD_EVERY_MS = 20

interface Timer {
  readonly dueMs: number
  readonly task: () => void
  cancel?: CancelTimer
}

/**
 * The real clock, which a test can also advance. Tests with real processes or sockets use it to skip grace periods and
 * back-off. All other tests use `VirtualClock`.
 */
export class WarpClock implements Clock {
  #skewMs = 0
  readonly #timers = new Set<Timer>()

  readonly soon: Clock['soon'] = epochClock.soon

  nowMs(): number {
    return epochClock.nowMs() + this.#skewMs
  }

  wallMs(): number {
    return this.nowMs()
  }

  schedule(delayMs: number, task: () => void): CancelTimer {
    const timer: Timer = { dueMs: this.nowMs() + delayMs, task }
    this.#timers.add(timer)
    this.#arm(timer)
    return () => {
      timer.cancel?.()
      this.#timers.delete(timer)
    }
  }

  /** Jumps ahead. Timers that become due fire soon afterwards. */
  advance(ms: number): void {
    this.#skewMs += ms
    for (const timer of this.#timers) this.#arm(timer)
  }

  /** Jumps ahead repeatedly until the test ends or the returned function is called. Processes run between jumps. */
  fastForward(t: { teardown(run: () => unknown): void }, stepMs = 1000): () => void {
    const jump = setInterval(() => this.advance(stepMs), FAST_FORWARD_EVERY_MS)
    const stop = (): void => clearInterval(jump)
    t.teardown(stop)
    return stop
  }

  #arm(timer: Timer): void {
    timer.cancel?.()
    timer.cancel = epochClock.schedule(timer.dueMs - this.nowMs(), () => {
      this.#timers.delete(timer)
      timer.task()
    })
  }
}
