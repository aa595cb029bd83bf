import type { Writable } from '@waiter/base'
import type { RouteWork } from '@waiter/scaling'

/** The route of all requests whose own route has no room in a table. */
export const OTHER_ROUTE = 'other'
/** The limit on the routes that one limit covers. Further ones are not held. */
export const LIMITED_ROUTES_MAX = 64

/** The request counts of one route in some period. `RouteWork` (packages/scaling) explains the fields. */
export type RouteNews = Writable<Omit<RouteWork, 'route' | 'inFlight' | 'streams' | 'waiting'>>

/** One route at one router: its requests now, and its news since the router's last report. */
export type RouteRow = RouteWork

/** The leader's orders to one router for the routes of a service with `auto-tune`. */
export interface RouteOrders {
  /** True if the policy is not `adaptive`, so that `auto-tune` has no effect. */
  readonly hasOtherPolicy: boolean
  /** True while instances get fewer slots than `concurrency-level` gives. */
  readonly hasFewerSlots: boolean
  /** These routes together may have `inFlight` requests in flight at this router, which may be 0. Empty without a limit. */
  readonly limitedRoutes: readonly string[]
  readonly inFlight: number
  /**
   * In a cold start, the requests of all routes with which this router begins. It opens that window by itself. The field
   * is 0 or absent otherwise, and always while routes are limited.
   */
  readonly slowStart?: number
}

export function createRouteNews(): RouteNews {
  return {
    inFlightSeconds: 0,
    arrivals: 0,
    answers: 0,
    logSeconds: 0,
    quickestSeconds: Number.POSITIVE_INFINITY,
    instants: 0,
    instantLogSeconds: 0,
    quickestOtherSeconds: Number.POSITIVE_INFINITY,
    dropped: 0,
    left: 0,
    refusals: 0,
    sends: 0,
    crowdAtRefusals: 0,
    refusedBeside: 0,
  }
}

export function addRouteNews(sum: RouteNews, news: Readonly<RouteNews>): void {
  sum.inFlightSeconds += news.inFlightSeconds
  sum.arrivals += news.arrivals
  sum.answers += news.answers
  sum.logSeconds += news.logSeconds
  sum.quickestSeconds = Math.min(sum.quickestSeconds, news.quickestSeconds)
  sum.instants += news.instants
  sum.instantLogSeconds += news.instantLogSeconds
  sum.quickestOtherSeconds = Math.min(sum.quickestOtherSeconds, news.quickestOtherSeconds)
  sum.dropped += news.dropped
  sum.left += news.left
  sum.refusals += news.refusals
  sum.sends += news.sends
  sum.crowdAtRefusals += news.crowdAtRefusals
  sum.refusedBeside += news.refusedBeside
}
