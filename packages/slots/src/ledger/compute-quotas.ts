/** The fraction of all slots that is split evenly among routers with demand. The rest is split by demand. */
const EVEN_SHARE = 0.2
/**
 * The fewest routers on which scarce slots are concentrated. Few holders are better, because a waiting request asks
 * each holder and may cause unused loans. One is too few: if it dies, no slot is usable until its death is detected.
 */
const FEW_HOLDERS_MIN = 2
const FEW_SLOTS_PER_HOLDER = 4

/** One router's claim on slots. */
export interface QuotaClaim {
  /** The router's requests that are in flight or waiting. */
  readonly demand: number
  /** The slots that the router has now. This breaks ties, so that slots do not move needlessly. */
  readonly current: number
  /** True if the router has waiting requests, has no slot, and cannot borrow one. */
  readonly isStarved: boolean
}

/**
 * Computes how many of `slots` each router should have (rules D1 to D4 in SPEC.md). The quotas add up to `slots`.
 *
 * - If the slots cover all demand, each router gets its demand. Half of the rest goes by demand, and half evenly.
 * - If not, the routers with demand share a fifth of the slots evenly (at least one each, at most their demand).
 * The rest goes in proportion to the remaining demand.
 * - With fewer slots than routers with demand, starved routers get one each, and a few current holders get the rest.
 *
 * @param claims in a fixed order of routers
 * @param turn any counter; it rotates which starved router comes first
 */
export function computeQuotas(slots: number, claims: readonly QuotaClaim[], turn: number): readonly number[] {
  const claimants = claims.filter(claim => claim.demand > 0).length
  const demanded = claims.reduce((sum, claim) => sum + claim.demand, 0)
  if (slots < claimants) return dealFew(slots, claims, turn)
  if (demanded > slots) {
    const guaranteed = Math.max(1, Math.floor((EVEN_SHARE * slots) / claimants))
    const floors = claims.map(claim => Math.min(claim.demand, guaranteed))
    const rest = slots - sum(floors)
    const unmet = claims.map((claim, index) => claim.demand - floors[index]!)
    return add(floors, apportion(rest, unmet, claims, floors))
  }
  const demands = claims.map(claim => claim.demand)
  const evenly = Math.max(1, demanded / Math.max(1, claims.length))
  const weights = claims.map(claim => claim.demand + evenly)
  return add(demands, apportion(slots - demanded, weights, claims, demands))
}

/**
 * Distributes slots when there are fewer than routers with demand. A router that can borrow enough gets none, because a
 * slot serves no request while it moves. Starved routers are served round-robin, starting at `turn`.
 */
function dealFew(slots: number, claims: readonly QuotaClaim[], turn: number): readonly number[] {
  const ring = claims.map((_, step) => (turn + step) % claims.length).filter(index => claims[index]!.demand > 0)
  const starving = ring.filter(index => claims[index]!.isStarved).slice(0, slots)
  const rest = slots - starving.length
  const others = ring.filter(index => !claims[index]!.isStarved)
  others.sort((a, b) => claims[b]!.current - claims[a]!.current)
  const holders = others.slice(0, Math.max(FEW_HOLDERS_MIN, Math.ceil(rest / FEW_SLOTS_PER_HOLDER)))
  const quotas = claims.map(() => 0)
  for (const index of starving) quotas[index] = 1
  const dealtTo = holders.length > 0 ? holders : starving
  for (let dealt = 0; dealt < rest; dealt++) quotas[dealtTo[dealt % dealtTo.length]!]! += 1
  return quotas
}

/**
 * Splits `total` in proportion to the weights, in whole numbers (largest remainder). Ties go to routers with slots to
 * lose, then to those with none yet, then by order.
 */
function apportion(
  total: number,
  weights: readonly number[],
  claims: readonly QuotaClaim[],
  base: readonly number[],
): readonly number[] {
  const weightSum = sum(weights)
  if (total === 0 || weightSum === 0) return weights.map(() => 0)
  const exact = weights.map(weight => (total * weight) / weightSum)
  const shares = exact.map(Math.floor)
  const order = weights.map((_, index) => index).filter(index => weights[index]! > 0)
  const remainder = (index: number): number => exact[index]! - shares[index]!
  const losing = (index: number): number => claims[index]!.current - base[index]! - shares[index]!
  order.sort((a, b) => {
    const byRemainder = remainder(b) - remainder(a)
    if (Math.abs(byRemainder) > 1e-9) return byRemainder
    const byLoss = Number(losing(b) > 0) - Number(losing(a) > 0)
    if (byLoss !== 0) return byLoss
    return base[a]! + shares[a]! - (base[b]! + shares[b]!) || a - b
  })
  const left = total - sum(shares)
  for (let at = 0; at < left; at++) shares[order[at]!]!++
  return shares
}

function add(a: readonly number[], b: readonly number[]): readonly number[] {
  return a.map((value, index) => value + b[index]!)
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0)
}
