/** Adds up the figures of several routes. */
import type { RouteHistory } from './route-history.ts'
import { SLOW } from './tuning.ts'

/** The load of `healthy` seldom grows by this factor just when its dependency becomes slow. */
const OVERRUN_FACTOR = 3

type Routes = readonly RouteHistory[]

export function sumOf<Item>(items: readonly Item[], read: (item: Item) => number): number {
  let sum = 0
  for (const item of items) sum += read(item)
  return sum
}

/** Returns the sum of one figure of the last observation. */
export function totalOf(routes: Routes, figure: 'inFlight' | 'streams' | 'waiting' | 'sends' | 'left'): number {
  return sumOf(routes, route => route.work[figure])
}

/** Returns the longest base latency of the routes that have answered, or 0. */
export function longestBaseOf(routes: Routes): number {
  return Math.max(0, ...routes.map(route => (route.base === undefined ? 0 : route.baseSeconds)))
}

/** Returns the requests in flight that these rates of answers need without a queue. */
export function workOf(routes: Routes, perSecond: (route: RouteHistory) => number): number {
  return sumOf(routes, route => (route.base === undefined ? 0 : perSecond(route) * route.baseSeconds))
}

export function usualWorkOf(routes: Routes): number {
  return workOf(routes, route => route.usualThroughput)
}

/** Returns true if the load has grown to several times the usual one, and most of it gets no answer. No limit can cause the former. */
export function isOverrun(routes: Routes): boolean {
  const offered = workOf(routes, route => route.arrivals.perSecond)
  const least = Math.max(OVERRUN_FACTOR * usualWorkOf(routes), SLOW * workOf(routes, route => route.answers.perSecond))
  return offered > least && routes.some(route => route.hasFirmBase)
}

/** Returns the routes' long load. It may be a steady queue, so it counts only after a stall, or among quick answers. */
export function longLoadOf(routes: Routes): number {
  return sumOf(routes, ({ losses, longLoad }) =>
    losses.lostInStallSeconds > 0 || longLoad.isMixed ? longLoad.inFlight : 0,
  )
}

/** Returns the requests that these routes have had in flight without a queue. */
export function usualInFlightOf(routes: Routes): number {
  return sumOf(routes, route => route.usualInFlight)
}
