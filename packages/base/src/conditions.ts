import type { Clock } from './clocks.ts'
import type { Signal } from './sleep.ts'

/** Lets callers wait until something becomes true. The owner of the state calls `wake` after each change. */
export class Conditions {
  readonly #clock: Pick<Clock, 'schedule'>
  readonly #signal: Signal | undefined
  readonly #waiting = new Set<() => void>()

  /** @param signal ends all waits */
  constructor(clock: Pick<Clock, 'schedule'>, signal?: Signal) {
    this.#clock = clock
    this.#signal = signal
    signal?.addEventListener('abort', () => this.wake())
  }

  /** The number of callers that wait. */
  get size(): number {
    return this.#waiting.size
  }

  /** Resolves as soon as `isTrue` holds, after `timeoutMs`, or when the signal aborts. The result says whether it holds. */
  until(isTrue: () => boolean, timeoutMs: number): Promise<boolean> {
    return new Promise(resolve => {
      const finish = (result: boolean): void => {
        cancelTimer()
        this.#waiting.delete(check)
        resolve(result)
      }
      const check = (): void => {
        if (isTrue()) finish(true)
        else if (this.#signal?.aborted) finish(false)
      }
      const cancelTimer = this.#clock.schedule(timeoutMs, () => finish(isTrue()))
      this.#waiting.add(check)
      check()
    })
  }

  wake(): void {
    for (const check of [...this.#waiting]) check()
  }
}
