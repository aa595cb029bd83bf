import type { Clock, Millis } from '@waiter/base'

/** How many keys are worked on at once. */
const WORKERS_MAX = 8

/** Works on each marked key once, however often it was marked, and never on one key twice at a time. */
export class WorkQueue {
  readonly #clock: Clock
  readonly #work: (key: string) => Promise<Millis>
  readonly #marked = new Set<string>()
  readonly #running = new Set<string>()
  readonly #dueAtMs = new Map<string, Millis>()
  #isScheduled = false

  /** @param work never throws. It returns when the key is due again, or `Infinity`. */
  constructor(clock: Clock, work: (key: string) => Promise<Millis>) {
    this.#clock = clock
    this.#work = work
  }

  mark(key: string): void {
    this.#marked.add(key)
    this.#schedule()
  }

  markDue(): void {
    const nowMs = this.#clock.nowMs()
    for (const [key, atMs] of this.#dueAtMs) if (atMs <= nowMs) this.mark(key)
  }

  /** Starts work in a later turn of the event loop, so that thousands of keys do not hold up the leader. */
  #schedule(): void {
    if (this.#isScheduled || this.#marked.size === 0) return
    this.#isScheduled = true
    this.#clock.soon(() => {
      this.#isScheduled = false
      for (const key of this.#marked) {
        if (this.#running.size >= WORKERS_MAX) break
        if (!this.#running.has(key)) void this.#run(key)
      }
    })
  }

  async #run(key: string): Promise<void> {
    this.#marked.delete(key)
    this.#dueAtMs.delete(key)
    this.#running.add(key)
    const dueAtMs = await this.#work(key)
    if (Number.isFinite(dueAtMs)) this.#dueAtMs.set(key, dueAtMs)
    this.#running.delete(key)
    this.#schedule()
  }
}
