/**
 * The store's interface: its types, its limits and `StoreMirror`. Other packages may import this module at run time, so
 * that a remote or replicated implementation rejects exactly the same input.
 */
export { createBufferSweeper } from './buffer-sweeper.ts'
export { storeLimit } from './errors.ts'
export type {
  Change,
  KeyValueStore,
  OnceOutcome,
  Outcome,
  Recovery,
  SharedHealth,
  Version,
  Versioned,
  Write,
} from './key-value-store.ts'
export {
  bytesOf,
  checkKey,
  checkValue,
  checkWrites,
  divideWrites,
  VALUE_BYTES_MAX,
  WRITES_BYTES_MAX,
} from './limits.ts'
export { EntryPacker, writeBlocks } from './packed-entries.ts'
export { WriteSession } from './raft/write-session.ts'
export { type LazyRecord, RecordPool, readLazy } from './record-pool.ts'
export { frameSnapshot, renderSnapshotEntry, type SnapshotEntry, type SnapshotHeader } from './snapshot-file.ts'
export { SnapshotReader } from './snapshot-reader.ts'
export { StoreMirror } from './store-mirror.ts'
export { TextPacker } from './text-packer.ts'
