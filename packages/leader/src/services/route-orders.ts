import { NO_ENTRIES, type RouterId } from '@waiter/base'
import { LIMITED_ROUTES_MAX, type RouteOrders } from '@waiter/protocol'
import type { ManagedService } from './managed-service.ts'

const NOBODY: readonly RouterId[] = []

/**
 * Returns one router's part of a limit. It is rounded up and at least 1, so that no router waits for the leader before
 * it can send anything.
 */
export function splitLimit(inFlight: number, demand: number, demandInAll: number, routers: number): number {
  const UINT32_MAX = 0xffffffff
  const part = demandInAll === 0 ? inFlight / routers : (inFlight * demand) / demandInAll
  return Math.min(UINT32_MAX, Math.max(1, Math.ceil(part) || 1))
}

/** Decides what each router must know about the service's routes. Returns the routers for which that has changed. */
export function updateRouteOrders(service: ManagedService): readonly RouterId[] {
  const { definition, scaler, learner, subscribers, loads } = service
  if (definition.effective['auto-tune'] !== true) return NOBODY
  const hasOtherPolicy = scaler.isChosen && scaler.policyName !== 'adaptive'
  const described = definition.effective['concurrency-level']
  const hasFewerInAll = learner !== undefined && learner.slots < service.healthyCount * described
  const hasFewerSlots = hasFewerInAll || (service.healthyCount > 0 && service.slotsEach < described)
  const limit = learner?.routeLimit
  const limitedRoutes = limit?.routes.slice(0, LIMITED_ROUTES_MAX) ?? []
  const demands = limit === undefined ? NO_ENTRIES : loads.demandOn(limitedRoutes)
  let demandInAll = 0
  for (const demand of demands.values()) demandInAll += demand
  const hasOrders = hasOtherPolicy || hasFewerSlots || limitedRoutes.length > 0
  const changed: RouterId[] = []
  for (const subscriber of subscribers.all()) {
    const demand = demands.get(subscriber.routerId) ?? 0
    const inFlight = limit === undefined ? 0 : splitLimit(limit.inFlight, demand, demandInAll, subscribers.size)
    const orders = hasOrders ? { hasOtherPolicy, hasFewerSlots, limitedRoutes, inFlight } : undefined
    if (areSame(orders, subscriber.routeOrders)) continue
    subscriber.routeOrders = orders
    changed.push(subscriber.routerId)
  }
  return changed
}

function areSame(a: RouteOrders | undefined, b: RouteOrders | undefined): boolean {
  if (a === undefined || b === undefined) return a === b
  return (
    a.hasOtherPolicy === b.hasOtherPolicy &&
    a.hasFewerSlots === b.hasFewerSlots &&
    a.inFlight === b.inFlight &&
    a.limitedRoutes.length === b.limitedRoutes.length &&
    a.limitedRoutes.every((route, at) => route === b.limitedRoutes[at])
  )
}
