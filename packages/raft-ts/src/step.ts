import { assertNever } from '@waiter/base'
import { onAppend, onAppendResponse, onHeartbeat, onHeartbeatResponse, onUnreachable } from './append.ts'
import { isJoint } from './config-change.ts'
import {
  adoptTerm,
  learnCommit,
  onCheckQuorum,
  onGone,
  onOutdatedVoteRequest,
  onVoteRequest,
  onVoteResponse,
  startElection,
  tellCommit,
  tickElection,
} from './election.ts'
import type { Machine } from './machine.ts'
import type { Message, MsgStorageAppendResp, MsgStorageApplyResp } from './message.ts'
import type { Progress } from './progress.ts'
import {
  candidateOnPropose,
  followerOnPropose,
  leaderOnPropose,
  type ProposeOutcome,
  reduceUncommitted,
} from './proposal.ts'
import { followerOnReadIndex, leaderOnReadIndex, onReadIndexResp, type ReadOutcome } from './reads.ts'
import { broadcastHeartbeat } from './replication.ts'
import { onSnapshot, onSnapshotStatus } from './snapshot.ts'
import { followerOnTransfer, leaderOnTransfer } from './transfer.ts'
import { NO_DATA, NONE } from './types.ts'

/** The immediate result of a step. Undefined for messages that are not requests. */
export type StepAnswer = ProposeOutcome | ReadOutcome | undefined

/** Processes one message: first its term, then its content. */
export function step(machine: Machine, message: Message): StepAnswer {
  if (message.type === 'MsgVoteResp' || message.type === 'MsgPreVoteResp') learnCommit(machine, message)
  if (message.term !== 0 && !isTermSettled(machine, message)) return undefined
  switch (message.type) {
    case 'MsgHup':
      startElection(machine, machine.settings.preVote ? 'preElection' : 'election')
      return undefined
    case 'MsgVote':
    case 'MsgPreVote':
      onVoteRequest(machine, message)
      return undefined
    case 'MsgStorageAppendResp':
      onStorageAppended(machine, message)
      return undefined
    case 'MsgStorageApplyResp':
      onStorageApplied(machine, message)
      return undefined
    default:
      if (machine.role === 'leader') return stepLeader(machine, message)
      if (machine.role === 'follower') return stepFollower(machine, message)
      return stepCandidate(machine, message)
  }
}

/** Advances the node's logical clock by one tick. */
export function tick(machine: Machine): void {
  if (machine.leader !== NONE && machine.timeout.tickWithLeader()) machine.resetElectionTimeout()
  if (machine.role === 'leader') tickLeader(machine)
  else tickElection(machine, () => step(machine, { type: 'MsgHup', from: machine.id, to: machine.id, term: 0 }))
}

function tickLeader(machine: Machine): void {
  machine.heartbeatElapsed++
  machine.electionElapsed++
  if (machine.electionElapsed >= machine.timeout.silenceTicks) {
    machine.electionElapsed = 0
    if (machine.settings.checkQuorum) onCheckQuorum(machine)
    // Abort a leadership transfer that has timed out (rule T3). Then propose to leave joint consensus if that is due,
    // because proposals were blocked during the transfer.
    if (machine.role === 'leader') {
      machine.abortTransfer()
      maybeLeaveJoint(machine)
    }
  }
  if (machine.role !== 'leader' || machine.heartbeatElapsed < machine.settings.heartbeatTicks) return
  machine.heartbeatElapsed = 0
  broadcastHeartbeat(machine)
}

// Adopts a newer term, or handles a message from an older term. Returns true if the message needs further processing.
function isTermSettled(machine: Machine, message: Message): boolean {
  if (message.term > machine.term) return isNewerTermSettled(machine, message)
  if (message.term < machine.term) {
    onOlderTerm(machine, message)
    return false
  }
  return true
}

function isNewerTermSettled(machine: Machine, message: Message): boolean {
  const { type, term, from } = message
  if (type === 'MsgVote' || type === 'MsgPreVote') {
    if (!message.isTransfer && machine.isInLease && machine.rules.refusesVotesInLease()) {
      machine.trace({ kind: 'voteRefused', candidate: from, term, reason: 'hearsLeader' })
      if (type === 'MsgPreVote') machine.unansweredPreVote = message
      return false
    }
    if (message.isTransfer) machine.timeout.excuseTerm()
  }
  // A pre-vote request and a granted pre-vote carry a term that no node has entered yet (rule E4).
  const isQuestion = type === 'MsgPreVote' || (type === 'MsgPreVoteResp' && !message.reject)
  if (isQuestion && !machine.rules.adoptsPreVoteTerm(type)) return true
  const isFromLeader = type === 'MsgApp' || type === 'MsgHeartbeat' || type === 'MsgSnap'
  if (isFromLeader) machine.becomeFollower(term, from)
  else adoptTerm(machine, message)
  return true
}

function onOlderTerm(machine: Machine, message: Message): void {
  const { checkQuorum, preVote, resistsHopelessCandidates } = machine.settings
  const answersLeaders = checkQuorum || preVote || resistsHopelessCandidates
  if (answersLeaders && (message.type === 'MsgHeartbeat' || message.type === 'MsgApp')) {
    // The sender leads in an older term, and the other nodes may still follow it. Reply so that it learns this node's
    // higher term and steps down. Otherwise this node could neither follow that leader nor win an election (rule E7).
    machine.send({ type: 'MsgAppResp', to: message.from, index: 0, reject: false, rejectHint: 0, logTerm: 0 })
  } else if (message.type === 'MsgVote') {
    onOutdatedVoteRequest(machine, message)
  } else if (message.type === 'MsgPreVote') {
    machine.send({ type: 'MsgPreVoteResp', to: message.from, reject: true, ...tellCommit(machine) })
  } else if (message.type === 'MsgStorageAppendResp') {
    // This storage response is from an earlier term. Its entries may have been overwritten since, so only its snapshot
    // and commit index are used.
    onStateStored(machine, message)
  }
}

// Dispatches a message on the leader. The logic is in the handlers.
function stepLeader(machine: Machine, message: Message): StepAnswer {
  switch (message.type) {
    case 'MsgBeat':
      broadcastHeartbeat(machine)
      return undefined
    case 'MsgCheckQuorum':
      onCheckQuorum(machine)
      return undefined
    case 'MsgProp':
      return leaderOnPropose(machine, message)
    case 'MsgReadIndex':
      return leaderOnReadIndex(machine, message)
    default: {
      const progress = machine.tracker.progressById.get(message.from)
      if (progress !== undefined) stepProgress(machine, message, progress)
      return undefined
    }
  }
}

function stepProgress(machine: Machine, message: Message, progress: Progress): void {
  if (message.type === 'MsgAppResp') onAppendResponse(machine, message, progress)
  else if (message.type === 'MsgHeartbeatResp') onHeartbeatResponse(machine, message, progress)
  else if (message.type === 'MsgSnapStatus') onSnapshotStatus(machine, message, progress)
  else if (message.type === 'MsgUnreachable') onUnreachable(machine, message, progress)
  else if (message.type === 'MsgTransferLeader') leaderOnTransfer(machine, message, progress)
}

function stepCandidate(machine: Machine, message: Message): StepAnswer {
  switch (message.type) {
    case 'MsgProp':
      return candidateOnPropose(machine)
    case 'MsgReadIndex':
      return 'dropped'
    case 'MsgApp':
    case 'MsgHeartbeat':
    case 'MsgSnap':
      machine.becomeFollower(message.term, message.from)
      stepFromLeader(machine, message)
      return undefined
    case 'MsgVoteResp':
    case 'MsgPreVoteResp':
      onVoteResponse(machine, message)
      return undefined
    default:
      return undefined
  }
}

function stepFollower(machine: Machine, message: Message): StepAnswer {
  switch (message.type) {
    case 'MsgProp':
      return followerOnPropose(machine, message)
    case 'MsgReadIndex':
      return followerOnReadIndex(machine, message)
    case 'MsgApp':
    case 'MsgHeartbeat':
    case 'MsgSnap':
      machine.electionElapsed = 0
      machine.hastenedTicks = 0
      machine.unansweredPreVote = undefined
      machine.leader = message.from
      stepFromLeader(machine, message)
      return undefined
    case 'MsgTransferLeader':
      followerOnTransfer(machine, message)
      return undefined
    case 'MsgForgetLeader':
      // Ignore the request to forget the leader if reads are lease-based, because the leader must not be replaced
      // before its lease ends.
      if (machine.settings.readOnly === 'safe') machine.leader = NONE
      return undefined
    case 'MsgGone':
      onGone(machine, message)
      return undefined
    case 'MsgTimeoutNow':
      // Skip the pre-vote, because the leader itself requested this election.
      startElection(machine, 'transfer')
      return undefined
    case 'MsgReadIndexResp':
      onReadIndexResp(machine, message)
      return undefined
    default:
      return undefined
  }
}

function stepFromLeader(
  machine: Machine,
  message: Extract<Message, { type: 'MsgApp' | 'MsgHeartbeat' | 'MsgSnap' }>,
): void {
  if (message.type === 'MsgApp') onAppend(machine, message)
  else if (message.type === 'MsgHeartbeat') onHeartbeat(machine, message)
  else if (message.type === 'MsgSnap') onSnapshot(machine, message)
  else assertNever(message)
}

// Handles the results of a write that stay valid after a change of term.
function onStateStored({ log }: Machine, { snapshot, commit }: MsgStorageAppendResp): void {
  if (commit !== undefined) log.commitIsDurable(commit)
  if (snapshot === 0) return
  log.unstable.stableSnapshotTo(snapshot)
  if (snapshot > log.applied) log.appliedTo(snapshot, 0)
}

function onStorageAppended(machine: Machine, message: MsgStorageAppendResp): void {
  const { log, rules } = machine
  onStateStored(machine, message)
  if (message.upTo.index !== 0) log.unstable.stableTo(message.upTo, rules.isStableAckCurrent(log, message.upTo))
}

function onStorageApplied(machine: Machine, message: MsgStorageApplyResp): void {
  const { log } = machine
  log.appliedTo(Math.max(message.index, log.applied), message.batchBytes)
  if (message.index >= (machine.outrunConf?.through ?? 0)) machine.outrunConf = undefined
  reduceUncommitted(machine, message.payloadBytes)
  maybeLeaveJoint(machine)
}

// Proposes the empty change that leaves an applied joint configuration with `autoLeave` (rule C4).
function maybeLeaveJoint(machine: Machine): void {
  const { conf } = machine.tracker
  if (!conf.autoLeave || !isJoint(conf) || machine.role !== 'leader') return
  if (machine.log.applied < machine.pendingConfIndex) return
  const change = { changes: [], transition: 'auto', context: NO_DATA } as const
  const entries = [{ kind: 'confChange', change }] as const
  step(machine, { type: 'MsgProp', from: machine.id, to: machine.id, term: 0, entries })
}
