import { isMember } from './config-change.ts'
import type { Machine } from './machine.ts'
import { switchToConf } from './membership.ts'
import type { MsgSnap, MsgSnapStatus } from './message.ts'
import type { Progress } from './progress.ts'
import { NONE, type Snapshot } from './types.ts'

/** Handles a snapshot on a follower (rules S1–S4). */
export function onSnapshot(machine: Machine, message: MsgSnap): void {
  const { snapshot } = message
  const isRestored = restore(machine, snapshot)
  if (!isRestored) machine.trace({ kind: 'snapshotIgnored', index: snapshot.index, commit: machine.log.committed })
  const index = isRestored ? machine.log.lastIndex() : machine.log.committed
  machine.send({ type: 'MsgAppResp', to: message.from, index, reject: false, rejectHint: 0, logTerm: 0 })
}

/** Handles the result of a snapshot transfer. In either case the follower is probed after its next response. */
export function onSnapshotStatus(_machine: Machine, message: MsgSnapStatus, progress: Progress): void {
  if (progress.state !== 'snapshot') return
  if (message.reject) progress.pendingSnapshot = 0
  progress.becomeProbe()
  progress.pauseFlow()
}

function restore(machine: Machine, snapshot: Snapshot): boolean {
  const { log } = machine
  if (snapshot.index <= log.committed) return false
  if (machine.role !== 'follower') {
    // A non-follower should never get here, because a snapshot message of the current term first makes the node a
    // follower. Step down as a precaution.
    machine.becomeFollower(machine.term + 1, NONE)
    return false
  }
  // Ignore a snapshot whose configuration does not include this node, because installing it would remove the node.
  if (!isMember(snapshot.conf, machine.id)) return false
  if (log.matches(snapshot)) {
    // The log already has all these entries, so only the commit index advances.
    log.commitTo(snapshot.index)
    return false
  }
  if (log.applying > log.applied) machine.outrunConf ??= { conf: machine.tracker.conf, through: log.applying }
  log.restore(snapshot)
  switchToConf(machine, snapshot.conf)
  machine.trace({ kind: 'snapshotRestored', index: snapshot.index, term: snapshot.term })
  return true
}
