import { assert } from '@waiter/base'
import type { Change, Key, Version, Versioned } from './key-value-store.ts'
import { SortedEntries } from './sorted-entries.ts'
import { WatchHub, type WatchLimits } from './watch-hub.ts'

/** A recorded write. */
export type StateChange = Exclude<Change, { readonly kind: 'synced' | 'bulk' }>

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
  watch(prefix: Key, signal: AbortSignal, known?: readonly number[], takesBulk?: boolean): AsyncIterable<Change>
  endWatches(): void
}

/** Creates an empty state. */
export function createStoreState(watchLimits?: Partial<WatchLimits>): StoreState {
  let sorted = new SortedEntries()
  let version: Version = 0
  const hub = new WatchHub(watchLimits)
  const list = (prefix: Key): Versioned[] => sorted.list(prefix)
  return {
    version: () => version,
    size: () => sorted.size,
    get: key => sorted.get(key),
    list,
    apply: change => {
      const next = change.kind === 'put' ? change.entry.version : change.version
      assert(Number.isSafeInteger(next) && next > version, 'versions grow')
      version = next
      if (change.kind === 'put') sorted.put(change.entry)
      else sorted.delete(change.key)
      hub.publish(change)
    },
    replace: (entries, nextVersion) => {
      sorted = new SortedEntries(entries)
      version = nextVersion
      hub.restart('A watch was ended: this node was so far behind that it was sent everything anew. Start it again.')
    },
    watch: (prefix, signal, known = [], takesBulk = false) =>
      hub.watch({ prefix, signal, known, takesBulk, present: () => ({ entries: list(prefix), version }) }),
    endWatches: () => hub.end(),
  }
}
