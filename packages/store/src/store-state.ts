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
  watch(prefix: Key, signal: AbortSignal): AsyncIterable<Change>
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
  for (const entry of options.entries ?? []) entryByKey.set(entry.key, entry)
  let sortedKeys: Key[] = [...entryByKey.keys()].sort(compareKeys)
  let version: Version = options.version ?? 0
  const hub = createWatchHub(options.watchLimits)

  const list = (prefix: Key): Versioned[] => {
    const entries: Versioned[] = []
    for (let at = lowerBound(sortedKeys, prefix); sortedKeys[at]?.startsWith(prefix); at++) {
      entries.push(entryByKey.get(sortedKeys[at] as Key) as Versioned)
    }
    return entries
  }
  const put = (entry: Versioned): void => {
    if (!entryByKey.has(entry.key)) sortedKeys.splice(lowerBound(sortedKeys, entry.key), 0, entry.key)
    entryByKey.set(entry.key, entry)
  }
  const remove = (key: Key): void => {
    if (entryByKey.delete(key)) sortedKeys.splice(lowerBound(sortedKeys, key), 1)
  }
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
      entryByKey.clear()
      for (const entry of entries) entryByKey.set(entry.key, entry)
      sortedKeys = [...entryByKey.keys()].sort(compareKeys)
      version = nextVersion
      hub.restart('A watch was ended: this node was so far behind that it was sent everything anew. Start it again.')
    },
    watch: (prefix, signal) => hub.watch({ prefix, signal, present: () => ({ entries: list(prefix), version }) }),
    endWatches: hub.end,
  }
}

/** Returns the first index whose key is not less than `key`. */
function lowerBound(sortedKeys: readonly Key[], key: Key): number {
  let low = 0
  let high = sortedKeys.length
  while (low < high) {
    const middle = (low + high) >>> 1
    if (compareKeys(sortedKeys[middle] as Key, key) < 0) low = middle + 1
    else high = middle
  }
  return low
}
