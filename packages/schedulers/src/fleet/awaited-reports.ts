import { type Clock, Conditions } from '@waiter/base'

/** How long a caller waits for a host to report the effect of a command. That normally takes milliseconds. */
const HEARD_MS_MAX = 2_000

/** Lets callers wait until a host has reported a change. */
export class AwaitedReports {
  readonly #closed = new AbortController()
  readonly #conditions: Conditions

  constructor(clock: Clock) {
    this.#conditions = new Conditions(clock, this.#closed.signal)
  }

  /** Resolves when the condition is true, or after {@link HEARD_MS_MAX}. */
  until(isTrue: () => boolean): Promise<boolean> {
    return this.#conditions.until(isTrue, HEARD_MS_MAX)
  }

  /** Rechecks the conditions of all waiting callers. */
  wake(): void {
    this.#conditions.wake()
  }

  /** Ends all waits. */
  close(): void {
    this.#closed.abort()
  }
}
