/**
 * The store for durable data: tokens and their history, service definitions and overrides. `KeyValueStore` is the
 * interface, `createMemoryStore` the reference implementation, and `openRaftStore` the replicated one. All data is held
 * in memory, and values are opaque. Every implementation passes the contract in `@waiter/testkit/store-contract`.
 */
export { compareKeys } from './compare-keys.ts'
export { storeLimit, storeUnavailable, watchLagged } from './errors.ts'
export type {
  Change,
  Key,
  KeyValueStore,
  OnceOutcome,
  Outcome,
  SharedHealth,
  SharedStore,
  Version,
  Versioned,
  Write,
  WriteId,
  WriteSessions,
} from './key-value-store.ts'
export { checkKey, checkValue, KEY_BYTES_MAX, VALUE_BYTES_MAX } from './limits.ts'
export { createMemoryStore, type MemoryStoreOptions } from './memory-store.ts'
export type { ProposeOutcome } from './raft/propose.ts'
export { openRaftStore, type RaftStore, type RaftStoreOptions } from './raft/raft-store.ts'
export { createSplitStore } from './split-store.ts'
export { createStoreState, type StateChange, type StoreState } from './store-state.ts'
export type { WatchLimits } from './watch-hub.ts'
