/** Builds what the learner is told. */
import { LATENCY_OFFSET_SECONDS, type Observation, type RouteWork } from '@waiter/scaling'
import { RouteHistory } from '../src/learner/route-history.ts'

export const NONE: number = Number.POSITIVE_INFINITY
/** The time between two observations. */
export const TICK = 0.1

export function workOf(changes: Partial<RouteWork> = {}): RouteWork {
  const counts = { inFlight: 0, streams: 0, waiting: 0, arrivals: 0, inFlightSeconds: TICK * (changes.inFlight ?? 0) }
  const ends = { answers: 0, logSeconds: 0, quickestSeconds: NONE, dropped: 0, left: 0 }
  const instants = { instants: 0, instantLogSeconds: 0, quickestOtherSeconds: changes.quickestSeconds ?? NONE }
  const sends = { sends: 0, refusals: 0, crowdAtSends: 0, crowdAtRefusals: 0, refusedBeside: 0 }
  return { route: '/', ...counts, ...ends, ...instants, ...sends, ...changes }
}

/** A tick in which so many requests arrive, and as many are answered after `latency` seconds. */
export function answered(answers: number, latency: number, changes: Partial<RouteWork> = {}): RouteWork {
  const logSeconds = answers * Math.log(latency + LATENCY_OFFSET_SECONDS)
  const counts = { answers, arrivals: answers, sends: answers, inFlight: Math.round((answers * latency) / TICK) }
  return workOf({ ...counts, logSeconds, quickestSeconds: answers > 0 ? latency : NONE, ...changes })
}

/** A tick of a service with `auto-tune`. The totals follow from its routes. */
export function seenOf(changes: Partial<Observation> = {}): Observation {
  const { routes = [], healthy = 1 } = changes
  const inFlight = routes.reduce((sum, route) => sum + route.inFlight, 0)
  const waiting = routes.reduce((sum, route) => sum + route.waiting, 0)
  const requests = { outstanding: inFlight + waiting, waiting, fullest: Math.ceil(inFlight / Math.max(1, healthy)) }
  const instances = { healthy, requested: Math.max(1, healthy), held: 0, filledCores: 0, probeSeconds: 0 }
  return { seconds: TICK, routes, ...requests, ...instances, concurrencyLevel: 250, isTuned: true, ...changes }
}

export function repeat(seconds: number, tick: () => void): void {
  for (let count = Math.round(seconds / TICK); count > 0; count--) tick()
}

/** Shows the route the same work in each tick. */
export function feed(history: RouteHistory, seconds: number, work: RouteWork): RouteHistory {
  repeat(seconds, () => history.observe(work, TICK, work.inFlight, 'none'))
  return history
}

/** A route that has had 10 requests of 0.1 s in flight for a while. */
export function calmRoute(): RouteHistory {
  return feed(new RouteHistory(workOf()), 10, answered(10, 0.1))
}
