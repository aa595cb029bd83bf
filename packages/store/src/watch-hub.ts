import { findDifferences } from './digests.ts'
import { watchLagged } from './errors.ts'
import type { Change, Key, Version, Versioned } from './key-value-store.ts'
import { WATCH_QUEUE_BYTES_MAX, WATCH_QUEUE_CHANGES_MAX } from './limits.ts'

/** The limits of one watcher's queue. */
export interface WatchLimits {
  readonly queueChangesMax: number
  readonly queueBytesMax: number
}

/** The keys that a watcher wants, and the source of their initial values. */
export interface WatchOrder {
  readonly prefix: Key
  readonly signal: AbortSignal
  /** The digests of the entries that the watcher has already. */
  readonly known: readonly number[]
  readonly takesBulk: boolean
  present(): { readonly entries: readonly Versioned[]; readonly version: Version }
}

/** Distributes changes to watchers, each through its own bounded queue. */
export class WatchHub {
  readonly #limits: WatchLimits
  readonly #watchers = new Set<Watcher>()
  #hasEnded = false

  constructor(limits: Partial<WatchLimits> = {}) {
    this.#limits = { queueChangesMax: WATCH_QUEUE_CHANGES_MAX, queueBytesMax: WATCH_QUEUE_BYTES_MAX, ...limits }
  }

  publish(change: Exclude<Change, { readonly kind: 'synced' | 'bulk' }>): void {
    for (const watcher of this.#watchers) watcher.offer(change)
  }

  /** Starts a watch. The current entries are read when the first element is requested. */
  async *watch({ prefix, signal, known, takesBulk, present }: WatchOrder): AsyncGenerator<Change> {
    if (this.#hasEnded || signal.aborted) return
    const watcher = new Watcher(prefix, this.#limits)
    this.#watchers.add(watcher)
    signal.addEventListener('abort', watcher.end)
    try {
      const { entries: all, version } = present()
      const { entries, unchanged } = await findDifferences(all, known)
      if (takesBulk && !watcher.isOver()) yield { kind: 'bulk', entries }
      for (const entry of takesBulk ? [] : entries) {
        if (watcher.isOver()) return
        yield { kind: 'put', entry }
      }
      if (watcher.isOver()) return
      yield { kind: 'synced', version, ...(unchanged.length > 0 && { unchanged }) }
      for (let change = await watcher.take(); change !== undefined; change = await watcher.take()) yield change
    } finally {
      signal.removeEventListener('abort', watcher.end)
      this.#watchers.delete(watcher)
    }
  }

  /** Ends all current watches with `WTR_WATCH_LAGGED`, because the whole content was replaced. */
  restart(why: string): void {
    for (const watcher of this.#watchers) watcher.restart(why)
  }

  /** Ends all current watches. Later ones end immediately. */
  end(): void {
    this.#hasEnded = true
    for (const watcher of this.#watchers) watcher.end()
  }
}

class Watcher {
  readonly #prefix: Key
  readonly #limits: WatchLimits
  #queue: Change[] = []
  #taken = 0
  #queuedBytes = 0
  /** Why changes were dropped, if any were. */
  #lagReason: string | undefined
  #hasEnded = false
  #wake: (() => void) | undefined

  constructor(prefix: Key, limits: WatchLimits) {
    this.#prefix = prefix
    this.#limits = limits
  }

  offer(change: Change): void {
    if (this.#lagReason !== undefined || this.#hasEnded || !keyOf(change).startsWith(this.#prefix)) return
    const { queueChangesMax, queueBytesMax } = this.#limits
    const waiting = this.#queue.length - this.#taken
    this.#queuedBytes += sizeOf(change)
    if (waiting >= queueChangesMax || (waiting > 0 && this.#queuedBytes > queueBytesMax))
      this.restart(
        `A watch of "${this.#prefix}" was ended: it read so slowly that more than ${queueChangesMax} changes or ` +
          `${queueBytesMax} bytes waited for it. Start it again.`,
      )
    else this.#queue.push(change)
    this.#wake?.()
  }

  /** Returns the next change, or undefined if the watch has ended. Throws if changes were dropped. */
  async take(): Promise<Change | undefined> {
    while (!this.isOver() && this.#queue.length === this.#taken) {
      await new Promise<void>(resolve => {
        this.#wake = resolve
      })
    }
    if (this.#hasEnded) return undefined
    const change = this.#queue[this.#taken++] as Change
    this.#queuedBytes -= sizeOf(change)
    if (this.#taken === this.#queue.length) {
      this.#queue = []
      this.#taken = 0
    }
    return change
  }

  /** Whether the watch has ended. Throws if changes were dropped. */
  isOver(): boolean {
    if (this.#lagReason !== undefined && !this.#hasEnded) throw watchLagged(this.#lagReason)
    return this.#hasEnded
  }

  /** Ends the watch because it has missed changes. `why` gives the reason. */
  restart(why: string): void {
    this.#lagReason = why
    this.#queue = []
    this.#wake?.()
  }

  readonly end = (): void => {
    this.#hasEnded = true
    this.#queue = []
    this.#wake?.()
  }
}

function keyOf(change: Change): string {
  return change.kind === 'put' ? change.entry.key : change.kind === 'delete' ? change.key : ''
}

/** Returns the size in UTF-16 units, which is accurate enough to limit memory. */
function sizeOf(change: Change): number {
  return keyOf(change).length + (change.kind === 'put' ? change.entry.value.length : 0)
}
