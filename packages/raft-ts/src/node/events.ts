import type { ConfState, LogIndex, NodeId, Role, TraceEvent } from '../index.ts'
import type { RaftNodeError } from './errors.ts'

/** The events of a node, in order, for logs, metrics and checkers. */
export type RaftNodeEvent =
  /** An internal event of the Raft core. */
  | { readonly kind: 'core'; readonly event: TraceEvent }
  /** `leader` is the leader that this node knows, or 0. */
  | { readonly kind: 'leaderChanged'; readonly leader: NodeId; readonly role: Role; readonly term: number }
  | { readonly kind: 'confApplied'; readonly index: LogIndex; readonly conf: ConfState }
  /** A write has not completed within an election timeout. This node cannot lead until it does. */
  | { readonly kind: 'storageStalled'; readonly sinceMs: number }
  | { readonly kind: 'storageRecovered'; readonly afterMs: number }
  | { readonly kind: 'snapshotCreated' | 'snapshotReceived' | 'snapshotIgnored'; readonly index: LogIndex }
  | { readonly kind: 'snapshotSent'; readonly to: NodeId; readonly index: LogIndex }
  | {
      readonly kind: 'snapshotFailed'
      readonly peer: NodeId
      readonly index: LogIndex
      readonly error: unknown
    }
  | { readonly kind: 'compacted'; readonly through: LogIndex }
  | { readonly kind: 'failed'; readonly error: RaftNodeError }
  | { readonly kind: 'stopped' }

/** Monotonic counters since the node started. */
export interface RaftNodeMetrics {
  ticks: number
  readsServed: number
  readRounds: number
  writes: number
  entriesWritten: number
  messagesSent: number
  messagesReceived: number
  /** How often a peer's process was reported to have exited. */
  peersGone: number
  storageStalls: number
  snapshotsCreated: number
  snapshotsSent: number
  snapshotsReceived: number
}

/** Creates the metrics with all counters at zero. */
export function createMetrics(): RaftNodeMetrics {
  return {
    ticks: 0,
    readsServed: 0,
    readRounds: 0,
    writes: 0,
    entriesWritten: 0,
    messagesSent: 0,
    messagesReceived: 0,
    peersGone: 0,
    storageStalls: 0,
    snapshotsCreated: 0,
    snapshotsSent: 0,
    snapshotsReceived: 0,
  }
}
