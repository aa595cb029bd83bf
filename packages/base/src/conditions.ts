import type { Clock } from '@waiter/base'

/** Lets callers wait until something becomes true. The owner of the state calls `wake` after each change. */
export class Conditions {
  readonly #clock: Clock
  readonly #signal: AbortSignal
  readonly #waiting = new Set<() => void>()

  /** @param signal ends all waits */
  constructor(clock: Clock, signal: AbortSignal) {
    this.#clock = clock
    this.#signal = signal
    signal.addEventListener('abort', () => this.wake(), { once: true })
  }

  /** Resolves with true as soon as `isTrue` holds, or with false after `timeoutMs` or when the signal aborts. */
  until(isTrue: () => boolean, timeoutMs: number): Promise<boolean> {
    return new Promise(resolve => {
      const finish = (result: boolean): void => {
        cancelTimer()
        this.#waiting.delete(check)
        resolve(result)
      }
      const check = (): void => {
        if (isTrue()) finish(true)
        else if (this.#signal.aborted) finish(false)
      }
      const cancelTimer = this.#clock.schedule(timeoutMs, () => finish(false))
      this.#waiting.add(check)
      check()
    })
  }

  wake(): void {
    for (const check of [...this.#waiting]) check()
  }
}
