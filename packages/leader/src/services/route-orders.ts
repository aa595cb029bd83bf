import type { Millis, RouterId } from '@waiter/base'
import { LIMITED_ROUTES_MAX, type RouteOrders } from '@waiter/protocol'
import type { RouteLimit } from '@waiter/scaling'
import { dealPermits } from '@waiter/slots'
import type { ManagedService } from './managed-service.ts'
import { slotsEachOf, slowStartOf } from './slow-start-of.ts'
import type { Subscriber } from './subscriber.ts'

const NOBODY: readonly RouterId[] = []
const NO_DEMAND = { inFlight: 0, waiting: 0 }

/** The routers that are attached to the leader. */
type Attached = ReadonlyMap<RouterId, unknown>

/**
 * Returns one router's part of a limit that has no evidence yet. It is rounded up and at least 1, so that no router
 * waits for the leader before it can send anything.
 */
export function splitLimit(inFlight: number, demand: number, demandInAll: number, routers: number): number {
  const UINT32_MAX = 0xffffffff
  const part = demandInAll === 0 ? inFlight / routers : (inFlight * demand) / demandInAll
  return Math.min(UINT32_MAX, Math.max(1, Math.ceil(part) || 1))
}

/** Decides what each router must know about the service's routes. Returns the routers for which that has changed. */
export function updateRouteOrders(service: ManagedService, attached: Attached, nowMs: Millis): readonly RouterId[] {
  const { definition, scaler, subscribers } = service
  if (definition.effective['auto-tune'] !== true) return NOBODY
  const hasOtherPolicy = scaler.isChosen && scaler.policyName !== 'adaptive'
  const described = definition.effective['concurrency-level']
  const { slots = Number.POSITIVE_INFINITY, routeLimit: limit } = service.limitingLearner ?? {}
  const hasFewerInAll = slots < service.healthyCount * described
  const hasFewerSlots = hasFewerInAll || (service.healthyCount > 0 && slotsEachOf(service, nowMs) < described)
  const limitedRoutes = limit?.routes.slice(0, LIMITED_ROUTES_MAX) ?? []
  const parts = limit && computeParts(service, { ...limit, routes: limitedRoutes }, attached, nowMs)
  const first = hasOtherPolicy || limitedRoutes.length > 0 ? undefined : slowStartOf(service, nowMs)
  const hasOrders = hasOtherPolicy || hasFewerSlots || limitedRoutes.length > 0 || first !== undefined
  const changed: RouterId[] = []
  for (const subscriber of subscribers.all()) {
    const inFlight = parts?.get(subscriber.routerId) ?? 0
    const slowStart = first === undefined ? 0 : partOfSlowStart(service, subscriber, first)
    const orders = hasOrders ? { hasOtherPolicy, hasFewerSlots, limitedRoutes, inFlight, slowStart } : undefined
    if (areSame(orders, subscriber.routeOrders)) continue
    if (inFlight > (subscriber.routeOrders?.inFlight ?? 0)) subscriber.raisedAtMs = nowMs
    subscriber.routeOrders = orders
    // Any other router gets the orders with its first assignment.
    if (subscriber.wasSentAnything) changed.push(subscriber.routerId)
  }
  return changed
}

/** A router keeps its first part, because it opens the window by itself. So a slow start costs it two updates at most. */
function partOfSlowStart({ loads, subscribers }: ManagedService, subscriber: Subscriber, first: number): number {
  const demand = loads.of(subscriber.routerId)?.outstanding ?? 0
  return subscriber.routeOrders?.slowStart || splitLimit(first, demand, loads.outstanding, subscribers.size)
}

/** A router that has lost its leader drops the limit anyway, so it gets no part, and its requests block no other router. */
function computeParts(
  { subscribers, loads }: ManagedService,
  limit: RouteLimit,
  attached: Attached,
  nowMs: Millis,
): ReadonlyMap<RouterId, number> {
  const demands = loads.demandOn(limit.routes)
  const holders = [...subscribers.all()]
    .filter(({ routerId }) => attached.has(routerId))
    .map(({ routerId, routeOrders, raisedAtMs }) => ({
      ...(demands.get(routerId) ?? NO_DEMAND),
      routerId,
      permits: routeOrders?.inFlight ?? 0,
      raisedAtMs,
    }))
  const inAll = holders.reduce((sum, { inFlight, waiting }) => sum + inFlight + waiting, 0)
  const parts = limit.isExact
    ? dealPermits(limit.inFlight, holders, nowMs)
    : holders.map(({ inFlight, waiting }) => splitLimit(limit.inFlight, inFlight + waiting, inAll, holders.length))
  return new Map(holders.map(({ routerId }, at) => [routerId, parts[at]!]))
}

function areSame(a: RouteOrders | undefined, b: RouteOrders | undefined): boolean {
  if (a === undefined || b === undefined) return a === b
  return (
    a.hasOtherPolicy === b.hasOtherPolicy &&
    a.hasFewerSlots === b.hasFewerSlots &&
    a.inFlight === b.inFlight &&
    a.slowStart === b.slowStart &&
    a.limitedRoutes.length === b.limitedRoutes.length &&
    a.limitedRoutes.every((route, at) => route === b.limitedRoutes[at])
  )
}
