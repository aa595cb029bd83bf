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
 * With many routers, a shortage of this many slots or fewer at one router is mostly noise. So no slots are moved to it,
 * and it borrows from other routers for up to `SMALL_LACK_TURNS` rebalancing turns (about a second each).
 */
const SMALL_LACK = 2
export const SMALL_LACK_TURNS = 16

/**
 * Returns true if slots may be moved to follow demand in this rebalancing turn (rules D5, D9). Otherwise routers
 * borrow.
 */
export function isMoveDue(leases: readonly RouterLease[], lastTurn: number, turn: number): boolean {
  // Check whether the turn counter has passed a multiple of `turns` rather than whether it equals one, because a
  // service is not rebalanced at every value of the counter.
  const isNewPeriod = (turns: number): boolean => Math.floor(turn / turns) !== Math.floor(lastTurn / turns)
  if (leases.length > EVERYBODY_MAX && !isNewPeriod(CROWD_TURNS)) return false
  const lackMin = leases.length > LARGE_CROWD && !isNewPeriod(SMALL_LACK_TURNS) ? SMALL_LACK + 1 : 0
  return leases.some(
    ({ isLeaving, isStarved, lastingDemand, targetTotal }) =>
      !isLeaving && lastingDemand - targetTotal >= (isStarved ? 0 : lackMin),
  )
}
