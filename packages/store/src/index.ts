/**
 * The store for durable data: tokens and their history, service definitions and overrides. `KeyValueStore` is the
 * interface, `createMemoryStore` the reference implementation, and `openRaftStore` the replicated one. All data is held
 * in memory, and values are opaque. Every implementation passes the contract in `@waiter/testkit/store-contract`.
 */
export { storeUnavailable } from './errors.ts'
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
  WriteSessions,
} from './key-value-store.ts'
export { VALUE_BYTES_MAX } from './limits.ts'
export { createMemoryStore } from './memory-store.ts'
export type { ProposeOutcome } from './raft/propose.ts'
export { openRaftStore, type RaftStore, type RaftStoreOptions } from './raft/raft-store.ts'
export { createSplitStore } from './split-store.ts'
export { createStoreState } from './store-state.ts'
