import { EVERYBODY_MAX } from './choose-homes.ts'
import type { RouterLease } from './router-lease.ts'

/** Above this number of routers, a service's load changes constantly, so small changes are handled less often. */
export const LARGE_CROWD = 32

/**
 * With many routers, one of them is always short of slots. So slots are moved only once in this many rebalancing turns
 * (about a second each).
 */
const CROWD_TURNS = 4
/**
 * With many routers, lacking this many slots or fewer is mostly noise. The router borrows instead, for up to
 * `SMALL_LACK_TURNS` rebalancing turns.
 */
const SMALL_LACK = 2
export const SMALL_LACK_TURNS = 16

/**
 * Returns true if slots may be moved to follow demand in this rebalancing turn (rules D5, D9). Otherwise routers
 * borrow.
 */
export function isMoveDue(leases: readonly RouterLease[], lastTurn: number, turn: number): boolean {
  // Check whether a multiple of `turns` was crossed, not hit, because a service is not rebalanced in every turn.
  const isNewPeriod = (turns: number): boolean => Math.floor(turn / turns) !== Math.floor(lastTurn / turns)
  if (leases.length > EVERYBODY_MAX && !isNewPeriod(CROWD_TURNS)) return false
  const lackMin = leases.length > LARGE_CROWD && !isNewPeriod(SMALL_LACK_TURNS) ? SMALL_LACK + 1 : 0
  return leases.some(
    ({ isLeaving, isStarved, lastingDemand, targetTotal }) =>
      !isLeaving && lastingDemand - targetTotal >= (isStarved ? 0 : lackMin),
  )
}
