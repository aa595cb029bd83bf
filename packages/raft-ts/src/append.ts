import { maybeCommit } from './commit.ts'
import type { Machine } from './machine.ts'
import type { MsgApp, MsgAppResp, MsgHeartbeat, MsgHeartbeatResp, MsgUnreachable } from './message.ts'
import type { Progress } from './progress.ts'
import { answerConfirmedReads, startEarlyReads } from './reads.ts'
import { broadcastAppend, sendAppend } from './replication.ts'
import { sendTimeoutNow } from './transfer.ts'
import type { LogIndex, NodeId } from './types.ts'

/** Handles an append message on a follower (rules L2–L4). */
export function onAppend(machine: Machine, message: MsgApp): void {
  const { log, rules } = machine
  if (message.index < log.committed) {
    // The append starts below the commit index, so acknowledge that index: committed entries match those of every
    // future leader.
    accept(machine, message.from, log.committed)
    return
  }
  const previous = { index: message.index, term: message.logTerm }
  const conflict = log.matches(previous) ? rules.firstConflict(log, message.entries) : 0
  const lastNew = log.maybeAppend(previous, message.entries, { commit: message.commit, conflict })
  if (lastNew !== undefined) {
    accept(machine, message.from, lastNew)
    return
  }
  const hint = log.findConflictByTerm(Math.min(message.index, log.lastIndex()), message.logTerm)
  machine.trace({ kind: 'appendRefused', index: message.index, hint: hint.index })
  machine.send({
    type: 'MsgAppResp',
    to: message.from,
    index: message.index,
    reject: true,
    rejectHint: hint.index,
    logTerm: hint.term,
  })
}

/** Handles a heartbeat on a follower. */
export function onHeartbeat(machine: Machine, message: MsgHeartbeat): void {
  machine.log.commitTo(message.commit)
  machine.send({ type: 'MsgHeartbeatResp', to: message.from, readRound: message.readRound })
}

/** Updates a member's progress from its append response (rules P2, P3, M1). */
export function onAppendResponse(machine: Machine, message: MsgAppResp, progress: Progress): void {
  progress.isRecentlyActive = true
  if (message.reject) {
    onReject(machine, message, progress)
    return
  }
  // While the leader is still searching for the point where the logs match (the probe state), even a stale
  // acknowledgement is useful, because it shows that the follower responds.
  const isNews = progress.maybeUpdate(message.index)
  if (!isNews && !(progress.match === message.index && progress.state === 'probe')) return
  if (progress.state === 'probe') progress.becomeReplicate()
  else if (progress.state === 'replicate') progress.inflights.freeUpTo(message.index)
  else if (progress.match + 1 >= machine.log.firstIndex()) {
    // The follower no longer needs the pending snapshot, because it has installed it or caught up in another way.
    // Resume sending entries from its acknowledged index.
    progress.becomeProbe()
    progress.becomeReplicate()
  }
  if (maybeCommit(machine)) {
    startEarlyReads(machine)
    broadcastAppend(machine)
  } else if (message.from !== machine.id && progress.canBumpCommit(machine.log.committed)) {
    sendAppend(machine, message.from, true)
  }
  // The response may have freed room for several messages in the in-flight window.
  if (message.from !== machine.id) while (sendAppend(machine, message.from, false));
  if (message.from === machine.transferee && progress.match === machine.log.lastIndex()) {
    sendTimeoutNow(machine, message.from)
  }
}

/** Handles a heartbeat response on the leader. */
export function onHeartbeatResponse(machine: Machine, message: MsgHeartbeatResp, progress: Progress): void {
  progress.isRecentlyActive = true
  progress.resumeFlow()
  if (progress.match < machine.log.lastIndex() || progress.state === 'probe') sendAppend(machine, message.from, true)
  if (message.readRound === 0) return
  machine.reads.answered(message.from, message.readRound)
  answerConfirmedReads(machine)
}

/** Handles a report that a message to a follower was lost, by probing its log position again. */
export function onUnreachable(_machine: Machine, _message: MsgUnreachable, progress: Progress): void {
  if (progress.state === 'replicate') progress.becomeProbe()
}

function onReject(machine: Machine, message: MsgAppResp, progress: Progress): void {
  let hint = message.rejectHint
  // The rejection includes the term of the follower's entry at the hinted index. Skip the leader's entries with a
  // higher term, because they cannot match the follower's log either.
  if (message.logTerm > 0) hint = machine.log.findConflictByTerm(message.rejectHint, message.logTerm).index
  if (!progress.maybeDecrease(message.index, hint)) return
  if (progress.state === 'replicate') progress.becomeProbe()
  sendAppend(machine, message.from, true)
}

function accept(machine: Machine, to: NodeId, index: LogIndex): void {
  machine.send({ type: 'MsgAppResp', to, index, reject: false, rejectHint: 0, logTerm: 0 })
}
