import { applyConfChange } from './config-change.ts'
import type { ConfChange, ConfState } from './types.ts'

/**
 * Returns the configurations in which a candidate must win (rule E11): the applied one, and each later one in its log.
 * The candidate's commit index may be stale, so other nodes may already use one of the later configurations.
 */
export function computeElectorates(conf: ConfState, changes: readonly ConfChange[]): readonly ConfState[] {
  const confs = [conf]
  for (const change of changes) {
    const next = applyConfChange(confs.at(-1) ?? conf, change)
    // Skip a change that cannot be applied here, because its entry will be overwritten before it is committed.
    if (next.ok) confs.push(next.value)
  }
  return confs
}
