/** Builds what the learner is told. */
import { LATENCY_OFFSET_SECONDS, type Observation, type RouteWork, ServiceLearner } from '@waiter/scaling'
import { type Facts, gatherFacts, type Knowledge } from '../src/learner/facts.ts'
import { RouteHistory } from '../src/learner/route-history.ts'
import { Sample } from '../src/learner/sample.ts'

export const NONE: number = Number.POSITIVE_INFINITY
/** The time between two observations. */
export const TICK = 0.1

export function workOf(changes: Partial<RouteWork> = {}): RouteWork {
  const counts = { inFlight: 0, streams: 0, waiting: 0, arrivals: 0, inFlightSeconds: TICK * (changes.inFlight ?? 0) }
  const ends = { answers: 0, logSeconds: 0, quickestSeconds: NONE, dropped: 0, left: 0 }
  const instants = { instants: 0, instantLogSeconds: 0, quickestOtherSeconds: changes.quickestSeconds ?? NONE }
  const sends = { sends: 0, refusals: 0, crowdAtRefusals: 0, refusedBeside: 0 }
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
  repeat(seconds, () => history.observe(work, TICK, false))
  return history
}

/** A route that has had 10 requests of 0.1 s in flight for a while. */
export function calmRoute(): RouteHistory {
  return feed(new RouteHistory(workOf()), 10, answered(10, 0.1))
}

/** A calm route that has then had this work for a while. */
export function routeAfter(seconds: number, work: RouteWork): RouteHistory {
  return feed(calmRoute(), seconds, work)
}

/** Returns a second in which these routes repeat their last tick. */
export function sampleOf(...routes: RouteHistory[]): Sample {
  const sample = new Sample()
  repeat(1, () => sample.add(routes, TICK))
  return sample
}

/** The facts of a warm service without a level, from the last tick of its routes. */
export function factsOf(routes: readonly RouteHistory[], changes: Partial<Observation & Knowledge> = {}): Facts {
  const seen = seenOf({ ...(changes as Partial<Observation>), routes: routes.map(({ work }) => work) })
  const { now = 100, isLevelKnown = false, isLevelFirm = false, isStarting = false, hasProbeWaited = false } = changes
  return gatherFacts(seen, { routes, now, isLevelKnown, isLevelFirm, isStarting, hasProbeWaited })
}

/** Shows the learner the same observation in each tick. */
export function pass(
  learner: ServiceLearner,
  seconds: number,
  routes: readonly RouteWork[] = [],
  changes: Partial<Observation> = {},
): ServiceLearner {
  repeat(seconds, () => learner.observe(seenOf({ routes, ...changes })))
  return learner
}

export const CALM: RouteWork = answered(10, 0.1)
/** No request is answered, and clients leave. */
export const STALL: RouteWork = workOf({ inFlight: 30, waiting: 50, arrivals: 10, dropped: 3 })

/** A service whose only route has been calm for a while. */
export function warmLearner(changes: Partial<Observation> = {}): ServiceLearner {
  return pass(new ServiceLearner(), 10, [CALM], changes)
}

/** Returns the lower one of the slots and the limit on routes. */
export function limitOf({ slots, routeLimit }: ServiceLearner): number {
  return Math.min(slots, routeLimit?.inFlight ?? NONE)
}
