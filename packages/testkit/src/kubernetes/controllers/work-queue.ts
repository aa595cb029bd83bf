import type { ClusterTimers } from '../cluster-timers.ts'

const BACK_OFF_FIRST_MS = 5
const BACK_OFF_MS_MAX = 1_000_000

/** A queue of keys to reconcile, without duplicates. Failures are retried with back-off. */
export class WorkQueue {
  readonly #timers: ClusterTimers
  readonly #work: (key: string) => void
  readonly #waiting = new Set<string>()
  readonly #failures = new Map<string, number>()
  readonly #retries = new Map<string, { cancel(): void }>()
  #isScheduled = false
  #isStopped = false

  /** @param work processes one key, and throws if it must be retried */
  constructor(timers: ClusterTimers, work: (key: string) => void) {
    this.#timers = timers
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
    for (const retry of this.#retries.values()) retry.cancel()
  }

  #run(): void {
    this.#isScheduled = false
    const keys = [...this.#waiting]
    this.#waiting.clear()
    for (const key of keys) {
      if (this.#isStopped) return
      this.#retries.get(key)?.cancel()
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
          this.#timers.setTimer(delayMs, () => this.add(key)),
        )
      }
    }
  }
}
