import type { Machine } from './machine.ts'
import type { Message, MsgGone, MsgVote, MsgVoteResp } from './message.ts'
import { appendEntries } from './proposal.ts'
import { type VoteResult, voterIds } from './quorum.ts'
import { broadcastAppend } from './replication.ts'
import { type ConfChange, type EntryId, NONE } from './types.ts'

/**
 * The kind of campaign: a pre-vote, a normal election, or the election of a leadership transfer, in which nodes vote
 * even though they have a leader.
 */
export type CampaignKind = 'preElection' | 'election' | 'transfer'

/** Starts an election if this node may lead (rules E1–E3). */
export function startElection(machine: Machine, kind: CampaignKind): void {
  if (machine.role === 'leader') return
  if (!machine.isPromotable) {
    machine.trace({ kind: 'campaignRefused', reason: 'notPromotable' })
    return
  }
  if (machine.log.hasConfChange(machine.log.applied, machine.log.committed)) {
    machine.trace({ kind: 'campaignRefused', reason: 'unappliedConfChange' })
    return
  }
  campaign(machine, kind)
}

/** Handles a vote request of the current term, or a pre-vote request of this or a later term (rules V1–V4). */
export function onVoteRequest(machine: Machine, message: MsgVote): void {
  const isPreVote = message.type === 'MsgPreVote'
  const type = isPreVote ? 'MsgPreVoteResp' : 'MsgVoteResp'
  const knownCommit = tellCommit(machine)
  const canVote =
    machine.vote === message.from ||
    (machine.vote === NONE && machine.leader === NONE) ||
    (isPreVote && message.term > machine.term)
  if (canVote && machine.log.isUpToDate({ index: message.index, term: message.logTerm })) {
    // A granted pre-vote carries the term that the candidate asked about, instead of this node's own. The candidate has
    // not entered that term yet.
    machine.send({ type, to: message.from, term: message.term, reject: false, ...knownCommit })
    if (!isPreVote) {
      machine.electionElapsed = 0
      machine.vote = message.from
    }
    return
  }
  machine.trace({ kind: 'voteRefused', candidate: message.from, term: message.term, reason: 'log' })
  machine.send({ type, to: message.from, term: machine.term, reject: true, ...knownCommit })
}

/** Tells a candidate of the newer term, if only its outdated term keeps it from getting this node's vote (rule E15). */
export function onOutdatedVoteRequest(machine: Machine, { from, index, logTerm }: MsgVote): void {
  if (!expectsHopelessCandidates(machine) || machine.hearsLeader) return
  if (!machine.log.isUpToDate({ index, term: logTerm })) return
  machine.send({ type: 'MsgVoteResp', to: from, reject: true, ...tellCommit(machine) })
}

/** Enters the newer term of a message that does not come from a leader (rules E14, E15). */
export function adoptTerm(machine: Machine, { type, term }: Message): void {
  const { role, electionElapsed, randomizedElectionTicks } = machine
  machine.becomeFollower(term, NONE)
  if (!expectsHopelessCandidates(machine)) return
  // After a whole timeout, the voter's term could be ahead again.
  if (type === 'MsgVoteResp') machine.hastenedTicks = 1
  else if (role !== 'leader') {
    machine.electionElapsed = electionElapsed
    machine.randomizedElectionTicks = randomizedElectionTicks
  }
}

/** Without pre-votes, a node that cannot win raises the term with each of its timeouts. */
function expectsHopelessCandidates({ settings }: Machine): boolean {
  return settings.resistsHopelessCandidates && !settings.preVote
}

/** Returns the last committed entry id, to be included in a vote response (rule E9). */
export function tellCommit({ log, settings }: Machine): { readonly knownCommit?: EntryId } {
  return settings.votesTellCommit ? { knownCommit: log.committedId() } : {}
}

/** Handles a vote or pre-vote response on a candidate. */
export function onVoteResponse(machine: Machine, message: MsgVoteResp): void {
  const awaited = machine.role === 'preCandidate' ? 'MsgPreVoteResp' : 'MsgVoteResp'
  if (message.type !== awaited) return
  machine.tracker.recordVote(message.from, !message.reject)
  const result = electionResult(machine)
  if (result === 'lost') machine.becomeFollower(machine.term, NONE)
  if (result !== 'won') return
  if (machine.role === 'preCandidate') campaign(machine, 'election')
  else lead(machine)
}

/**
 * Learns the commit index from a vote response of any term (rule E9), but only if that commits a membership change.
 * Changes take effect when they are applied. Without this rule a candidate could wait for a majority of voters that
 * were already removed, while the nodes that know of the removal have logs too short to win an election.
 */
export function learnCommit(machine: Machine, { knownCommit }: MsgVoteResp): void {
  const { log, role } = machine
  if (!machine.settings.votesTellCommit) return
  if (knownCommit === undefined || role === 'leader' || knownCommit.index <= log.committed) return
  // Continue only if this log contains the entry that the voter reports as committed, and committing it covers a
  // membership change. An entry that is committed on one node is committed for all, so no leader needs to confirm it.
  if (!log.matches(knownCommit) || !log.hasConfChange(log.committed, knownCommit.index)) return
  log.commitTo(knownCommit.index)
  // Step down. This node may campaign again once it has applied the change (rule E3).
  if (role !== 'follower') machine.becomeFollower(machine.term, NONE)
}

/** Makes the leader step down if it has not heard from a quorum since the last check (rule E5). */
export function onCheckQuorum(machine: Machine): void {
  const { tracker } = machine
  if (machine.rules.voteResult(tracker.conf, tracker.activeVoters()) !== 'won') {
    machine.trace({ kind: 'quorumLost', term: machine.term })
    machine.becomeFollower(machine.term, NONE)
  }
  for (const [id, progress] of tracker.progressById) if (id !== machine.id) progress.isRecentlyActive = false
}

/**
 * Handles a report that a member's process has exited. If that was the leader, the election timeout is skipped: the
 * first remaining voter starts a pre-vote immediately, and the others follow in turn until there is a leader (rule
 * E10).
 */
export function onGone(machine: Machine, { from }: MsgGone): void {
  const { settings, tracker, term, id, rules, unansweredPreVote: asked } = machine
  // Without pre-vote or check-quorum, a false report could depose the leader. With lease-based reads, the leader must
  // not be replaced before its lease ends.
  const isSafe = settings.preVote && settings.checkQuorum && settings.readOnly === 'safe'
  if (from !== machine.leader || !isSafe) return
  machine.trace({ kind: 'leaderGone', leader: from, term })
  machine.leader = NONE
  machine.unansweredPreVote = undefined
  if (machine.timeout.noteExit()) machine.resetElectionTimeout()
  // Another node noticed the leader's exit first, and its pre-vote request was ignored here because the leader still
  // seemed alive. Answer that request now.
  if (asked !== undefined && asked.term > term) onVoteRequest(machine, asked)
  const turn = voterIds(tracker.conf)
    .filter(voter => voter !== from)
    .indexOf(id)
  if (turn === 0) startElection(machine, rules.asksBeforeHastenedElection() ? 'preElection' : 'election')
  // The remaining voters campaign one tick apart, so that they do not split the vote. One extra tick is added, because
  // the current tick may be about to end.
  else if (turn > 0) machine.hastenedTicks = turn + 1
}

/** Advances the election timer of a follower or candidate by one tick. */
export function tickElection(machine: Machine, startCampaign: () => void): void {
  machine.electionElapsed++
  const isHastened = machine.hastenedTicks > 0 && --machine.hastenedTicks === 0
  if (!machine.isPromotable) return
  // Only a leader gets the longer wait, so that a split vote is repeated soon (rule E16).
  const graceTicks = machine.leader === NONE ? 0 : machine.timeout.silenceTicks - machine.timeout.ticks
  if (machine.electionElapsed < machine.randomizedElectionTicks + graceTicks && !isHastened) return
  machine.electionElapsed = 0
  startCampaign()
}

function campaign(machine: Machine, kind: CampaignKind): void {
  const isPreVote = kind === 'preElection'
  const isTransfer = kind === 'transfer'
  if (isTransfer) machine.timeout.excuseTerm()
  if (isPreVote) machine.becomePreCandidate()
  else machine.becomeCandidate()
  const term = isPreVote ? machine.term + 1 : machine.term
  machine.trace({ kind: 'campaigned', term, isPreVote, isTransfer })
  const last = machine.log.lastId()
  machine.standIn(machine.rules.electorates(machine.tracker.conf, unappliedChanges(machine)))
  for (const to of machine.electors) {
    if (to === machine.id) {
      // The candidate's own vote counts only once it is durable, like any other vote (rule D2).
      machine.send({ type: isPreVote ? 'MsgPreVoteResp' : 'MsgVoteResp', to, term, reject: false })
    } else {
      const type = isPreVote ? 'MsgPreVote' : 'MsgVote'
      machine.send({ type, to, term, index: last.index, logTerm: last.term, isTransfer })
    }
  }
}

function lead(machine: Machine): void {
  machine.becomeLeader()
  const first = machine.rules.entriesAtTermStart()
  if (first.length > 0) appendEntries(machine, first)
  broadcastAppend(machine)
}

/** Returns the result of the election. The candidate must win in every configuration of `electorates` (rule E11). */
function electionResult({ electorates, rules, tracker }: Machine): VoteResult {
  const results = electorates.map(conf => rules.voteResult(conf, tracker.votes))
  if (results.includes('lost')) return 'lost'
  return results.includes('pending') ? 'pending' : 'won'
}

/** Returns the membership changes after the commit index. A candidate has applied all earlier ones (rule E3). */
function unappliedChanges({ log, settings }: Machine): readonly ConfChange[] {
  const changes: ConfChange[] = []
  for (let from = log.committed + 1; from <= log.lastIndex();) {
    const page = log.slice(from, log.lastIndex() + 1, settings.maxApplyBytes)
    if (page === undefined || page.length === 0) break
    for (const entry of page) if (entry.kind === 'confChange') changes.push(entry.change)
    from += page.length
  }
  return changes
}
