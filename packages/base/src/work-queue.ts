import { type BackoffLimits, computeRetryMs } from './backoff.ts'
import type { CancelTimer, Clock } from './clocks.ts'
import type { Millis } from './ids.ts'
import { OwnerShares } from './owner-shares.ts'
import type { Signal } from './sleep.ts'

/** The delay after which a key is due again. With `Infinity` or no delay, the key waits for its next mark. */
// biome-ignore lint/suspicious/noConfusingVoidType: work that never repeats itself has no return statement
type NextDelay = Millis | undefined | void

export interface WorkQueueOptions<Key> {
  /** Brings one key up to date. It reads the present state, because one run answers all earlier marks. */
  readonly work: (key: Key) => NextDelay | Promise<NextDelay>
  /** How many keys are worked on at once. For synchronous work, this is the number in one turn of the event loop. */
  readonly atOnce: number
  /** If set, owners share `atOnce`, and take turns. It is asked when a key is marked. */
  readonly ownerOf?: (key: Key) => string
  /** Repeats work that has failed, with back-off for each key. Without it, a failure is an unhandled rejection. */
  readonly retry?: BackoffLimits & { readonly onError: (error: unknown, key: Key) => void }
  /** If true, the queue collects marks, but does no work until `start`. */
  readonly isPaused?: boolean
  readonly clock: Clock
  /** Ends the queue. It then drops its marks and timers, and lets running work finish. */
  readonly signal: Signal
}

/**
 * Works on each marked key once, however often it was marked, and never on one key twice at a time. An owner's keys take
 * their turns in the order of their marks. The queue has at most one mark and one timer for each key.
 */
export class WorkQueue<Key = string> {
  readonly #options: WorkQueueOptions<Key>
  /** The marked keys, each with its owner. */
  readonly #marked = new Map<Key, string>()
  /** The marked keys of each owner. The owner whose last turn is longest ago comes first. */
  readonly #lines = new Map<string, Set<Key>>()
  readonly #shares: OwnerShares
  readonly #running = new Map<Key, Promise<void>>()
  readonly #timers = new Map<Key, { readonly atMs: Millis; readonly cancel: CancelTimer }>()
  /** How often in a row the work on each key has failed. */
  readonly #failures = new Map<Key, number>()
  #isPaused: boolean
  #isScheduled = false

  constructor(options: WorkQueueOptions<Key>) {
    this.#options = options
    this.#shares = new OwnerShares(options.atOnce)
    this.#isPaused = options.isPaused ?? false
    options.signal.addEventListener('abort', () => {
      for (const { cancel } of this.#timers.values()) cancel()
      this.#timers.clear()
      this.#marked.clear()
      this.#lines.clear()
    })
  }

  /** The number of keys that wait for their turn or their timer. */
  get size(): number {
    return this.#marked.size + this.#timers.size
  }

  /** Returns true if the key waits for its turn or its timer, or is being worked on. */
  has(key: Key): boolean {
    return this.#timers.has(key) || this.#marked.has(key) || this.#running.has(key)
  }

  start(): void {
    this.#isPaused = false
    this.#schedule()
  }

  /** Has the key worked on soon, even if it waits for a timer or a retry. */
  mark(key: Key): void {
    if (this.#options.signal.aborted) return
    this.#cancelTimer(key)
    if (!this.#marked.has(key)) {
      const owner = this.#options.ownerOf?.(key) ?? ''
      this.#marked.set(key, owner)
      this.#lines.set(owner, (this.#lines.get(owner) ?? new Set()).add(key))
    }
    this.#schedule()
  }

  /** Drops the key's mark, timer and back-off. Work that is running goes on. */
  unmark(key: Key): void {
    this.#cancelTimer(key)
    this.#dropMark(key)
    this.#failures.delete(key)
  }

  /** Has the key worked on after a delay, unless it is due earlier. Any earlier work on the key cancels this. */
  markAfter(key: Key, delayMs: Millis): void {
    const { clock, signal } = this.#options
    const atMs = clock.nowMs() + delayMs
    const timer = this.#timers.get(key)
    if (atMs >= (timer?.atMs ?? Number.POSITIVE_INFINITY) || this.#marked.has(key) || signal.aborted) return
    timer?.cancel()
    if (delayMs <= 0) this.mark(key)
    else this.#timers.set(key, { atMs, cancel: clock.schedule(delayMs, () => this.mark(key)) })
  }

  /** Resolves when the work that is running now has ended. */
  async finishRunning(): Promise<void> {
    await Promise.all(this.#running.values())
  }

  #cancelTimer(key: Key): void {
    this.#timers.get(key)?.cancel()
    this.#timers.delete(key)
  }

  /** Starts work in a later turn of the event loop, so that thousands of keys do not hold up the process. */
  #schedule(): void {
    if (this.#isScheduled || this.#isPaused || this.#marked.size === 0) return
    this.#isScheduled = true
    this.#options.clock.soon(() => {
      this.#isScheduled = false
      // An owner who gets a turn moves to the end of the map, so this loop comes to that owner again.
      for (const [owner, line] of this.#lines) {
        if (this.#shares.hasRoom(owner)) this.#beginNext(owner, line)
        else if (this.#shares.heldBy(owner) === 0) break
      }
    })
  }

  #beginNext(owner: string, line: Set<Key>): void {
    for (const key of line) {
      if (this.#running.has(key)) continue
      this.#dropMark(key)
      if (this.#lines.delete(owner)) this.#lines.set(owner, line)
      this.#shares.take(owner)
      this.#running.set(
        key,
        this.#run(key).then(delayMs => this.#finish(key, owner, delayMs)),
      )
      return
    }
  }

  #dropMark(key: Key): void {
    const owner = this.#marked.get(key)
    if (owner === undefined) return
    this.#marked.delete(key)
    const line = this.#lines.get(owner)
    line?.delete(key)
    if (line?.size === 0) this.#lines.delete(owner)
  }

  async #run(key: Key): Promise<NextDelay> {
    const { work, retry, signal } = this.#options
    try {
      const delayMs = await work(key)
      this.#failures.delete(key)
      return delayMs
    } catch (error) {
      if (retry === undefined) throw error
      if (!signal.aborted) retry.onError(error, key)
      const failures = this.#failures.get(key) ?? 0
      this.#failures.set(key, failures + 1)
      // There is no jitter, because `atOnce` already spreads the retries of many keys.
      return computeRetryMs(retry, failures, () => 1)
    }
  }

  #finish(key: Key, owner: string, delayMs: NextDelay): void {
    this.#shares.release(owner)
    this.#running.delete(key)
    if (delayMs !== undefined) this.markAfter(key, delayMs)
    this.#schedule()
  }
}
