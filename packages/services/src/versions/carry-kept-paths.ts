// With `auto-keep`, neither a deployment nor a rollback drops a kept path.
import { findWishForInstances, isAutomatic, KEEP_SWITCHES, listKeptPaths } from '../keys/checks/automatic-keys.ts'
import { liesIn } from '../keys/checks/kept-paths.ts'
import type { PreviousToken } from '../model/token.ts'

type Keys = { readonly [key in 'keep' | 'image']?: unknown }

/** Kept paths depend on these keys, and `single-instance` admits no other numbers of instances. */
const COMPANIONS = [...KEEP_SWITCHES, 'automatic-keys', 'min-instances', 'max-instances']

/** Lists the paths that one version keeps and the next does not. The paths of a process mean nothing in an image. */
export function listDroppedPaths(present: Keys, next: Keys): readonly string[] {
  if ((present.image ?? next.image) !== undefined) return []
  return listKeptPaths(present).filter(path => !listKeptPaths(next).some(one => liesIn(path, one)))
}

/** Adds paths to a list, in place of those that lie in them. */
export function joinKeptPaths(keep: readonly string[], added: readonly string[]): readonly string[] {
  return [...keep.filter(path => !added.some(one => liesIn(path, one))), ...added]
}

/** Returns an earlier version as a rollback from the latest one restores it. */
export function carryKeptPaths(earlier: PreviousToken, latest: PreviousToken): PreviousToken {
  if (latest['auto-keep'] !== true || earlier.release === undefined) return earlier
  // A database that has appeared in a kept path is still there after the rollback.
  const [wasSingle, isSingle] = [earlier, latest].map(one =>
    isAutomatic(one, 'single-instance') ? one['single-instance'] : undefined,
  )
  const losesSingle = wasSingle === false && isSingle === true && findWishForInstances({ ...earlier }) === undefined
  if (listDroppedPaths(latest, earlier).length === 0 && !losesSingle) return earlier
  return {
    ...Object.fromEntries([
      ...Object.entries(earlier).filter(([key]) => !COMPANIONS.includes(key)),
      ...Object.entries(latest).filter(([key]) => COMPANIONS.includes(key)),
    ]),
    keep: joinKeptPaths(latest.keep ?? [], listDroppedPaths(earlier, latest)),
  }
}
