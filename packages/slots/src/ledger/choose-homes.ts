import type { RouterId } from '@waiter/base'
import { preferenceOf } from '../rendezvous.ts'

/** With at most this many routers, every router takes part in the distribution of every service's slots. */
export const EVERYBODY_MAX = 8
/** The number of home routers in a larger cluster. They hold slots even without requests, so that others can borrow. */
export const HOMES = 3

/** A router, with the hash of its id. */
export interface HashedRouter {
  readonly routerId: RouterId
  /** `hashText` of the id. */
  readonly hash: number
}

/**
 * Chooses a service's home routers, which take part in its distribution even without requests (rules H1, H2). In a
 * small cluster these are all routers; otherwise rendezvous hashing picks them. The result depends only on the
 * arguments, so all routers agree.
 *
 * @param serviceHash `hashText` of the service's id
 */
export function chooseHomes(serviceHash: number, routers: readonly HashedRouter[]): readonly RouterId[] {
  if (routers.length <= EVERYBODY_MAX) return routers.map(({ routerId }) => routerId)
  const best: { routerId: RouterId; preference: number }[] = []
  for (const { routerId, hash } of routers) {
    const preference = preferenceOf(serviceHash, hash)
    const last = best[HOMES - 1]
    if (last !== undefined && preference < last.preference) continue
    const ranked = { routerId, preference }
    best.splice(best.findLastIndex(other => isBefore(other, ranked)) + 1, 0, ranked)
    best.length = Math.min(best.length, HOMES)
  }
  return best.map(({ routerId }) => routerId)
}

interface Ranked {
  readonly routerId: RouterId
  readonly preference: number
}

function isBefore(a: Ranked, b: Ranked): boolean {
  return a.preference > b.preference || (a.preference === b.preference && a.routerId < b.routerId)
}
