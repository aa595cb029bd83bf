/**
 * # raft-ts
 *
 * Raft as a deterministic, synchronous machine, and a replicated key-value map on top of it. It uses no sockets, files,
 * clocks or randomness of its own. Its inputs are ticks, messages and completions. Its output is a `Ready`, which lists
 * what to persist, send and apply, and in which order. So the same code runs in production and in the bundled
 * simulator, at thousands of runs per minute.
 *
 * ## The contract with the caller
 * 1. Call `tick()` at regular intervals, `step()` for every message from the network, and the request methods.
 * 2. While `hasReady()`: take `ready()`, process it in the order that `Ready` documents, then call `advance()`. Input
 *    may be fed between the two; at most one Ready is pending.
 * 3. The state and entries of a Ready must be durable before its `messagesAfterAppend` are sent. A disk failure stops
 *    the node, because it can no longer honor its votes and acknowledgements.
 * 4. A `MsgSnap` must be answered by `reportSnapshot`; lost messages may be reported by `reportUnreachable`.
 * 5. Node ids are never reused. A node that lost its disk comes back under a new id.
 *
 * ## What it does not do
 * It has no lease-based reads (they trust clocks), no encryption and no retries. Dropped requests are reported, lost
 * requests are not, and only the proposer knows whether a retry is safe. `KeyValueMachine` has sessions for that.
 *
 * The rules are numbered in SPEC.md; `rules.ts` holds those that decide safety.
 */

export { crc32c, createPrng, type Prng } from '@waiter/base'
export {
  applyConfChange,
  changeSimple,
  enterJoint,
  isJoint,
  isMember,
  leaveJoint,
  restoreConf,
} from './config-change.ts'
export {
  type DataFormatter,
  describeConf,
  describeConfChange,
  describeConfState,
  describeData,
  describeEntries,
  describeEntry,
  describeHardState,
  describeMessage,
  describeProgress,
  describeReady,
  describeSnapshot,
  describeSoftState,
  describeStatus,
} from './describe.ts'
export { ByteReader, ByteWriter, encodeText, MalformedBytes } from './kv/bytes.ts'
export { decodeCommand, encodeCommand, type KeyValueCommand, type SessionId, type WriteCommand } from './kv/command.ts'
export {
  type Applied,
  DEFAULT_KEY_VALUE_LIMITS,
  type KeyValueEntry,
  type KeyValueLimits,
  KeyValueMachine,
  type KeyValueOptions,
  type KeyValueResult,
} from './kv/key-value-machine.ts'
export type { ChangesSince, KeyValueChange } from './kv/recent-changes.ts'
export type { SessionFault } from './kv/session-table.ts'
export type { LogReader } from './log-storage.ts'
export type { ReadState } from './machine.ts'
export { type InitialLog, MemoryStorage } from './memory-storage.ts'
export type {
  Message,
  MsgApp,
  MsgAppResp,
  MsgBeat,
  MsgCheckQuorum,
  MsgForgetLeader,
  MsgGone,
  MsgHeartbeat,
  MsgHeartbeatResp,
  MsgHup,
  MsgProp,
  MsgReadIndex,
  MsgReadIndexResp,
  MsgSnap,
  MsgSnapStatus,
  MsgStorageAppend,
  MsgStorageAppendResp,
  MsgStorageApply,
  MsgStorageApplyResp,
  MsgTimeoutNow,
  MsgTransferLeader,
  MsgUnreachable,
  MsgVote,
  MsgVoteResp,
} from './message.ts'
export { Progress, type ProgressOptions, type ProgressState } from './progress.ts'
export type { DropReason, ProposeOutcome } from './proposal.ts'
export { ALL_INDEXES, jointCommitted, jointVote, majorityCommitted, majorityVote, type VoteResult } from './quorum.ts'
export { RawNode, type StepOutcome } from './raw-node.ts'
export type { ReadOutcome } from './reads.ts'
export type { Ready } from './ready.ts'
export { type ConfChangeState, RULES, type Rules } from './rules.ts'
export { DEFAULTS, ETCD_OPTIONS, type RaftOptions, type Settings } from './settings.ts'
export type { ProgressStatus, Status } from './status.ts'
export type { TraceEvent } from './trace.ts'
export { type InflightLimits, Tracker } from './tracker.ts'
export {
  APPEND_THREAD,
  APPLY_THREAD,
  type ConfChange,
  type ConfChangeEntry,
  type ConfChangeSingle,
  type ConfState,
  EMPTY_CONF,
  EMPTY_HARD_STATE,
  type Entry,
  type EntryId,
  type HardState,
  type LogIndex,
  NO_DATA,
  NONE,
  type NodeId,
  type NormalEntry,
  type ProposedEntry,
  type Role,
  type Snapshot,
  type SoftState,
} from './types.ts'
