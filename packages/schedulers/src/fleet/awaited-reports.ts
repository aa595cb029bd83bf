import type { CancelTimer, Clock } from '@waiter/base'

/** How long a caller waits for a host to report the effect of a command. That normally takes milliseconds. */
const HEARD_MS_MAX = 2_000

/** Lets callers wait until a host has reported a change. */
export class AwaitedReports {
  readonly #clock: Clock
  readonly #waiting = new Set<() => void>()
  #isClosed = false

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Resolves when the condition is true, or after {@link HEARD_MS_MAX}. */
  until(isTrue: () => boolean): Promise<void> {
    return new Promise(resolve => {
      let cancelTimer: CancelTimer | undefined
      const look = (): void => {
        if (!this.#isClosed && !isTrue()) return
        end()
      }
      const end = (): void => {
        cancelTimer?.()
        this.#waiting.delete(look)
        resolve()
      }
      if (this.#isClosed || isTrue()) {
        resolve()
        return
      }
      cancelTimer = this.#clock.schedule(HEARD_MS_MAX, end)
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
