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
export interface WatchHub {
  publish(change: Exclude<Change, { readonly kind: 'synced' | 'bulk' }>): void
  /** Starts a watch. The current entries are read when the first element is requested. */
  watch(order: WatchOrder): AsyncIterable<Change>
  /** Ends all current watches with `WTR_WATCH_LAGGED`, because the whole content was replaced. */
  restart(why: string): void
  /** Ends all current watches. Later ones end immediately. */
  end(): void
}

/** Creates a hub that has no watchers yet. */
export function createWatchHub(wanted: Partial<WatchLimits> = {}): WatchHub {
  const limits = { queueChangesMax: WATCH_QUEUE_CHANGES_MAX, queueBytesMax: WATCH_QUEUE_BYTES_MAX, ...wanted }
  const watchers = new Set<Watcher>()
  let hasEnded = false

  async function* watch({ prefix, signal, known, takesBulk, present }: WatchOrder): AsyncGenerator<Change> {
    if (hasEnded || signal.aborted) return
    const watcher = createWatcher(prefix, limits)
    watchers.add(watcher)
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
      watchers.delete(watcher)
    }
  }
  return {
    publish: change => {
      for (const watcher of watchers) watcher.offer(change)
    },
    watch,
    restart: why => {
      for (const watcher of watchers) watcher.restart(why)
    },
    end: () => {
      hasEnded = true
      for (const watcher of watchers) watcher.end()
    },
  }
}

interface Watcher {
  offer(change: Change): void
  /** Returns the next change, or undefined if the watch has ended. Throws if changes were dropped. */
  take(): Promise<Change | undefined>
  /** Whether the watch has ended. Throws if changes were dropped. */
  isOver(): boolean
  /** Ends the watch because it has missed changes. `why` gives the reason. */
  restart(why: string): void
  end(): void
}

function createWatcher(prefix: Key, limits: WatchLimits): Watcher {
  let queue: Change[] = []
  let taken = 0
  let queuedBytes = 0
  let isLagging = false
  let lagReason: string | undefined
  let hasEnded = false
  let wake: (() => void) | undefined
  const isOver = (): boolean => {
    if (isLagging && !hasEnded) {
      throw watchLagged(
        lagReason ??
          `A watch of "${prefix}" was ended: it read so slowly that more than ${limits.queueChangesMax} changes or ` +
            `${limits.queueBytesMax} bytes waited for it. Start it again.`,
      )
    }
    return hasEnded
  }
  return {
    offer: change => {
      const key = keyOf(change)
      if (isLagging || hasEnded || !key.startsWith(prefix)) return
      const bytes = sizeOf(change)
      const waiting = queue.length - taken
      isLagging = waiting >= limits.queueChangesMax || (waiting > 0 && queuedBytes + bytes > limits.queueBytesMax)
      queuedBytes += bytes
      if (isLagging) queue = []
      else queue.push(change)
      wake?.()
    },
    take: async () => {
      while (!isOver() && queue.length === taken) {
        await new Promise<void>(resolve => {
          wake = resolve
        })
      }
      if (hasEnded) return undefined
      const change = queue[taken++] as Change
      queuedBytes -= sizeOf(change)
      if (taken === queue.length) {
        queue = []
        taken = 0
      }
      return change
    },
    isOver,
    restart: why => {
      isLagging = true
      lagReason = why
      queue = []
      wake?.()
    },
    end: () => {
      hasEnded = true
      queue = []
      wake?.()
    },
  }
}

function keyOf(change: Change): string {
  return change.kind === 'put' ? change.entry.key : change.kind === 'delete' ? change.key : ''
}

/** Returns the size in UTF-16 units, which is accurate enough to limit memory. */
function sizeOf(change: Change): number {
  return keyOf(change).length + (change.kind === 'put' ? change.entry.value.length : 0)
}
