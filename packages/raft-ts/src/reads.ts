import type { Machine } from './machine.ts'
import type { MsgReadIndex, MsgReadIndexResp } from './message.ts'
import type { PendingRead } from './read-queue.ts'
import { broadcastHeartbeat } from './replication.ts'
import { type LogIndex, NONE } from './types.ts'

/**
 * The immediate outcome of a read request. The result of a pending read arrives in a later Ready, unless it is lost.
 */
export type ReadOutcome = 'pending' | 'dropped'

/** Handles a ReadIndex request on the leader (rules R1–R4). */
export function leaderOnReadIndex(machine: Machine, message: MsgReadIndex): ReadOutcome {
  const read: PendingRead = { readId: message.readId, from: message.from === NONE ? machine.id : message.from }
  if (machine.reads.size >= machine.settings.maxPendingReads) return 'dropped'
  if (machine.log.term(machine.log.committed) !== machine.term) {
    machine.reads.addEarly(read)
    return 'pending'
  }
  serve(machine, read)
  return 'pending'
}

/** A follower forwards the request to the leader. Without a leader it drops the request. */
export function followerOnReadIndex(machine: Machine, message: MsgReadIndex): ReadOutcome {
  if (machine.leader === NONE) return 'dropped'
  machine.send({ ...message, to: machine.leader })
  return 'pending'
}

/** Handles the leader's response to a read that this follower forwarded. */
export function onReadIndexResp(machine: Machine, message: MsgReadIndexResp): void {
  machine.readStates.push({ readId: message.readId, index: message.index })
}

/** Starts the reads that waited for the first commit of this term (rule R3). */
export function startEarlyReads(machine: Machine): void {
  if (machine.log.term(machine.log.committed) !== machine.term) return
  for (const read of machine.reads.takeEarly()) serve(machine, read)
}

/** Answers every read whose round a quorum has confirmed. */
export function answerConfirmedReads(machine: Machine): void {
  for (const read of machine.reads.takeConfirmed(machine.id, machine.tracker.conf, machine.rules)) {
    answer(machine, read, read.index)
  }
}

function serve(machine: Machine, read: PendingRead): void {
  const { id, log, settings, tracker } = machine
  if (tracker.isSingleton(id) || settings.readOnly === 'leaseBased') answer(machine, read, log.committed)
  else startRound(machine, read)
}

function startRound(machine: Machine, read: PendingRead): void {
  if (!machine.settings.sharesReadRounds) machine.reads.closeRound()
  if (machine.reads.add(read, machine.log.committed, machine.rules)) broadcastHeartbeat(machine)
  answerConfirmedReads(machine)
}

function answer(machine: Machine, read: PendingRead, index: LogIndex): void {
  if (read.from === machine.id) machine.readStates.push({ readId: read.readId, index })
  else machine.send({ type: 'MsgReadIndexResp', to: read.from, readId: read.readId, index })
}
