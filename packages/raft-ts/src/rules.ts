import type { Term } from '@waiter/base'
import { computeElectorates } from './electorates.ts'
import type { RaftLog } from './log.ts'
import { jointCommitted, jointVote, type VoteResult } from './quorum.ts'
import type { ConfChange, ConfState, Entry, EntryId, LogIndex, NodeId, ProposedEntry } from './types.ts'
import { NO_DATA } from './types.ts'

/**
 * The safety rules of Raft, each as a small pure function. They are separate from the handlers so that each can be read
 * and tested alone, and so that the simulator can replace it with a planted bug.
 */
export interface Rules {
  /** M1: a leader counts acknowledgements only for entries of its own term; older ones are committed with them. */
  mayCommit(log: RaftLog, index: LogIndex, term: Term): boolean
  /** M2: the entries that a new leader appends first. */
  entriesAtTermStart(): readonly ProposedEntry[]
  /** Q3: the highest index that a quorum of the configuration has acknowledged. */
  committedIndex(conf: ConfState, acked: (id: NodeId) => LogIndex | undefined): LogIndex
  /** Q4: the result of an election or of a round of heartbeats. */
  voteResult(conf: ConfState, votes: ReadonlyMap<NodeId, boolean>): VoteResult
  /** E11: the configurations in which a candidate must win. */
  electorates(conf: ConfState, changesInLog: readonly ConfChange[]): readonly ConfState[]
  /** R1: a read is confirmed by a quorum that answered in its round or later. */
  isReadConfirmed(result: VoteResult): boolean
  /** R2: read rounds only increase, so that a late heartbeat response never confirms a newer read. */
  nextReadRound(previous: number): number
  /** E4: whether a node adopts the term of a pre-vote. It must not. */
  adoptsPreVoteTerm(type: 'MsgPreVote' | 'MsgPreVoteResp'): boolean
  /** E6: a node that had contact with a leader within the election time-out refuses to vote. */
  refusesVotesInLease(): boolean
  /**
   * E10: whether a node that learns that the leader's process has exited runs a pre-vote before it starts an election.
   */
  asksBeforeHastenedElection(): boolean
  /** L3: the first index at which the log conflicts with the leader's entries, or 0. */
  firstConflict(log: RaftLog, entries: readonly Entry[]): LogIndex
  /** D5: a storage acknowledgement counts only if its entry has not been replaced in the meantime. */
  isStableAckCurrent(log: RaftLog, id: EntryId): boolean
  /** C5: returns why a membership change must wait, or undefined if it may be proposed. */
  confChangeRefusal(state: ConfChangeState): string | undefined
  /** D1: a leader counts its own entries only when its own disk has them. */
  countsOwnEntriesAtOnce(): boolean
}

/** The state that decides whether a membership change may be proposed. */
export interface ConfChangeState {
  readonly pendingIndex: LogIndex
  readonly applied: LogIndex
  readonly isJoint: boolean
  readonly wantsLeave: boolean
}

/** The correct rules, which production uses. */
export const RULES: Rules = {
  mayCommit: (log, index, term) => log.term(index) === term,
  entriesAtTermStart: () => [{ kind: 'normal', data: NO_DATA }],
  committedIndex: jointCommitted,
  voteResult: jointVote,
  electorates: computeElectorates,
  isReadConfirmed: result => result === 'won',
  nextReadRound: previous => previous + 1,
  adoptsPreVoteTerm: () => false,
  refusesVotesInLease: () => true,
  asksBeforeHastenedElection: () => true,
  firstConflict: (log, entries) => log.findConflict(entries),
  isStableAckCurrent: (log, id) => id.index >= log.unstable.offset && log.unstable.term(id.index) === id.term,
  confChangeRefusal: state => {
    if (state.pendingIndex > state.applied) {
      return `a change at index ${state.pendingIndex} may not be applied yet (applied up to ${state.applied})`
    }
    if (state.isJoint && !state.wantsLeave) return 'the joint configuration must be left first'
    if (!state.isJoint && state.wantsLeave) return 'there is no joint configuration to leave'
    return undefined
  },
  countsOwnEntriesAtOnce: () => false,
}
