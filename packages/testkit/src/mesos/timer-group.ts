import type { ClusterTimers } from '../kubernetes/cluster-timers.ts'

/** A group of timers that are cancelled together, as when a process dies. */
export class TimerGroup implements ClusterTimers {
  readonly #timers: ClusterTimers
  readonly #pending = new Set<{ cancel(): void }>()
  #isClosed = false

  constructor(timers: ClusterTimers) {
    this.#timers = timers
  }

  wallMs(): number {
    return this.#timers.wallMs()
  }

  setTimer(delayMs: number, run: () => void): { cancel(): void } {
    const cancel = (): void => {
      timer.cancel()
      this.#pending.delete(timer)
    }
    // Cap the delay, because Node fires timers longer than 2^31 - 1 ms immediately.
    const timer = this.#timers.setTimer(Math.min(delayMs, 2 ** 31 - 1), () => {
      this.#pending.delete(timer)
      run()
    })
    this.#pending.add(timer)
    if (this.#isClosed) cancel()
    return { cancel }
  }

  repeat(everyMs: number, run: () => void): void {
    this.setTimer(everyMs, () => {
      this.repeat(everyMs, run)
      run()
    })
  }

  close(): void {
    this.#isClosed = true
    for (const timer of this.#pending) timer.cancel()
  }
}
