import { randomInt, randomUUID } from 'node:crypto'
import { createPrng, MIB } from '@waiter/base'
import { DEFAULTS, type NodeId, type RaftOptions } from '../index.ts'
import type { RaftNodeEvent } from './events.ts'
import type { LogStorage } from './log-storage.ts'
import type { StateMachine } from './state-machine.ts'
import { createIntervalTicker, type Ticker } from './ticker.ts'
import type { Transport } from './transport.ts'

/** The dependencies and settings of a node. */
export interface RaftNodeOptions<R> {
  readonly id: NodeId
  /** An open storage. The node closes it. */
  readonly storage: LogStorage
  /** A transport that has not been started. The node starts and stops it. */
  readonly transport: Transport
  readonly machine: StateMachine<R>
  /**
   * The initial members of a new group, identical on each of them. It is used only if the storage is empty. Without it,
   * an empty node waits until it is added to a group and the leader sends it the state (rule D9).
   */
  readonly bootstrap?: readonly NodeId[]
  /**
   * The initial term of a new group, identical on all initial members. Defaults to 1. Set it higher if the group
   * replaces an earlier one and another system rejects terms below the highest that it has seen (fencing tokens).
   */
  readonly bootstrapTerm?: number
  /** The options of the Raft core. See `RaftOptions`. */
  readonly raft?: Partial<Omit<RaftOptions, 'id' | 'applied' | 'trace' | 'rules'>>
  readonly ticker?: Ticker
  /** Identifies this start of the node, and must never be reused. Default: a random value. */
  readonly incarnation?: string
  readonly limits?: Partial<RaftNodeLimits>
  /** Receives all events, including those during startup, which `subscribe` would miss. */
  readonly onEvent?: (event: RaftNodeEvent) => void
}

/** The limits of a node. */
export interface RaftNodeLimits {
  /** The maximum number of pending requests. Further ones are rejected and may be retried. */
  readonly maxOpenRequests: number
  readonly maxQueuedProposals: number
  readonly maxQueuedBytes: number
  /** Larger proposals are rejected, because each must fit in one network frame and one disk write. */
  readonly maxProposalBytes: number
  /** The maximum data bytes that are appended as one batch. */
  readonly maxBatchBytes: number
  /** The default timeout of a request. */
  readonly requestTimeoutMs: number
  /**
   * A snapshot is taken once this many bytes have been applied since the last one, and at least as many as that
   * snapshot had. This limits the log's size and the restart time.
   */
  readonly snapshotEveryBytes: number
  readonly snapshotEveryEntries: number
  /**
   * The number of entries kept before a snapshot, for slightly lagging followers. Fewer are kept if their size exceeds
   * both `snapshotEveryBytes` and a quarter of the snapshot.
   */
  readonly trailingEntries: number
  /** Larger snapshots are refused. */
  readonly maxSnapshotBytes: number
  /** A snapshot transfer is aborted after this time. */
  readonly snapshotTimeoutMs: number
  /** A snapshot transfer is also aborted if it makes no progress for this long, because the peer may be gone. */
  readonly snapshotStallTimeoutMs: number
  /** How long `stop` waits for a stalled write. */
  readonly stopTimeoutMs: number
}

/** The limits for production. */
export const DEFAULT_RAFT_NODE_LIMITS: RaftNodeLimits = {
  maxOpenRequests: 65_536,
  maxQueuedProposals: 16_384,
  maxQueuedBytes: 64 * MIB,
  maxProposalBytes: 16 * MIB,
  maxBatchBytes: MIB,
  // Ten seconds let a request outlast several elections.
  requestTimeoutMs: 10_000,
  snapshotEveryBytes: 64 * MIB,
  snapshotEveryEntries: 200_000,
  trailingEntries: 10_000,
  maxSnapshotBytes: 4096 * MIB,
  // Ten minutes cover the largest snapshot: transferring 4 GiB at 10 MB/s takes seven minutes.
  snapshotTimeoutMs: 600_000,
  // A snapshot transfer may make no progress for 30 s. Sending one chunk of 256 KiB is quick, but the final fsync of a
  // large snapshot can be slow.
  snapshotStallTimeoutMs: 30_000,
  // A stopping node waits five seconds for a pending write, and then assumes that the disk is stuck.
  stopTimeoutMs: 5000,
}

/** Limits the append messages in flight to one follower, and so the memory that a slow follower costs. */
const MAX_INFLIGHT_BYTES = 16 * MIB

/**
 * Heartbeat 40 ms, election 400–800 ms. A new leader is elected within a second, and a leader survives an event loop
 * pause of a third of a second. Processes with longer pauses need longer ticks.
 */
const TICK_MS = 40

/** Options with every default filled in. */
export interface ResolvedOptions {
  readonly raft: Omit<RaftOptions, 'id'>
  readonly electionTicks: number
  readonly ticker: Ticker
  readonly incarnation: string
  readonly limits: RaftNodeLimits
}

/** Fills in the defaults. */
export function resolveOptions<R>(options: RaftNodeOptions<R>): ResolvedOptions {
  const raft = { random: createPrng(randomInt(2 ** 32)), maxInflightBytes: MAX_INFLIGHT_BYTES, ...options.raft }
  return {
    raft,
    electionTicks: raft.electionTicks ?? DEFAULTS.electionTicks,
    ticker: options.ticker ?? createIntervalTicker(TICK_MS),
    incarnation: options.incarnation ?? randomUUID(),
    limits: { ...DEFAULT_RAFT_NODE_LIMITS, ...options.limits },
  }
}
