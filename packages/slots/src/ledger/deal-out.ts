import type { RouterId } from '@waiter/base'
import { copyOf, type Shares } from './shares.ts'

/** A router's state while the slots of new instances are assigned. */
export interface DealRouter {
  readonly routerId: RouterId
  /** The router's recent peak demand. */
  readonly lastingDemand: number
  /** The router's target shares so far, and their sum. */
  readonly target: Shares
  readonly targetTotal: number
  /** True if the router has waiting requests, has no slot, and cannot borrow one. */
  readonly isStarved: boolean
}

/**
 * Ranks how urgently a router needs one more slot, from having enough slots up to having waiting requests and no way to
 * get a slot (`starved`). The higher rank wins, then the larger claim.
 */
const RANK = { satisfied: 0, lacking: 1, empty: 2, starved: 3 } as const

/**
 * Assigns the slots of new instances one by one, and moves no others (rules D1, D5, D8). Starved routers come first,
 * then those with demand and no slot, then those with the most demand per slot. Slots beyond the demand are spread
 * evenly.
 *
 * The cost is the number of slots times the number of routers, whereas `distribute` reconsiders every share.
 *
 * @returns the new targets of the routers that get slots
 */
export function dealOut<Router extends DealRouter>(
  instances: readonly { readonly instanceId: string; readonly slots: number }[],
  routers: readonly Router[],
): Map<Router, Shares> {
  const dealt = new Map<Router, Map<string, number>>()
  if (routers.length === 0) return dealt
  const totals = routers.map(({ targetTotal }) => targetTotal)
  let demanded = 0
  for (const { lastingDemand } of routers) demanded += lastingDemand
  const evenly = Math.max(1, demanded / routers.length)
  for (const { instanceId, slots } of instances)
    for (let slot = 0; slot < slots; slot++) {
      const index = chooseNext(routers, totals, evenly)
      const router = routers[index]!
      totals[index]! += 1
      const target = dealt.get(router) ?? copyOf(router.target)
      target.set(instanceId, (target.get(instanceId) ?? 0) + 1)
      dealt.set(router, target)
    }
  return dealt
}

/** Returns the index of the router that most needs one more slot. Ties go to the lowest router id. */
function chooseNext(routers: readonly DealRouter[], totals: readonly number[], evenly: number): number {
  let best = 0
  let bestRank = -1
  let bestClaim = -1
  for (let index = 0; index < routers.length; index++) {
    const router = routers[index]!
    const total = totals[index]!
    const rank = rankOf(router, total)
    if (rank < bestRank) continue
    const demand = rank === RANK.satisfied ? router.lastingDemand + evenly : router.lastingDemand
    const claim = demand / (total + 1)
    if (rank === bestRank && (claim < bestClaim || (claim === bestClaim && router.routerId > routers[best]!.routerId)))
      continue
    best = index
    bestRank = rank
    bestClaim = claim
  }
  return best
}

function rankOf({ lastingDemand, isStarved }: DealRouter, total: number): number {
  if (total >= lastingDemand) return RANK.satisfied
  if (total > 0) return RANK.lacking
  return isStarved ? RANK.starved : RANK.empty
}
