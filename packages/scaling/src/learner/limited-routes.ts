/** Decides which routes stay under a limit that they share with others. */
import type { RouteHistory } from './route-history.ts'
import type { Stall } from './stall.ts'
import { MANY, MEMORY_SECONDS, NONE, PATIENCE_SECONDS_MAX, SILENCE_SECONDS } from './tuning.ts'

/** A route is freed from the limit of a cold start after this time without an answer. Longer would delay the `polls` of `healthy`. */
const COLD_SECONDS = 2 * SILENCE_SECONDS
/** More arrivals in a second would flood a small database of `faults` before its first answer. `slow-calls` has fewer. */
const FLOOD_PER_SECOND = 2 * MANY

export interface ColdStart {
  readonly ageSeconds: number
  /** True while a probe waits inside the instance. A request that went free would only wait there too. */
  readonly isProbeHeld: boolean
}

/** A route whose answers take longer than the first moments of a cold start goes free. */
export function staysInColdStart(
  route: RouteHistory,
  isLimited: boolean,
  { ageSeconds, isProbeHeld }: ColdStart,
): boolean {
  if (ageSeconds < COLD_SECONDS || route.baseSeconds < (isLimited ? NONE : COLD_SECONDS)) return true
  const isBusy = route.work.inFlight > 0 && route.arrivals.perSecond > FLOOD_PER_SECOND
  return isLimited && (isProbeHeld || (isBusy && ageSeconds < COLD_SECONDS + SILENCE_SECONDS))
}

/** Long polls would come to fill a limit that they share with quick requests, and a stall leaves no room for any route. */
export function isWell(route: RouteHistory, stall: Stall | undefined): boolean {
  const mayLeaveStall = stall !== undefined && (stall.seconds > PATIENCE_SECONDS_MAX || !mayFlood(route))
  return !isTroubled(route) && (route.isLong || (mayLeaveStall && route.work.answers > 0))
}

/** Returns true if little is known about a route, and all its waiting requests would flood an instance. */
export function mayFlood({ hasFirmBase, work }: RouteHistory): boolean {
  return !hasFirmBase && work.waiting > MANY
}

/** Returns true if many of a route's clients have left for a while, including those who never got a slot. */
export function isShutOut({ losses }: RouteHistory): boolean {
  return losses.losingSeconds > MEMORY_SECONDS
}

export function isTroubled(route: RouteHistory): boolean {
  return route.isStruggling || route.isLosing
}
