import type { Term } from '@waiter/base'
import type { Entry, EntryId, HardState, LogIndex, NodeId, ProposedEntry, Snapshot } from './types.ts'

interface Envelope {
  readonly from: NodeId
  readonly to: NodeId
  /** The sender's term; 0 for local messages, proposals and read requests. Pre-votes carry the term they would start. */
  readonly term: Term
}

/** A local message that starts an election. */
export interface MsgHup extends Envelope {
  readonly type: 'MsgHup'
}
/** A local message that makes the leader send heartbeats. */
export interface MsgBeat extends Envelope {
  readonly type: 'MsgBeat'
}
/** A local message that makes the leader check whether it still reaches a quorum. */
export interface MsgCheckQuorum extends Envelope {
  readonly type: 'MsgCheckQuorum'
}
/** Proposes entries. It is sent over the network only if proposals are forwarded. */
export interface MsgProp extends Envelope {
  readonly type: 'MsgProp'
  readonly entries: readonly ProposedEntry[]
}
/** AppendEntries, from leader to follower: the entries after `(index, logTerm)`, and the leader's commit index. */
export interface MsgApp extends Envelope {
  readonly type: 'MsgApp'
  readonly index: LogIndex
  readonly logTerm: Term
  readonly entries: readonly Entry[]
  readonly commit: LogIndex
}
/**
 * Follower to leader. If accepted, the logs match up to `index`. If rejected, they differ at `index`, and `rejectHint`
 * is the last index whose term (`logTerm`) could match.
 */
export interface MsgAppResp extends Envelope {
  readonly type: 'MsgAppResp'
  readonly index: LogIndex
  readonly reject: boolean
  readonly rejectHint: LogIndex
  readonly logTerm: Term
}
/**
 * RequestVote or its pre-vote. The candidate's log ends at `(index, logTerm)`. With `isTransfer`, voters respond even
 * if they have a leader.
 */
export interface MsgVote extends Envelope {
  readonly type: 'MsgVote' | 'MsgPreVote'
  readonly index: LogIndex
  readonly logTerm: Term
  readonly isTransfer: boolean
}
/** The response to a vote or pre-vote request. */
export interface MsgVoteResp extends Envelope {
  readonly type: 'MsgVoteResp' | 'MsgPreVoteResp'
  readonly reject: boolean
  /**
   * The last entry that the voter knows to be committed. It lets a candidate update a stale configuration (rule E9).
   */
  readonly knownCommit?: EntryId
}
/** Leader to follower: a snapshot, sent when the entries that the follower needs are compacted. */
export interface MsgSnap extends Envelope {
  readonly type: 'MsgSnap'
  readonly snapshot: Snapshot
}
/** Leader to follower: a heartbeat. A non-zero `readRound` asks the follower to confirm the leadership for reads. */
export interface MsgHeartbeat extends Envelope {
  readonly type: 'MsgHeartbeat'
  readonly commit: LogIndex
  readonly readRound: number
}
/** Follower to leader: acknowledges the heartbeat of this round. */
export interface MsgHeartbeatResp extends Envelope {
  readonly type: 'MsgHeartbeatResp'
  readonly readRound: number
}
/** Local: the transport could not reach `from`. */
export interface MsgUnreachable extends Envelope {
  readonly type: 'MsgUnreachable'
}
/** Local: the process of `from` has certainly exited, and is not merely unresponsive. */
export interface MsgGone extends Envelope {
  readonly type: 'MsgGone'
}
/** A local report that the snapshot for `from` was delivered or, with `reject`, that the transfer failed. */
export interface MsgSnapStatus extends Envelope {
  readonly type: 'MsgSnapStatus'
  readonly reject: boolean
}
/** Asks the leader to transfer leadership to `from`. */
export interface MsgTransferLeader extends Envelope {
  readonly type: 'MsgTransferLeader'
}
/** Tells the target of a leadership transfer to start an election immediately. */
export interface MsgTimeoutNow extends Envelope {
  readonly type: 'MsgTimeoutNow'
}
/** A local message that makes a follower forget its leader, so that it may vote for another node immediately. */
export interface MsgForgetLeader extends Envelope {
  readonly type: 'MsgForgetLeader'
}
/** Asks the leader for the index that makes a read linearizable. */
export interface MsgReadIndex extends Envelope {
  readonly type: 'MsgReadIndex'
  readonly readId: string
}
/** The leader's response to `MsgReadIndex`. The read may be served once `index` is applied. */
export interface MsgReadIndexResp extends Envelope {
  readonly type: 'MsgReadIndexResp'
  readonly readId: string
  readonly index: LogIndex
}
/**
 * Sent to `APPEND_THREAD`, only with asynchronous storage. Make this data durable in order, after all earlier requests.
 * Then deliver `responses` to their recipients, including this node.
 */
export interface MsgStorageAppend extends Envelope {
  readonly type: 'MsgStorageAppend'
  readonly hardState: HardState | undefined
  readonly entries: readonly Entry[]
  readonly snapshot: Snapshot | undefined
  readonly responses: readonly Message[]
}
/** Sent to `APPLY_THREAD`, only with asynchronous storage. Apply `entries`, then deliver `responses` to this node. */
export interface MsgStorageApply extends Envelope {
  readonly type: 'MsgStorageApply'
  readonly entries: readonly Entry[]
  readonly responses: readonly Message[]
}
/**
 * A local report that a write is durable. `upTo` is the last entry written, and `snapshot` is the index of a saved
 * snapshot, or 0.
 */
export interface MsgStorageAppendResp extends Envelope {
  readonly type: 'MsgStorageAppendResp'
  readonly upTo: EntryId
  readonly snapshot: LogIndex
  /** The commit index that was written, if a membership change waits for it (rule D6). */
  readonly commit?: LogIndex
}
/** Local: the state machine has applied up to `index`. */
export interface MsgStorageApplyResp extends Envelope {
  readonly type: 'MsgStorageApplyResp'
  readonly index: LogIndex
  /** The size of the applied batch, as counted when it was handed out. */
  readonly batchBytes: number
  /** The payload bytes to subtract from the leader's `uncommittedBytes`. */
  readonly payloadBytes: number
}

/** Any message that can be passed to `step`. The names follow etcd. */
export type Message =
  | MsgHup
  | MsgBeat
  | MsgCheckQuorum
  | MsgProp
  | MsgApp
  | MsgAppResp
  | MsgVote
  | MsgVoteResp
  | MsgSnap
  | MsgHeartbeat
  | MsgHeartbeatResp
  | MsgUnreachable
  | MsgGone
  | MsgSnapStatus
  | MsgTransferLeader
  | MsgTimeoutNow
  | MsgForgetLeader
  | MsgReadIndex
  | MsgReadIndexResp
  | MsgStorageAppend
  | MsgStorageAppendResp
  | MsgStorageApply
  | MsgStorageApplyResp

type WithoutSender<M> = M extends Message
  ? Omit<M, 'from' | 'term'> & { readonly from?: NodeId; readonly term?: Term }
  : never
/** A message before the sender has added its id and term. */
export type OutgoingMessage = WithoutSender<Message>

const LOCAL: ReadonlySet<Message['type']> = new Set([
  'MsgHup',
  'MsgBeat',
  'MsgCheckQuorum',
  'MsgUnreachable',
  'MsgGone',
  'MsgSnapStatus',
  'MsgForgetLeader',
  'MsgStorageAppend',
  'MsgStorageAppendResp',
  'MsgStorageApply',
  'MsgStorageApplyResp',
])

const RESPONSES: ReadonlySet<Message['type']> = new Set([
  'MsgAppResp',
  'MsgVoteResp',
  'MsgPreVoteResp',
  'MsgHeartbeatResp',
  'MsgUnreachable',
  'MsgReadIndexResp',
])

/** True for messages that never come from the network. */
export function isLocalMessage(type: Message['type']): boolean {
  return LOCAL.has(type)
}

/** True for responses, which are accepted only from members. */
export function isResponseMessage(type: Message['type']): boolean {
  return RESPONSES.has(type)
}

/**
 * True for votes and acknowledgements, which must not be sent before the state that they confirm is durable (rule D2).
 */
export function isPromise(type: Message['type']): boolean {
  return type === 'MsgAppResp' || type === 'MsgVoteResp' || type === 'MsgPreVoteResp'
}
