import type { Machine } from './machine.ts'

/**
 * Advances the commit index to the quorum's index, if that entry is from the leader's own term (rules M1, Q3).
 *
 * @returns true if the commit index advanced
 */
export function maybeCommit(machine: Machine): boolean {
  const { log, rules, term, tracker } = machine
  const index = rules.committedIndex(tracker.conf, id => tracker.progressById.get(id)?.match)
  if (index <= log.committed || !rules.mayCommit(log, index, term)) return false
  log.commitTo(index)
  return true
}
