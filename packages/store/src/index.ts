/**
 * The store for what must survive: tokens and their history, service definitions, overrides. `KeyValueStore` is the
 * port, `createMemoryStore` the reference, `openRaftStore` the one that a group of nodes keeps together. Small data by
 * design: everything is held in memory. Every implementation passes the contract in `@waiter/testkit/store-contract`. The store
 * does not know what the values mean.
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
export { createStoreState, type StateChange, type StoreState, type StoreStateOptions } from './store-state.ts'
export type { WatchLimits } from './watch-hub.ts'
