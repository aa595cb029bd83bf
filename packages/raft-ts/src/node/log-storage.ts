import type { ConfState, Entry, EntryId, HardState, LogIndex, LogReader } from '../index.ts'

/** Identifies a snapshot, without its content. */
export interface SnapshotId extends EntryId {
  /** The configuration as of the snapshot's last entry. */
  readonly conf: ConfState
}

/** The data that one `Ready` needs on disk. To the caller, the write is atomic. */
export interface LogBatch {
  readonly hardState: HardState | undefined
  /** A completely received snapshot that replaces the log (rule D4). Its content is already stored. */
  readonly snapshot: SnapshotId | undefined
  /** The entries to append. Existing entries at or after the first index are discarded (rule D3). */
  readonly entries: readonly Entry[]
}

/**
 * The durable storage of a node: hard state, entries and snapshots. It must not be shared.
 *
 * After any rejected call the storage is in an unknown state: every later call is rejected with the same error, nothing
 * is retried, and the node must end (rule D8). `createLogStorageContract` in the tests says what each implementation
 * must survive.
 */
export interface LogStorage {
  /** Reads the durable state synchronously. That state changes exactly when a call resolves. */
  readonly reader: LogReader
  /** The newest snapshot; undefined when there has never been one. */
  readonly snapshot: SnapshotId | undefined
  /** Writes a batch and resolves when it is durable. Overlapping calls are written in order and may share one sync. */
  write(batch: LogBatch): Promise<void>
  /**
   * Records a commit index without a sync, so a crash may lose it. The next batch includes it again. A failure is
   * reported by the next call.
   */
  noteCommit(commit: LogIndex): void
  /** Saves a snapshot of this node's own state machine. Resolves when durable; the log stays until `compact`. */
  saveSnapshot(id: SnapshotId, content: Iterable<Uint8Array>): Promise<void>
  /** Stores the content of a snapshot from another node, one at a time. It takes effect when a batch refers to it. */
  receiveSnapshot(id: SnapshotId): Promise<SnapshotSink>
  /** Opens a snapshot, or returns undefined if it has been superseded. An open snapshot stays readable. */
  openSnapshot(id: EntryId): Promise<SnapshotSource | undefined>
  /** Discards entries up to and including `through`, which the newest snapshot must cover. */
  compact(through: LogIndex): Promise<void>
  /** Closes the storage. Completed writes are kept. No call may follow. */
  close(): Promise<void>
}

/** Receives a snapshot's bytes in order. */
export interface SnapshotSink {
  write(bytes: Uint8Array): Promise<void>
  /** Resolves when everything written is durable. */
  finish(): Promise<void>
  /** Discards the written data. It may be called after `finish`, for an unwanted snapshot. */
  abort(): Promise<void>
}

/** Reads a snapshot's bytes in order. */
export interface SnapshotSource {
  readonly id: SnapshotId
  readonly totalBytes: number
  /** @throws {RaftNodeError} `RAFT_LOG_CORRUPT` if a chunk is corrupt */
  chunks(): AsyncIterable<Uint8Array>
  close(): Promise<void>
}
