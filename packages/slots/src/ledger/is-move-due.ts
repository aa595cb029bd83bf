import { EVERYBODY_MAX } from './choose-homes.ts'
import type { RouterLease } from './router-lease.ts'

/** With more routers than these, a service's figures change all the time. Small changes are then handled less often. */
export const LARGE_CROWD = 32

/** With many routers, some router is always out of slots. So shares move only once in this many turns. */
const CROWD_TURNS = 4
/** With many routers, a shortfall this small is mostly noise. The router borrows instead, for up to this many turns. */
const SMALL_LACK = 2
export const SMALL_LACK_TURNS = 16

/** Whether demand may move slots in this turn (rules D5 and D9). In between, routers borrow. */
export function isMoveDue(leases: readonly RouterLease[], lastTurn: number, turn: number): boolean {
  // A service is not reviewed in every turn.
  const isNewPeriod = (turns: number): boolean => Math.floor(turn / turns) !== Math.floor(lastTurn / turns)
  if (leases.length > EVERYBODY_MAX && !isNewPeriod(CROWD_TURNS)) return false
  const lackMin = leases.length > LARGE_CROWD && !isNewPeriod(SMALL_LACK_TURNS) ? SMALL_LACK + 1 : 0
  return leases.some(
    ({ isLeaving, isStarved, lastingDemand, targetTotal }) =>
      !isLeaving && lastingDemand - targetTotal >= (isStarved ? 0 : lackMin),
  )
}
