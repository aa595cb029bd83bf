/**
 * The store's port: its types, the limits of all implementations, and a mirror for any of them. Other shells may import
 * this at run time, so that a remote or replicated implementation refuses exactly the same input.
 */
export { storeLimit, storeUnavailable, watchLagged } from './errors.ts'
export type {
  Change,
  Key,
  KeyValueStore,
  OnceOutcome,
  Outcome,
  Recovery,
  SharedHealth,
  Version,
  Versioned,
  Write,
  WriteId,
  WriteSessions,
} from './key-value-store.ts'
export {
  bytesOf,
  checkKey,
  checkValue,
  checkWrites,
  divideWrites,
  KEY_BYTES_MAX,
  VALUE_BYTES_MAX,
  WRITES_BYTES_MAX,
} from './limits.ts'
export { WriteSession } from './raft/write-session.ts'
export { frameSnapshot, renderSnapshotEntry, type SnapshotEntry, type SnapshotHeader } from './snapshot-file.ts'
export { SnapshotReader } from './snapshot-reader.ts'
export { StoreMirror, type StoreMirrorOptions } from './store-mirror.ts'
export { updateRecord } from './update-record.ts'
