/**
 * # raft-ts/node
 *
 * Runs the raft-ts core on Node. It provides the `Ready` loop, a write-ahead log, a TCP transport, streamed snapshots
 * and a promise-based API.
 *
 * ```
 *   propose, read ─▶ queue ─┐                      ┌─▶ Transport ─▶ peers
 *   peers ─▶ Transport ─────┼─▶ RawNode ─▶ Ready ──┼─▶ LogStorage (one sync for everything that came meanwhile)
 *   Ticker ─────────────────┘                      └─▶ StateMachine ─▶ results
 * ```
 *
 * ## Guarantees
 * - A proposal resolves when it is durable on a quorum and applied here. If it fails, the error says whether it may
 *   still be committed (`RaftNodeError.outcome`).
 * - Votes and acknowledgements are sent only after their state is synced. A failed sync stops the node, and is never
 *   retried on the same file (rule D8).
 * - A torn last write is truncated at the next start, with a warning. Corruption of durable data stops the node with an
 *   error that names the file and offset and says how to fix it.
 * - Every queue is bounded. Every promise settles: with its result, at its deadline, on abort, or when the node stops.
 *
 * ## Requirements
 * - A directory that belongs to one node alone, on a disk whose fsync is reliable.
 * - A state machine that is deterministic and synchronous. One that keeps its own files stores its applied index in the
 *   same atomic write as its data (rule D6).
 * - A responsive event loop: a process that is busy for an election time-out loses leadership. Keep raft in a process
 *   (or worker) of its own, apart from heavy work.
 *
 * ## What it does not do
 * No npm dependency. No retries of proposals: use the sessions of the replicated map.
 */
export { type Outcome, RaftNodeError, type RaftNodeErrorCode, type RaftNodeErrorOptions } from './errors.ts'
export type { RaftNodeEvent, RaftNodeMetrics } from './events.ts'
export type { LogBatch, LogStorage, SnapshotId, SnapshotSink, SnapshotSource } from './log-storage.ts'
export type { Committed } from './proposal-queue.ts'
export { RaftNode } from './raft-node.ts'
export { DEFAULT_RAFT_NODE_LIMITS, type RaftNodeLimits, type RaftNodeOptions } from './raft-node-options.ts'
export type { RequestOptions } from './requests.ts'
export { KeyValueStateMachine, type StateMachine } from './state-machine.ts'
export { createIntervalTicker, type Ticker } from './ticker.ts'
export type { TransportSecurity } from './transport/security.ts'
export {
  DEFAULT_TCP_LIMITS,
  type PeerAddress,
  type TcpTransportLimits,
  type TcpTransportOptions,
} from './transport/tcp-options.ts'
export { TcpTransport } from './transport/tcp-transport.ts'
export type { SnapshotChunk, Transport, TransportHandler } from './transport.ts'
export type { AppendFile, FileSystem, LockOutcome, ReadFile } from './wal/file-system.ts'
export { nodeFileSystem } from './wal/node-file-system.ts'
export { openWal, type WalLogStorage, type WalMetrics, type WalOptions } from './wal/wal-log-storage.ts'
export { decodeMessages, encodeMessages, isWireMessage } from './wire/message-codec.ts'
