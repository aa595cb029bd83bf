/** The level and the trend of the demand, from the arrivals. Unlike the outstanding requests, they do not grow with a queue. */
import type { Costs } from './adaptive-accounts.ts'
import { clamp } from './decision.ts'

export interface Demand {
  /** Arrivals per second, as moving averages. Each averages the one before it, so it lags by one more `lagSeconds`. */
  readonly recent: number
  readonly earlier: number
  readonly earliest: number
  readonly lagSeconds: number
  /** The service time that turns these rates into requests in flight. */
  readonly serviceSeconds: number
  /** The mean of the outstanding requests over one lag. The variance covers the same time. */
  readonly mean: number
  readonly variance: number
  /** Their highest average between two decisions. It fades within a lag. */
  readonly peak: number
}

const LAG_SECONDS_MIN = 5
/** Requests that never end make the service time grow without limit. The past must still fade. */
const LAG_SECONDS_MAX = 60
/** The load takes a service time to change, so an average must span several. */
const LAG_SERVICE_TIMES = 6
/** A rise of up to this many standard deviations is chance. */
const CHANCE_DEVIATIONS = 1.5
/** The measured variance is rough. The load counts as random unless it is this many times smaller than that of random load. */
const VARIANCE_TOLERANCE = 2

/** Random demand that has long kept `load` requests in flight. */
export function steadyDemand(load: number, serviceSeconds: number): Demand {
  const rate = load / serviceSeconds
  return {
    recent: rate,
    earlier: rate,
    earliest: rate,
    lagSeconds: LAG_SECONDS_MIN,
    serviceSeconds,
    mean: load,
    variance: load,
    peak: load,
  }
}

/** Books `seconds` with an average of `load` outstanding requests, and the arrivals at their end. */
export function followDemand(
  before: Demand,
  arrivals: number,
  load: number,
  seconds: number,
  serviceSeconds: number,
): Demand {
  const lagSeconds = clamp(LAG_SECONDS_MIN, LAG_SECONDS_MAX, LAG_SERVICE_TIMES * serviceSeconds)
  const lags = seconds / lagSeconds
  const kept = Math.exp(-lags)
  const square = (load - before.mean) ** 2
  return {
    recent: before.recent * kept + arrivals / lagSeconds,
    earlier: (before.earlier + before.recent * lags) * kept,
    earliest: (before.earliest + (before.earlier + (before.recent * lags) / 2) * lags) * kept,
    lagSeconds,
    serviceSeconds,
    mean: load + (before.mean - load) * kept,
    variance: square + (before.variance - square) * kept,
    peak: Math.max(load, load + (before.peak - load) * kept),
  }
}

/** The mean load, without the part that only a queue explains. */
export function usualLoadOf(demand: Demand): number {
  return Math.min(demand.mean, demand.earlier * demand.serviceSeconds)
}

/** The requests in flight after `seconds`, if the demand has risen for two lags and goes on like that. Otherwise 0. */
export function forecastRise(
  { recent, earlier, earliest, lagSeconds, serviceSeconds }: Demand,
  seconds: number,
): number {
  const chance = CHANCE_DEVIATIONS * Math.sqrt(earlier / (4 * lagSeconds))
  const risePerLag = Math.min(recent - earlier, earlier - earliest) - chance
  return risePerLag > 0 ? (recent + risePerLag * (1 + seconds / lagSeconds)) * serviceSeconds : 0
}

/**
 * The instances that are worth keeping for the usual load and its random peaks. An account cannot tell if requests are long:
 * it is empty before the next peak comes.
 *
 * With random arrivals, the load is about normal, and its variance is its mean. Spare slots pay up to the load at which the
 * density falls to 1 / `gain`. The gain is the waiting that they prevent, or the cold starts if those cost less.
 */
export function computeReserve(demand: Demand, slots: number, costs: Costs): number {
  const load = usualLoadOf(demand)
  const deviation = Math.sqrt(Math.min(load, VARIANCE_TOLERANCE * demand.variance))
  const gain = Math.min(costs.price * slots, (costs.coldStart * deviation) / demand.serviceSeconds)
  const squaredDeviations = 2 * Math.log(gain / Math.sqrt(2 * Math.PI))
  return squaredDeviations > 0 ? Math.round((load + deviation * Math.sqrt(squaredDeviations)) / slots) : 0
}
