import { MIB, type Prng, WaiterError } from '@waiter/base'
import type { Rules } from './rules.ts'
import type { TraceEvent } from './trace.ts'
import type { LogIndex, NodeId } from './types.ts'

/** The options of a Raft node. All except `id` and `random` have a default. */
export interface RaftOptions {
  readonly id: NodeId
  /** Source of election jitter; seeded in tests. */
  readonly random: Prng
  /**
   * The minimum election timeout in ticks. Each node randomizes it up to twice this value. It must exceed
   * `heartbeatTicks`.
   */
  readonly electionTicks?: number
  /**
   * Doubles the election timeout after each term that was shorter than `longTermTicks`, up to `electionTicksMax` (rule
   * E12). By default the timeout is fixed.
   */
  readonly electionBackoff?: {
    readonly electionTicksMax: number
    readonly longTermTicks: number
    /** Returns how many ticks longer a leader may be silent at present, because replacing it would cost much (rule E13). */
    readonly extraTicks?: () => number
  }
  /**
   * For how many ticks a leader, or a leader's majority, may be silent at least (rule E16). Unlike a larger
   * `electionTicks`, it slows no election down once it has begun. By default only the election timeout applies.
   */
  readonly silenceTicks?: number
  /** Ticks between heartbeats. */
  readonly heartbeatTicks?: number
  /** Runs a pre-vote before each election, so that a rejoining node does not disrupt the leader (rule E4). */
  readonly preVote?: boolean
  /** A leader that does not reach a quorum steps down; nodes that have a leader refuse votes (rules E5, E6). */
  readonly checkQuorum?: boolean
  /** The maximum size of the entries in one append message. */
  readonly maxMessageBytes?: number
  /**
   * The maximum size of the committed entries in one Ready. It keeps the event loop responsive during a long replay.
   */
  readonly maxApplyBytes?: number
  /** The maximum uncommitted payload bytes on the leader. Further proposals are dropped (rule F2). */
  readonly maxUncommittedBytes?: number
  /** The maximum number of append messages in flight to one follower. */
  readonly maxInflightMessages?: number
  /** The maximum payload bytes in flight to one follower. */
  readonly maxInflightBytes?: number
  /** The maximum number of reads that wait for the leadership to be confirmed. Further ones are dropped. */
  readonly maxPendingReads?: number
  /**
   * Lets a follower forward proposals to the leader. Off by default, so the proposer knows that its proposal was
   * dropped.
   */
  readonly forwardProposals?: boolean
  /** Makes the leader step down when it applies its own removal or demotion (rule C8). */
  readonly stepDownOnRemoval?: boolean
  /** Rejects a membership change while another is pending (rule C5). It is disabled only for conformance scripts. */
  readonly validateConfChanges?: boolean
  /**
   * The driver writes and applies asynchronously: a Ready carries `MsgStorageAppend` and `MsgStorageApply` messages
   * whose responses are stepped when done, and there is no `advance()`.
   */
  readonly asyncStorageWrites?: boolean
  /**
   * How reads are made linearizable. `safe` confirms each round of reads with a quorum. `leaseBased` assumes bounded
   * clock drift, and responds immediately unless check-quorum has failed. It is meant only for conformance scripts.
   */
  readonly readOnly?: 'safe' | 'leaseBased'
  /**
   * Lets several linearizable reads share one round of confirming heartbeats, if they arrive before those heartbeats
   * are sent (rule R2).
   */
  readonly sharesReadRounds?: boolean
  /** Makes vote responses carry the voter's commit index (rule E9). */
  readonly votesTellCommit?: boolean
  /** Without `preVote`, keeps a candidate that cannot win from holding up the group (rules E7, E14, E15). */
  readonly resistsHopelessCandidates?: boolean
  /** A snapshot is sent only to nodes in its configuration, and only once that configuration is certain (rules S6, S7). */
  readonly snapshotsToMembersOnly?: boolean
  /** Applies a membership change only once its commit index is durable (rule D6). */
  readonly syncsMembershipCommits?: boolean
  /** The index that the state machine has already applied, according to its own durable storage. */
  readonly applied?: LogIndex
  /** Gets internal events, for logs, metrics and invariant checkers. Must not throw and must not call the node. */
  readonly trace?: (event: TraceEvent) => void
  /** Replaces individual safety rules, to prove that tests detect the resulting bugs. Never set this outside tests. */
  readonly rules?: Rules
}

/** Options with every default filled in. */
export type Settings = Required<Omit<RaftOptions, 'rules' | 'trace' | 'applied' | 'electionBackoff' | 'silenceTicks'>> &
  Pick<RaftOptions, 'electionBackoff' | 'silenceTicks'>

/** The defaults, in ticks. With the driver's ticks of 40 ms: heartbeat 40 ms, election 400–800 ms. */
export const DEFAULTS: Omit<Settings, 'id' | 'random'> = {
  electionTicks: 10,
  heartbeatTicks: 1,
  preVote: true,
  checkQuorum: true,
  maxMessageBytes: MIB,
  maxApplyBytes: MIB,
  maxUncommittedBytes: 64 * MIB,
  maxInflightMessages: 256,
  maxInflightBytes: Number.POSITIVE_INFINITY,
  maxPendingReads: 4096,
  forwardProposals: false,
  stepDownOnRemoval: true,
  validateConfChanges: true,
  asyncStorageWrites: false,
  readOnly: 'safe',
  sharesReadRounds: true,
  votesTellCommit: true,
  resistsHopelessCandidates: true,
  snapshotsToMembersOnly: true,
  syncsMembershipCommits: true,
}

/** The options that make this library behave like etcd's raft, for its conformance scripts. See conformance.md. */
export const ETCD_OPTIONS: Partial<RaftOptions> = {
  preVote: false,
  checkQuorum: false,
  maxMessageBytes: Number.MAX_SAFE_INTEGER,
  maxApplyBytes: Number.MAX_SAFE_INTEGER,
  maxUncommittedBytes: Number.MAX_SAFE_INTEGER,
  maxPendingReads: Number.MAX_SAFE_INTEGER,
  forwardProposals: true,
  stepDownOnRemoval: false,
  sharesReadRounds: false,
  votesTellCommit: false,
  resistsHopelessCandidates: false,
  snapshotsToMembersOnly: false,
  syncsMembershipCommits: false,
}

/**
 * Fills in the defaults.
 *
 * @throws {WaiterError} `RAFT_BAD_OPTIONS` with the name of the invalid option
 */
export function resolveSettings(options: RaftOptions): Settings {
  const { rules: _rules, trace: _trace, applied: _applied, ...given } = options
  const settings: Settings = { ...DEFAULTS, ...given }
  const complain = (message: string): never => {
    throw new WaiterError(`raft node ${options.id}: ${message}`, { code: 'RAFT_BAD_OPTIONS' })
  }
  if (!Number.isSafeInteger(settings.id) || settings.id < 1) complain('id must be a positive safe integer')
  if (!(settings.heartbeatTicks >= 1)) complain('heartbeatTicks must be at least 1')
  if (!(settings.electionTicks > settings.heartbeatTicks)) complain('electionTicks must be larger than heartbeatTicks')
  if (settings.readOnly === 'leaseBased' && !settings.checkQuorum) {
    complain('readOnly leaseBased needs checkQuorum: without it a leader that is cut off would answer for ever')
  }
  checkLongerTimeouts(settings, complain)
  for (const name of ['maxMessageBytes', 'maxUncommittedBytes', 'maxInflightBytes', 'maxPendingReads'] as const) {
    if (!(settings[name] >= 0)) complain(`${name} must not be negative`)
  }
  for (const name of ['maxInflightMessages', 'maxApplyBytes'] as const) {
    if (!(settings[name] >= 1)) complain(`${name} must be at least 1`)
  }
  return settings
}

function checkLongerTimeouts(settings: Settings, complain: (message: string) => never): void {
  if (settings.silenceTicks !== undefined) {
    if (!Number.isSafeInteger(settings.silenceTicks) || settings.silenceTicks < 0)
      complain('silenceTicks must be a whole number')
    if (settings.readOnly === 'leaseBased') complain('readOnly leaseBased cannot be combined with silenceTicks')
  }
  if (settings.electionBackoff !== undefined) {
    const { electionTicksMax, longTermTicks } = settings.electionBackoff
    if (!(electionTicksMax >= settings.electionTicks)) complain('electionTicksMax must be at least electionTicks')
    if (!Number.isSafeInteger(longTermTicks) || longTermTicks < 1) complain('longTermTicks must be a positive integer')
    if (settings.readOnly === 'leaseBased') complain('readOnly leaseBased needs the same timeout on all nodes')
  }
}
