import type { CancelTimer, Clock } from '@waiter/base'

/** A clock whose timers end together, as those of a process do when it dies. */
export class TimerGroup implements Clock {
  readonly #clock: Clock
  readonly #pending = new Set<CancelTimer>()
  #isClosed = false

  constructor(clock: Clock) {
    this.#clock = clock
  }

  nowMs(): number {
    return this.#clock.nowMs()
  }

  wallMs(): number {
    return this.#clock.wallMs()
  }

  schedule(delayMs: number, task: () => void): CancelTimer {
    const cancel = (): void => {
      cancelTimer()
      this.#pending.delete(cancel)
    }
    const cancelTimer = this.#clock.schedule(delayMs, () => {
      this.#pending.delete(cancel)
      task()
    })
    this.#pending.add(cancel)
    if (this.#isClosed) cancel()
    return cancel
  }

  soon(task: () => void): void {
    this.schedule(0, task)
  }

  repeat(everyMs: number, task: () => void): void {
    this.schedule(everyMs, () => {
      this.repeat(everyMs, task)
      task()
    })
  }

  close(): void {
    this.#isClosed = true
    for (const cancel of this.#pending) cancel()
  }
}
