import { compareKeys } from './compare-keys.ts'
import { storeLimit, storeSplit } from './errors.ts'
import type { Key, KeyValueStore, SharedStore, Versioned, WriteSessions } from './key-value-store.ts'

export interface SplitStoreOptions {
  /** The store of this cluster. */
  readonly own: KeyValueStore & WriteSessions
  readonly shared: SharedStore
  /** Keys below these prefixes are in the shared store. The cluster's own entries there are hidden but kept. */
  readonly sharedPrefixes: readonly Key[]
  /** Distinguishes this cluster's write sessions from those of other clusters. */
  readonly clusterId: string
}

/**
 * Combines the cluster's own store and a store shared between clusters into one, and routes each key by its prefix.
 * Each store has its own versions, so a watch or an atomic write must stay within one of them (`WTR_STORE_SPLIT`). A
 * list across both is consistent only within each store.
 */
export function createSplitStore(options: SplitStoreOptions): KeyValueStore & WriteSessions {
  const { own, shared, sharedPrefixes, clusterId } = options
  const isShared = (key: Key): boolean => sharedPrefixes.some(prefix => key.startsWith(prefix))
  const storeOf = (key: Key): KeyValueStore => (isShared(key) ? shared : own)
  const spansBoth = (prefix: Key): boolean => !isShared(prefix) && sharedPrefixes.some(one => one.startsWith(prefix))
  return {
    get: key => storeOf(key).get(key),
    compareAndSet: (key, expected, value) => storeOf(key).compareAndSet(key, expected, value),
    compareAndSetAll: async writes => {
      const [store = own, other] = new Set(writes.map(({ key }) => storeOf(key)))
      if (other !== undefined) throw storeSplit()
      if (store.compareAndSetAll === undefined) throw storeLimit('This store writes one key at a time.')
      return await store.compareAndSetAll(writes)
    },
    openSession: () => own.openSession(),
    compareAndSetOnce: (write, id) =>
      isShared(write.key)
        ? shared.compareAndSetAll([write], `${clusterId}/${id.session}/${id.sequence}`)
        : own.compareAndSetOnce(write, id),
    list: async function* (prefix) {
      if (!spansBoth(prefix)) return yield* storeOf(prefix).list(prefix)
      const entries: Versioned[] = []
      for (const store of [shared, own])
        for await (const entry of store.list(prefix)) if (storeOf(entry.key) === store) entries.push(entry)
      yield* entries.sort((a, b) => compareKeys(a.key, b.key))
    },
    watch: async function* (prefix, ...rest) {
      if (spansBoth(prefix)) throw storeSplit()
      yield* storeOf(prefix).watch(prefix, ...rest)
    },
    describeShared: () => shared.describeShared(),
    recoverShared: how => shared.recoverShared(how),
    close: async () => {
      await Promise.all([shared.close(), own.close()])
    },
  }
}
