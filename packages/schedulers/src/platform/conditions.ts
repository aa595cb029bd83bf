import type { Timers } from '../timers.ts'

/** Lets callers wait until something becomes true. The owner of the state calls `wake` after each change. */
export class Conditions {
  readonly #timers: Timers
  readonly #signal: AbortSignal
  readonly #waiting = new Set<() => void>()

  /** @param signal ends all waits */
  constructor(timers: Timers, signal: AbortSignal) {
    this.#timers = timers
    this.#signal = signal
    signal.addEventListener('abort', () => this.wake(), { once: true })
  }

  /** Resolves with true as soon as `isTrue` holds, or with false after `timeoutMs` or when the signal aborts. */
  until(isTrue: () => boolean, timeoutMs: number): Promise<boolean> {
    return new Promise(resolve => {
      const finish = (result: boolean): void => {
        timer.cancel()
        this.#waiting.delete(check)
        resolve(result)
      }
      const check = (): void => {
        if (isTrue()) finish(true)
        else if (this.#signal.aborted) finish(false)
      }
      const timer = this.#timers.setTimer(timeoutMs, () => finish(false))
      this.#waiting.add(check)
      check()
    })
  }

  wake(): void {
    for (const check of [...this.#waiting]) check()
  }
}
