import type { InstanceId, RouterId } from '@waiter/base'
import { hashText, preferenceOf } from '../rendezvous.ts'
import { computeQuotas } from './compute-quotas.ts'
import type { DealRouter } from './deal-out.ts'
import { copyOf, NOTHING, type Shares } from './shares.ts'

export interface DistributeRouter extends DealRouter {
  /** Requests in flight by instance, as far as known; slots in use are the last to be taken away. */
  readonly inUse: Shares
}

export interface DistributeInput {
  /** The instances, each with the total number of slots that all routers together may use. */
  readonly instances: readonly { readonly instanceId: InstanceId; readonly slots: number }[]
  readonly routers: readonly DistributeRouter[]
  /**
   * A counter that rotates priority among the starved routers: those that have waiting requests, but no slot and no way
   * to borrow one.
   */
  readonly turn: number
}

/**
 * Distributes every slot of every instance to exactly one router (rules D1 to D7).
 *
 * Slots move only to a router that has none left for its next request, and only up to its quota. Fluctuating demand at
 * other routers moves nothing. A router whose shares are unchanged gets the same `target` object back.
 */
export function distribute(input: DistributeInput): Map<RouterId, Shares> {
  const routers = input.routers.toSorted((a, b) => (a.routerId < b.routerId ? -1 : 1))
  const parties = routers.map(partyOf)
  shareAll(parties, input)
  return new Map(parties.map(party => [party.routerId, sharesOf(party)]))
}

/**
 * A faster `distribute` for when only the demand has changed since all slots were distributed. It reads only the shares
 * that change.
 *
 * @param routers sorted by id
 * @returns their new shares, in the same order
 */
export function followDemand(routers: readonly DistributeRouter[], turn: number): readonly Shares[] {
  const parties = routers.map(partyOf)
  const slots = parties.reduce((sum, { total }) => sum + total, 0)
  moveSlots(parties, slots, new Map(), turn)
  return parties.map(sharesOf)
}

function shareAll(routers: readonly Party[], input: DistributeInput): void {
  const held = new Map<InstanceId, number>()
  for (const { shares } of routers)
    for (const [instanceId, share] of shares) held.set(instanceId, (held.get(instanceId) ?? 0) + share)
  const free = new Map<InstanceId, number>()
  let slots = 0
  for (const instance of input.instances) {
    slots += instance.slots
    const excess = (held.get(instance.instanceId) ?? 0) - instance.slots
    if (excess > 0) clip(routers, instance.instanceId, excess)
    free.set(instance.instanceId, Math.max(0, -excess))
  }
  for (const router of routers) keepOnly(router, free)
  moveSlots(routers, slots, free, input.turn)
}

interface Party {
  readonly routerId: RouterId
  readonly demand: number
  readonly inUse: Shares
  readonly isStarved: boolean
  /** The router's shares. This is its original object until they change. */
  shares: Shares
  ownShares: Map<InstanceId, number> | undefined
  total: number
}

function partyOf({ routerId, lastingDemand, inUse, isStarved, target, targetTotal }: DistributeRouter): Party {
  return { routerId, demand: lastingDemand, inUse, isStarved, shares: target, ownShares: undefined, total: targetTotal }
}

function sharesOf({ shares, ownShares }: Party): Shares {
  return ownShares?.size === 0 ? NOTHING : shares
}

/** Takes `slots` slots of one instance away from the routers, unused ones first. */
function clip(routers: readonly Party[], instanceId: InstanceId, slots: number): void {
  const unused = (router: Party): number => (router.shares.get(instanceId) ?? 0) - (router.inUse.get(instanceId) ?? 0)
  const byUnused = [...routers].sort((a, b) => unused(b) - unused(a))
  let excess = slots
  for (const router of byUnused) {
    const cut = Math.min(excess, router.shares.get(instanceId) ?? 0)
    changeShare(router, instanceId, -cut)
    excess -= cut
  }
}

/** Drops a router's shares of removed instances, and recomputes its total. */
function keepOnly(router: Party, known: ReadonlyMap<InstanceId, number>): void {
  router.total = 0
  for (const [instanceId, share] of router.shares) {
    if (!known.has(instanceId) || share === 0) changeShare(router, instanceId, -share)
    else router.total += share
  }
}

function moveSlots(routers: readonly Party[], slots: number, free: Map<InstanceId, number>, turn: number): void {
  if (slots === 0) return
  const claims = routers.map(({ demand, total, isStarved }) => ({ demand, current: total, isStarved }))
  const quotas = computeQuotas(slots, claims, turn)
  const demanded = claims.reduce((sum, { demand }) => sum + demand, 0)
  const lacking = routers.map((router, index) => ({ router, amount: quotas[index]! - router.total }))
  const isUrgent = ({ router, amount }: { router: Party; amount: number }): boolean =>
    router.demand >= router.total && amount >= worthMoving(router, demanded > slots)
  const urgent = lacking.filter(lack => lack.amount > 0 && isUrgent(lack))
  const patient = lacking.filter(lack => lack.amount > 0 && !isUrgent(lack))
  const donors = lacking.filter(({ amount }) => amount < 0).sort((a, b) => a.amount - b.amount)
  let unleased = 0
  for (const amount of free.values()) unleased += amount
  let missing = urgent.reduce((sum, { amount }) => sum + amount, 0) - unleased
  for (const { router, amount } of donors) {
    if (missing <= 0) break
    const given = Math.min(missing, -amount)
    give(router, given, free)
    missing -= given
    unleased += given
  }
  if (unleased === 0) return
  const offers: Offer[] = []
  for (const [instanceId, left] of free) if (left > 0) offers.push({ instanceId, hash: hashText(instanceId), left })
  for (const { router, amount } of [...urgent, ...patient]) {
    const taken = Math.min(amount, unleased)
    if (taken === 1) takeOne(router, offers)
    else if (taken > 0) take(router, taken, offers)
    unleased -= taken
  }
}

/**
 * Returns how many slots a router must lack before slots are moved to it. The threshold is higher if slots are scarce,
 * because all are busy then: a move must wait for a request to end, and for two messages between leader and routers.
 */
function worthMoving({ total }: Party, isScarce: boolean): number {
  return isScarce && total > 0 ? 1 + total / 4 : 1
}

/** Releases slots, starting with the instances on which the router has the most unused ones. */
function give(router: Party, amount: number, free: Map<InstanceId, number>): void {
  const unused = (instanceId: InstanceId): number =>
    Math.max(0, (router.shares.get(instanceId) ?? 0) - (router.inUse.get(instanceId) ?? 0))
  const order = [...router.shares.keys()].map(instanceId => ({ instanceId, unused: unused(instanceId) }))
  order.sort((a, b) => b.unused - a.unused || (a.instanceId < b.instanceId ? -1 : 1))
  let left = amount
  for (const limitOf of [unused, (instanceId: InstanceId) => router.shares.get(instanceId) ?? 0]) {
    for (const { instanceId } of order) {
      const given = Math.min(left, limitOf(instanceId))
      if (given === 0) continue
      changeShare(router, instanceId, -given)
      free.set(instanceId, (free.get(instanceId) ?? 0) + given)
      left -= given
    }
  }
  router.total -= amount
}

/** The free slots of one instance. */
interface Offer {
  readonly instanceId: InstanceId
  readonly hash: number
  left: number
}

interface RankedOffer {
  readonly offer: Offer
  readonly share: number
  readonly preference: number
}

/**
 * Takes free slots, spread over as many instances as possible: first where the router has fewest, then by preference.
 */
function take(router: Party, amount: number, offers: readonly Offer[]): void {
  const hash = hashText(router.routerId)
  const order = offers
    .filter(offer => offer.left > 0)
    .map(offer => rank(offer, router, hash))
    .sort(compareOffers)
  let left = amount
  while (left > 0) {
    const open = order.filter(({ offer }) => offer.left > 0)
    const portion = Math.max(1, Math.floor(left / open.length))
    for (const { offer } of open) {
      const taken = Math.min(left, portion, offer.left)
      if (taken === 0) break
      changeShare(router, offer.instanceId, taken)
      offer.left -= taken
      left -= taken
    }
  }
  router.total += amount
}

/** Takes a single free slot without sorting. In a large cluster, most routers take only one. */
function takeOne(router: Party, offers: readonly Offer[]): void {
  const hash = hashText(router.routerId)
  let best: RankedOffer | undefined
  for (const offer of offers) {
    if (offer.left === 0 || (best?.share === 0 && preferenceOf(hash, offer.hash) < best.preference)) continue
    const ranked = rank(offer, router, hash)
    if (best === undefined || compareOffers(ranked, best) < 0) best = ranked
  }
  const { offer } = best!
  changeShare(router, offer.instanceId, 1)
  offer.left -= 1
  router.total += 1
}

function rank(offer: Offer, { shares }: Party, routerHash: number): RankedOffer {
  return { offer, share: shares.get(offer.instanceId) ?? 0, preference: preferenceOf(routerHash, offer.hash) }
}

function compareOffers(a: RankedOffer, b: RankedOffer): number {
  return a.share - b.share || b.preference - a.preference || (a.offer.instanceId < b.offer.instanceId ? -1 : 1)
}

function changeShare(router: Party, instanceId: InstanceId, difference: number): void {
  router.ownShares ??= copyOf(router.shares)
  const share = (router.shares.get(instanceId) ?? 0) + difference
  router.shares = router.ownShares
  if (share === 0) router.ownShares.delete(instanceId)
  else router.ownShares.set(instanceId, share)
}
