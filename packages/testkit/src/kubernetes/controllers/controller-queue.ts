import type { CancelTimer, Clock } from '@waiter/base'

const BACK_OFF_FIRST_MS = 5
const BACK_OFF_MS_MAX = 1_000_000

/** A queue of keys to reconcile, without duplicates. Failures are retried with back-off. */
export class ControllerQueue {
  readonly #clock: Clock
  readonly #work: (key: string) => void
  readonly #waiting = new Set<string>()
  readonly #failures = new Map<string, number>()
  readonly #retries = new Map<string, CancelTimer>()
  #isScheduled = false
  #isStopped = false

  /** @param work processes one key, and throws if it must be retried */
  constructor(clock: Clock, work: (key: string) => void) {
    this.#clock = clock
    this.#work = work
  }

  get isEmpty(): boolean {
    return this.#waiting.size === 0
  }

  add(key: string): void {
    this.#waiting.add(key)
    if (this.#isScheduled) return
    this.#isScheduled = true
    setImmediate(() => this.#run())
  }

  stop(): void {
    this.#isStopped = true
    for (const cancel of this.#retries.values()) cancel()
  }

  #run(): void {
    this.#isScheduled = false
    const keys = [...this.#waiting]
    this.#waiting.clear()
    for (const key of keys) {
      if (this.#isStopped) return
      this.#retries.get(key)?.()
      this.#retries.delete(key)
      try {
        this.#work(key)
        this.#failures.delete(key)
      } catch {
        const failures = this.#failures.get(key) ?? 0
        this.#failures.set(key, failures + 1)
        const delayMs = Math.min(BACK_OFF_FIRST_MS * 2 ** failures, BACK_OFF_MS_MAX)
        this.#retries.set(
          key,
          this.#clock.schedule(delayMs, () => this.add(key)),
        )
      }
    }
  }
}
