import { assert } from '@waiter/base'
import { compareKeys } from './compare-keys.ts'
import type { Change, Key, Version, Versioned } from './key-value-store.ts'
import { createWatchHub, type WatchLimits } from './watch-hub.ts'

/** A recorded write: any change that a watcher receives, except `synced`. */
export type StateChange = Exclude<Change, { readonly kind: 'synced' }>

/**
 * The in-memory content of a store: its sorted entries, its current version and its watchers. It holds only durable
 * data. Implementations apply a write after it is durable, and before they acknowledge it.
 */
export interface StoreState {
  version(): Version
  size(): number
  get(key: Key): Versioned | undefined
  list(prefix: Key): readonly Versioned[]
  /** @throws {AssertionFailed} unless the version is higher than all earlier ones */
  apply(change: StateChange): void
  /** Replaces all entries. Watches end with `WTR_WATCH_LAGGED`, because they have missed changes. */
  replace(entries: Iterable<Versioned>, version: Version): void
  /**
   * Watches a prefix. The watch ends normally on `signal` or `endWatches`, and with `WTR_WATCH_LAGGED` if read too
   * slowly.
   */
  watch(prefix: Key, signal: AbortSignal, known?: readonly number[]): AsyncIterable<Change>
  endWatches(): void
}

/** The initial values of a state. */
export interface StoreStateOptions {
  readonly watchLimits?: Partial<WatchLimits>
  readonly entries?: Iterable<Versioned>
  readonly version?: Version
}

/** Creates a state that holds `entries` at `version`. */
export function createStoreState(options: StoreStateOptions = {}): StoreState {
  const entryByKey = new Map<Key, Versioned>()
  /** A listing is a slice of this array, so it takes no look-up for each entry. */
  let sorted: Versioned[] = []
  let version: Version = options.version ?? 0
  const hub = createWatchHub(options.watchLimits)

  const load = (entries: Iterable<Versioned>): void => {
    entryByKey.clear()
    for (const entry of entries) entryByKey.set(entry.key, entry)
    sorted = [...entryByKey.values()].sort((left, right) => compareKeys(left.key, right.key))
  }
  const positionOf = (wanted: Key): number => countLeading(sorted, key => compareKeys(key, wanted) < 0)
  const list = (prefix: Key): Versioned[] =>
    sorted.slice(
      positionOf(prefix),
      countLeading(sorted, key => compareKeys(key, prefix) < 0 || key.startsWith(prefix)),
    )
  const put = (entry: Versioned): void => {
    sorted.splice(positionOf(entry.key), entryByKey.has(entry.key) ? 1 : 0, entry)
    entryByKey.set(entry.key, entry)
  }
  const remove = (key: Key): void => {
    if (entryByKey.delete(key)) sorted.splice(positionOf(key), 1)
  }
  load(options.entries ?? [])
  return {
    version: () => version,
    size: () => entryByKey.size,
    get: key => entryByKey.get(key),
    list,
    apply: change => {
      const next = change.kind === 'put' ? change.entry.version : change.version
      assert(Number.isSafeInteger(next) && next > version, 'versions grow')
      version = next
      if (change.kind === 'put') put(change.entry)
      else remove(change.key)
      hub.publish(change)
    },
    replace: (entries, nextVersion) => {
      load(entries)
      version = nextVersion
      hub.restart('A watch was ended: this node was so far behind that it was sent everything anew. Start it again.')
    },
    watch: (prefix, signal, known = []) =>
      hub.watch({ prefix, signal, known, present: () => ({ entries: list(prefix), version }) }),
    endWatches: hub.end,
  }
}

/** Counts the entries whose keys pass the test, by a binary search. They must come before all others. */
function countLeading(sorted: readonly Versioned[], test: (key: Key) => boolean): number {
  let low = 0
  let high = sorted.length
  while (low < high) {
    const middle = (low + high) >>> 1
    if (test(sorted[middle]!.key)) low = middle + 1
    else high = middle
  }
  return low
}
