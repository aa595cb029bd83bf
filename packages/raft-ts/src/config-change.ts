import { err, ok, type Result } from '@waiter/base'
import type { ConfChange, ConfChangeSingle, ConfState, NodeId } from './types.ts'

/**
 * Computes the configuration after a change (rules C2–C6), or returns why the change is invalid.
 *
 * @example applyConfChange(conf, { changes: [{ kind: 'addVoter', id: 4 }], transition: 'auto', context: NO_DATA })
 */
export function applyConfChange(conf: ConfState, change: ConfChange): Result<ConfState, string> {
  if (isLeaveJoint(change)) return leaveJoint(conf)
  if (isJoint(conf) && change.changes.length === 0)
    return err('only the transition "auto" leaves a joint configuration')
  const joint = jointTransition(change)
  return joint === undefined ? changeSimple(conf, change.changes) : enterJoint(conf, change.changes, joint.autoLeave)
}

/**
 * Sorts, deduplicates and validates a stored configuration. Returns the result, or why it is invalid. The stored form
 * is the configuration itself, so no other input is needed.
 */
export function restoreConf(stored: ConfState): Result<ConfState, string> {
  const { voters, votersOutgoing, learners, learnersNext, autoLeave } = stored
  return checked({
    voters: sorted(new Set(voters)),
    votersOutgoing: sorted(new Set(votersOutgoing)),
    learners: sorted(new Set(learners)),
    learnersNext: sorted(new Set(learnersNext)),
    autoLeave,
  })
}

/** True for the change that leaves a joint configuration: no changes, transition `auto`. */
export function isLeaveJoint(change: ConfChange): boolean {
  return change.changes.length === 0 && change.transition === 'auto'
}

/** Whether a change passes through a joint configuration, and if so whether that is left automatically. */
export function jointTransition(change: ConfChange): { readonly autoLeave: boolean } | undefined {
  if (change.transition === 'auto' && change.changes.length <= 1) return undefined
  return { autoLeave: change.transition !== 'explicit' }
}

/** Applies changes without a joint configuration. At most one voter may be added or removed (rule C2). */
export function changeSimple(conf: ConfState, changes: readonly ConfChangeSingle[]): Result<ConfState, string> {
  if (isJoint(conf)) return err('cannot change one member at a time while in a joint configuration')
  const next = applySingles(conf, changes)
  if (!next.ok) return next
  if (symmetricDifference(conf.voters, next.value.voters) > 1) {
    return err('more than one voter changed without a joint configuration')
  }
  return checked(next.value)
}

/**
 * Enters a joint configuration. The current voters become the outgoing set, and the changed voters the incoming set
 * (rule C3).
 */
export function enterJoint(
  conf: ConfState,
  changes: readonly ConfChangeSingle[],
  autoLeave: boolean,
): Result<ConfState, string> {
  if (isJoint(conf)) return err('the configuration is already joint')
  if (conf.voters.length === 0) return err('cannot make a configuration without voters joint')
  const next = applySingles({ ...conf, votersOutgoing: conf.voters }, changes)
  return next.ok ? checked({ ...next.value, autoLeave }) : next
}

/** Leaves a joint configuration. The outgoing voters are dropped, and `learnersNext` become learners (rule C4). */
export function leaveJoint(conf: ConfState): Result<ConfState, string> {
  if (!isJoint(conf)) return err('cannot leave a configuration that is not joint')
  return checked({
    voters: conf.voters,
    votersOutgoing: [],
    learners: sorted([...conf.learners, ...conf.learnersNext]),
    learnersNext: [],
    autoLeave: false,
  })
}

/** Whether the configuration is joint, so that decisions need a majority of both the old and the new voters. */
export function isJoint(conf: ConfState): boolean {
  return conf.votersOutgoing.length > 0
}

/** Whether the node is an incoming voter, an outgoing voter or a learner. */
export function isMember({ voters, votersOutgoing, learners }: ConfState, id: NodeId): boolean {
  return voters.includes(id) || votersOutgoing.includes(id) || learners.includes(id)
}

/** Returns why a configuration is invalid, or undefined if it is valid (rule C6). */
export function confStateFault(conf: ConfState): string | undefined {
  const voters = new Set([...conf.voters, ...conf.votersOutgoing])
  for (const id of conf.learners) if (voters.has(id)) return `${id} is both learner and voter`
  for (const id of conf.learnersNext) {
    if (!conf.votersOutgoing.includes(id)) return `${id} waits to be a learner but is not an outgoing voter`
    if (conf.learners.includes(id)) return `${id} waits to be a learner but is one`
  }
  if (!isJoint(conf) && conf.learnersNext.length > 0) return 'learners wait outside of a joint configuration'
  if (!isJoint(conf) && conf.autoLeave) return 'leaving automatically outside of a joint configuration'
  return undefined
}

function applySingles(conf: ConfState, changes: readonly ConfChangeSingle[]): Result<ConfState, string> {
  const voters = new Set(conf.voters)
  const outgoing = new Set(conf.votersOutgoing)
  const learners = new Set(conf.learners)
  const learnersNext = new Set(conf.learnersNext)
  for (const { kind, id } of changes) {
    if (id === 0 || kind === 'update') continue
    const wasLearner = learners.has(id)
    voters.delete(id)
    learners.delete(id)
    learnersNext.delete(id)
    if (kind === 'addVoter') voters.add(id)
    else if (kind === 'addLearner') {
      // An outgoing voter keeps its vote, and becomes a learner only when the joint configuration is left.
      if (outgoing.has(id) && !wasLearner) learnersNext.add(id)
      else learners.add(id)
    }
  }
  if (voters.size === 0) return err('the change removes all voters')
  return ok({
    voters: sorted(voters),
    votersOutgoing: conf.votersOutgoing,
    learners: sorted(learners),
    learnersNext: sorted(learnersNext),
    autoLeave: conf.autoLeave,
  })
}

function checked(conf: ConfState): Result<ConfState, string> {
  const fault = confStateFault(conf)
  return fault === undefined ? ok(conf) : err(fault)
}

function sorted(ids: Iterable<NodeId>): readonly NodeId[] {
  return [...ids].sort((a, b) => a - b)
}

function symmetricDifference(a: readonly NodeId[], b: readonly NodeId[]): number {
  return a.filter(id => !b.includes(id)).length + b.filter(id => !a.includes(id)).length
}
