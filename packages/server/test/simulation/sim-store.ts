import { type KeyValueStore, storeUnavailable } from '@waiter/store'
import type { SimCluster } from './sim-cluster.ts'
import type { SimProcess } from './sim-time.ts'

const PATIENCE_MS = 3_000
const RETRY_MS = 50

export interface StoreAccess {
  readonly process: SimProcess
  /** Returns true if the process can reach a member that can commit. */
  readonly canCommit: () => boolean
  /** Returns true if the process has lost the leadership that its writes depend on. */
  readonly isDeposed?: () => boolean
}

/**
 * Returns the store as one process sees it. Like `RaftStore`, a call waits for a quorum until it times out. Watches
 * deliver each change with a delay, and stall while there is no quorum.
 */
export function connectStore({ time, network }: SimCluster, store: KeyValueStore, access: StoreAccess): KeyValueStore {
  const { process, canCommit } = access
  const agree = async (patienceMs = PATIENCE_MS, isDeposed?: () => boolean): Promise<void> => {
    const untilMs = time.nowMs + patienceMs
    for (;;) {
      await process.delay(network.latencyMs())
      if (isDeposed?.() === true) throw storeUnavailable('It was deposed.')
      if (canCommit()) return
      if (time.nowMs >= untilMs) throw storeUnavailable('The group does not agree.')
      await process.delay(RETRY_MS)
    }
  }
  return {
    get: async key => {
      await agree()
      return await store.get(key)
    },
    compareAndSet: async (key, expected, value) => {
      await agree(PATIENCE_MS, access.isDeposed)
      return await store.compareAndSet(key, expected, value)
    },
    compareAndSetAll: async writes => {
      await agree(PATIENCE_MS, access.isDeposed)
      return await store.compareAndSetAll!(writes)
    },
    list: async function* (prefix) {
      await agree()
      yield* store.list(prefix)
    },
    watch: async function* (...order) {
      let isListed = false
      let isWaited = false
      for await (const change of store.watch(...order)) {
        // The entries of the first listing arrive together.
        if (change.kind === 'synced') isListed = true
        else if (isListed || !isWaited) await agree(Number.POSITIVE_INFINITY)
        isWaited = true
        yield change
      }
    },
    close: () => Promise.resolve(),
  }
}
