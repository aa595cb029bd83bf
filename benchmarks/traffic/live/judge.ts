/** Compares the contestants of a case route by route. */
import type { TrafficCase } from '../cases/traffic-case.ts'
import type { Figures } from './figures.ts'

/** A case is served well if every route gets this share of the answers that its application would give. */
const WELL_SERVED_SHARE = 0.97
/** A contestant does no harm if every route gets this share of what it gets without a learner. */
export const HARMLESS_RATIO = 0.97

export interface Comparison {
  /** The lowest ratio of a route's timely share to that of the other contestant, and that route. */
  readonly ratio: number
  readonly route: string
  /** The ratio of the instance times. */
  readonly cost: number
  /** True if there were several instances at once, and the other contestant had only one. */
  readonly isSplit: boolean
}

/** Returns NaN for a route without requests. */
export function timelyShare({ routes }: Figures, route: string): number {
  const { timely = 0, requests = 0 } = routes[route] ?? {}
  return timely / requests
}

/** Routes that fail by their nature say nothing here, and neither do those without requests. */
export function isServedWell({ scenario }: TrafficCase, run: Figures): boolean {
  const sound = scenario.routes.filter(route => route.failingShare === undefined && route.perSecondMax === undefined)
  return !sound.some(({ name }) => timelyShare(run, name) < WELL_SERVED_SHARE)
}

/** Clients that send one request after the other send different ones in each run, so shares are compared and not counts. */
export function compare(run: Figures, other: Figures): Comparison {
  const ratios = Object.keys(other.routes)
    .map(route => ({ route, ratio: timelyShare(run, route) / timelyShare(other, route) }))
    .filter(({ ratio }) => Number.isFinite(ratio))
  return {
    ...(ratios.sort((a, b) => a.ratio - b.ratio)[0] ?? { route: '', ratio: Number.NaN }),
    cost: run.instanceSeconds / other.instanceSeconds,
    isSplit: other.instancesMax === 1 && run.instancesMax > 1,
  }
}
