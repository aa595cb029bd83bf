import { assert } from '@waiter/base'
import type { Change, Key, Version, Versioned } from './key-value-store.ts'
import { SortedEntries } from './sorted-entries.ts'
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
  let sorted = new SortedEntries()
  let version: Version = options.version ?? 0
  const hub = createWatchHub(options.watchLimits)

  const load = (entries: Iterable<Versioned>): void => {
    entryByKey.clear()
    for (const entry of entries) entryByKey.set(entry.key, entry)
    sorted = new SortedEntries(entryByKey.values())
  }
  const list = (prefix: Key): Versioned[] => sorted.list(prefix)
  const put = (entry: Versioned): void => {
    sorted.put(entry)
    entryByKey.set(entry.key, entry)
  }
  const remove = (key: Key): void => {
    if (entryByKey.delete(key)) sorted.delete(key)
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
