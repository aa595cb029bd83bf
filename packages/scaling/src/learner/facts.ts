/** Turns one observation into the facts from which all rules of the learner decide. */
import type { Observation } from './observation.ts'
import type { RouteHistory } from './route-history.ts'
import type { Signs } from './route-signs.ts'
import { sumOf } from './sums.ts'

export type Routes = readonly RouteHistory[]

/**
 * What shows a queue for certain: a probe is `blocked` inside an instance, the backlog of a cold start is a `flood`, more load
 * has `overrun` a route, or further instances have brought a late one `no-gain`. Any other suspect may have a slow dependency.
 */
export type Evidence = 'blocked' | 'flood' | 'overrun' | 'no-gain'

/** The learner adds this knowledge from earlier observations to the present one. */
export interface Knowledge {
  readonly now: number
  readonly routes: Routes
  /** True if the requests that an instance works on at once are stated, learned or chosen by the owner. */
  readonly isLevelKnown: boolean
  /** True if that rests on more than a gain in answers. Slots then keep a queue out of the instances. */
  readonly isLevelFirm: boolean
  /** True if further instances have not helped. */
  readonly hasGrowthFailed: boolean
  /** True while routers may still be releasing the backlog of a cold start. */
  readonly isStarting: boolean
  /** True if a probe has lately waited inside an instance. At a known level, all workers are busy on purpose. */
  readonly hasProbeWaited: boolean
  /** Set if all instances together were counted to work on only so many requests at once. */
  readonly sharedWorkers: number | undefined
  /** True if all instances together were seen to work on several times as many requests as one. */
  readonly doWorkersAddUp: boolean
}

export interface Facts extends Omit<Observation, 'routes'>, Knowledge {
  /** The routes that are late or lose clients. With a blocked instance or a flood, that is all which have requests. */
  readonly suspects: Routes
  readonly evidence: Evidence | undefined
  readonly inFlight: number
  /** True if routers have a queue. */
  readonly hasQueue: boolean
}

/** A probe that waits this long shows a blocked instance, even if no route seems late yet. */
const BLOCKED_SECONDS = 0.2
/**
 * A backlog floods a route that is this slow, with so many requests beyond twice its work. A longer base may be too low. A
 * silence counts only after answers of the least slowdown, because long polls may fill the window of a slow start.
 */
const FLOOD = { slowdown: 1.6, requests: 8, baseSeconds: 0.5, leastSlowdown: 1.3 }

export function gatherFacts(seen: Omit<Observation, 'routes'>, known: Knowledge): Facts {
  const { routes, isLevelKnown } = known
  const hasQueue = isQueue(seen.waiting, routes)
  const hasBacklog = known.isStarting && hasQueue && !isLevelKnown
  const troubled = routes.filter(route => route.signs.isSuspect || (hasBacklog && isFlooded(route)))
  const isInside = known.hasProbeWaited && !isLevelKnown
  const found: readonly (readonly [Evidence, boolean])[] = [
    ['blocked', isInside && (seen.probeSeconds > BLOCKED_SECONDS || troubled.length > 0 || hasBacklog)],
    [
      'flood',
      hasBacklog &&
        troubled.some(
          ({ latency }) => latency.baseSeconds < FLOOD.baseSeconds && latency.slowdown > FLOOD.leastSlowdown,
        ),
    ],
    ['no-gain', known.sharedWorkers !== undefined && troubled.length > 0],
    ['overrun', !known.isLevelFirm && someHave(troubled, 'isOverrun')],
    ['no-gain', known.hasGrowthFailed && hasQueue && someHave(troubled, 'isLate')],
  ]
  const evidence = found.find(([, isFound]) => isFound)?.[0]
  const isAffected = (route: RouteHistory): boolean =>
    route.idleSeconds === 0 && (evidence === 'blocked' || (evidence === 'flood' && !isUnanswered(route)))
  const suspects = routes.filter(route => troubled.includes(route) || isAffected(route))
  return { ...seen, ...known, suspects, evidence, inFlight: seen.outstanding - seen.waiting, hasQueue }
}

function isFlooded({ latency, inFlight, working }: RouteHistory): boolean {
  return latency.slowdown > FLOOD.slowdown && inFlight > FLOOD.requests + 2 * working
}

/** A route's requests are probably long by nature if none has been answered after this time. */
const UNANSWERED_SECONDS = 0.9

export function isUnanswered({ all }: RouteHistory): boolean {
  return all.base === undefined && all.silentSeconds > UNANSWERED_SECONDS
}

/** Routers have a queue if more requests wait than these, plus those that are answered in this time. */
const QUEUE = { requests: 2, seconds: 0.25 }

export function isQueue(waiting: number, routes: Routes): boolean {
  return waiting > QUEUE.requests + QUEUE.seconds * answersOf(routes)
}

export function someHave(routes: Routes, sign: keyof Signs): boolean {
  return routes.some(route => route.signs[sign])
}

/** Returns the sum of one figure of the last observation. */
export function totalOf(
  routes: Routes,
  figure: 'inFlight' | 'streams' | 'waiting' | 'dropped' | 'answers' | 'arrivals' | 'sends',
): number {
  return sumOf(routes, route => route.work[figure])
}

/** Returns the requests in flight, without streams that have had their answer. Those do not queue. */
export function inFlightOf(routes: Routes): number {
  return sumOf(routes, route => route.inFlight)
}

/** Returns the answers in a second. */
export function answersOf(routes: Routes): number {
  return sumOf(routes, route => route.all.rate.perSecond)
}

/** Returns the longest time that the requests of a route now seem to spend in a queue. */
export function longestDelayOf(routes: Routes): number {
  return Math.max(0, ...routes.map(({ latency }) => Math.max(latency.delaySeconds, latency.silentSeconds)))
}
