import type { Brand, Term } from '@waiter/base'

/**
 * Identifies a member of a Raft group permanently. A node that lost its disk must return with a new id. 0 means no
 * node.
 */
export type NodeId = Brand<number, 'NodeId'>
/** A position in the log, as a safe integer. The first entry has index 1, and 0 means "before the first entry". */
export type LogIndex = Brand<number, 'LogIndex'>

/** The target of `MsgStorageAppend` when storage is asynchronous. No member has this id. */
export const APPEND_THREAD: NodeId = Number.MAX_SAFE_INTEGER
/** The target of `MsgStorageApply`. */
export const APPLY_THREAD: NodeId = Number.MAX_SAFE_INTEGER - 1

/** No node: no leader is known, or no vote was cast. */
export const NONE: NodeId = 0

/** Index and term together identify an entry uniquely (rule L1). */
export interface EntryId {
  readonly index: LogIndex
  readonly term: Term
}

/** An entry whose bytes belong to the user's state machine. Empty data is the no-op a new leader writes. */
export interface NormalEntry extends EntryId {
  readonly kind: 'normal'
  readonly data: Uint8Array
}

/** A membership change entry. It takes effect when it is applied (rule C1). */
export interface ConfChangeEntry extends EntryId {
  readonly kind: 'confChange'
  readonly change: ConfChange
}

/** One record of the replicated log. Immutable. */
export type Entry = NormalEntry | ConfChangeEntry

/** A proposed entry, which has no index or term yet. */
export type ProposedEntry =
  { readonly kind: 'normal'; readonly data: Uint8Array } | { readonly kind: 'confChange'; readonly change: ConfChange }

/** The state that must be durable before the node sends a message that depends on it. */
export interface HardState {
  readonly term: Term
  /** The candidate that this node voted for in `term`. 0 if none. */
  readonly vote: NodeId
  /**
   * The commit index. It must be durable before a membership change that it covers is applied. Otherwise it may be
   * persisted lazily, because it only speeds up recovery (rule D6).
   */
  readonly commit: LogIndex
}

/** The volatile state. It is never persisted. */
export interface SoftState {
  readonly leader: NodeId
  readonly role: Role
}

/** The role of a node in its term. */
export type Role = 'follower' | 'preCandidate' | 'candidate' | 'leader'

/**
 * The members of the group. With `votersOutgoing` not empty the configuration is *joint*: every decision needs a
 * majority of both halves. All arrays are sorted and free of duplicates.
 */
export interface ConfState {
  readonly voters: readonly NodeId[]
  readonly votersOutgoing: readonly NodeId[]
  /** The members that receive the log but never count toward a quorum. */
  readonly learners: readonly NodeId[]
  /** Voters of the outgoing half that become learners when the joint configuration is left. */
  readonly learnersNext: readonly NodeId[]
  /** Whether the leader leaves the joint configuration automatically once it is applied. */
  readonly autoLeave: boolean
}

/** One step of a membership change. */
export interface ConfChangeSingle {
  readonly kind: 'addVoter' | 'addLearner' | 'remove' | 'update'
  readonly id: NodeId
}

/**
 * A membership change. A single change with the transition `auto` is applied directly. Several changes, or another
 * transition, use a joint configuration. An empty list of changes leaves the joint configuration.
 */
export interface ConfChange {
  readonly changes: readonly ConfChangeSingle[]
  /** `auto`: joint only when needed, left automatically; `implicit`: joint, left automatically; `explicit`: joint, left by request. */
  readonly transition: 'auto' | 'implicit' | 'explicit'
  /** Application data that Raft does not interpret, such as the address of a new member. */
  readonly context: Uint8Array
  /**
   * The configuration before the change, as the proposing leader knew it. A new member that replays the log from the
   * first entry has no other source for it. It is not sent on the wire, because a `RaftNode` group starts with a
   * snapshot.
   */
  readonly before?: ConfState
  /**
   * Whether the change uses etcd's older format, which has a single change and no joint phase. Only used in
   * descriptions.
   */
  readonly isV1?: boolean
}

/** The state machine as of one index, with the configuration as of that index. */
export interface Snapshot extends EntryId {
  readonly conf: ConfState
  /** The snapshot's content, which Raft does not interpret. A driver that streams snapshots may store only a handle. */
  readonly data: Uint8Array
}

/** A configuration without members. A node has it while it waits for its first snapshot. */
export const EMPTY_CONF: ConfState = {
  voters: [],
  votersOutgoing: [],
  learners: [],
  learnersNext: [],
  autoLeave: false,
}
/** The hard state of a node that has never run. */
export const EMPTY_HARD_STATE: HardState = { term: 0, vote: NONE, commit: 0 }
/** An empty byte array. */
export const NO_DATA: Uint8Array = new Uint8Array(0)
