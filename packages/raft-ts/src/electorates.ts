import { applyConfChange } from './config-change.ts'
import type { ConfChange, ConfState } from './types.ts'

/**
 * The configurations in which a candidate must win (rule E11): the applied one, and each later one in its log. Its
 * commit index may be behind, and a better informed node uses one of these configurations or a following one.
 */
export function computeElectorates(conf: ConfState, changes: readonly ConfChange[]): readonly ConfState[] {
  const confs = [conf]
  for (const change of changes) {
    const next = applyConfChange(confs.at(-1) ?? conf, change)
    // A change that cannot be applied here will be overwritten before it is committed.
    if (next.ok) confs.push(next.value)
  }
  return confs
}
