import { storeUnavailable } from './errors.ts'
import type { Key, KeyValueStore, Outcome, Summarize, Versioned, Write } from './key-value-store.ts'
import { checkWrites } from './limits.ts'
import { EntryPacker, unpackEntry } from './packed-entries.ts'
import { createStoreState } from './store-state.ts'
import type { WatchLimits } from './watch-hub.ts'

export interface MemoryStoreOptions {
  readonly watchLimits?: Partial<WatchLimits>
  /** With this, the store packs and summarizes its entries as the Raft store does. */
  readonly summarize?: Summarize
}

/**
 * Creates an in-memory store, for tests and as the reference implementation. Each check and its write run
 * synchronously, so every operation is linearizable.
 */
export function createMemoryStore(options: MemoryStoreOptions = {}): KeyValueStore {
  const state = createStoreState(options.watchLimits)
  let isClosed = false
  const checkOpen = (): void => {
    if (isClosed) throw storeUnavailable('The store is closed.')
  }
  const packer = options.summarize && new EntryPacker(options.summarize)
  const get = (key: Key): Versioned | undefined => {
    const entry = state.get(key)
    return entry && unpackEntry(entry)
  }
  const write = (key: Key, value: string | undefined): void => {
    const version = state.version() + 1
    if (value === undefined) state.apply({ kind: 'delete', key, version })
    else state.apply({ kind: 'put', entry: packer?.pack({ key, value, version }) ?? { key, value, version } })
  }
  const compareAndSetAll = async (writes: readonly Write[]): Promise<Outcome> => {
    checkOpen()
    checkWrites(writes)
    const misfit = writes.find(({ key, expected }) => (state.get(key)?.version ?? 0) !== expected)
    if (misfit !== undefined) return { kind: 'conflict', current: get(misfit.key) }
    for (const { key, value } of writes) write(key, value)
    return { kind: 'written', version: state.version() }
  }
  return {
    get: async key => {
      checkOpen()
      return get(key)
    },
    compareAndSet: (key, expected, value) => compareAndSetAll([{ key, expected, value }]),
    compareAndSetAll,
    list: async function* (prefix: Key) {
      checkOpen()
      yield* state.list(prefix).map(unpackEntry)
    },
    watch: async function* (...order) {
      checkOpen()
      yield* state.watch(...order)
    },
    close: async () => {
      isClosed = true
      state.endWatches()
    },
  }
}
