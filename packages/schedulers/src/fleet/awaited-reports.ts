import type { Timer, Timers } from '../timers.ts'

/** How long a caller waits for a host to report the effect of a command. That normally takes milliseconds. */
const HEARD_MS_MAX = 2_000

/** Lets callers wait until a host has reported a change. */
export class AwaitedReports {
  readonly #timers: Timers
  readonly #waiting = new Set<() => void>()
  #isClosed = false

  constructor(timers: Timers) {
    this.#timers = timers
  }

  /** Resolves when the condition is true, or after {@link HEARD_MS_MAX}. */
  until(isTrue: () => boolean): Promise<void> {
    return new Promise(resolve => {
      let timer: Timer | undefined
      const look = (): void => {
        if (!this.#isClosed && !isTrue()) return
        end()
      }
      const end = (): void => {
        timer?.cancel()
        this.#waiting.delete(look)
        resolve()
      }
      if (this.#isClosed || isTrue()) {
        resolve()
        return
      }
      timer = this.#timers.setTimer(HEARD_MS_MAX, end)
      this.#waiting.add(look)
    })
  }

  /** Rechecks the conditions of all waiting callers. */
  wake(): void {
    for (const look of [...this.#waiting]) look()
  }

  /** Ends all waits. */
  close(): void {
    this.#isClosed = true
    this.wake()
  }
}
