import { LATENCY_OFFSET_SECONDS } from './observation.ts'
import { FIRST_VARIANCE, type RouteHistory } from './route-history.ts'
import { sumOf } from './sums.ts'
import { FEW, HARMLESS_SECONDS, IMPATIENT_SECONDS, NONE, SLOW } from './tuning.ts'

/** What one route has achieved. Answers that came beside a far quicker one are `uneven`, and count as prompt. */
interface Part {
  readonly route: RouteHistory
  answers: number
  uneven: number
  logSeconds: number
  evenLogSeconds: number
  inFlightSeconds: number
  quickestSeconds: number
}

/**
 * What some routes have achieved together during one period. A route's latency is a geometric mean, which tails hardly
 * move. Routes count by the time that they take, so many quick answers do not hide a route that fills the instances.
 * Figures that rest on base latencies follow later changes of those, so that two samples can always be compared.
 */
export class Sample {
  seconds = 0
  answers = 0
  dropped = 0
  /** The requests that have arrived, less those that have ended at an instance. */
  growth = 0
  /** True if that holds for some route. */
  isLasting = false
  isScattered = false
  readonly #parts: Part[] = []

  /** It is never 0, because its logarithm is used. */
  get inFlight(): number {
    return Math.max(LATENCY_OFFSET_SECONDS, this.#sum(part => part.inFlightSeconds) / this.seconds)
  }

  get throughput(): number {
    return this.answers / this.seconds
  }

  /** The requests in flight that would give this throughput without a queue. */
  get work(): number {
    return this.#sum(baseSecondsOf) / this.seconds
  }

  /** The answers of the routes that fill the instances. They tell how much chance is in `work`. */
  get count(): number {
    const weighted = this.#sum(part => part.answers * part.inFlightSeconds)
    const busy = this.#sum(part => (part.route.base === undefined ? 0 : part.inFlightSeconds))
    return busy > 0 ? weighted / busy : this.answers
  }

  /** True if so many clients have left that a long tail does not explain it. */
  get isLosing(): boolean {
    return this.dropped >= FEW - 1 && (FEW - 1) * this.dropped > this.answers
  }

  /** True if requests take far longer than usual, and longer than most clients wait. */
  get isTooSlow(): boolean {
    return this.latency > IMPATIENT_SECONDS && this.slowdown > FEW && !this.isLasting && !this.isScattered
  }

  /** This and all further figures are not numbers without answers. */
  get latency(): number {
    return this.#sum(part => secondsOf(part) ** 2 / (part.answers || 1)) / this.#sum(secondsOf)
  }

  /** The latency as a multiple of the base latency. */
  get slowdown(): number {
    return this.#sum(evenSecondsOf) / this.#sum(baseSecondsOf)
  }

  /** A queue delays every request. Long requests among short ones raise only the mean. */
  get waitSeconds(): number {
    return Math.min(this.latency * (1 - 1 / this.slowdown), this.isLasting ? SLOW * this.#quickestSeconds : NONE)
  }

  /** The standard error of the logarithm of the latency. */
  get error(): number {
    const varianceOf = ({ route, uneven }: Part): number => Math.min(route.variance, uneven > 0 ? FIRST_VARIANCE : NONE)
    const variance = this.#sum(part => (secondsOf(part) ** 2 * varianceOf(part)) / (part.answers || 1))
    return Math.sqrt(variance) / this.#sum(secondsOf)
  }

  /**
   * The logarithm of the requests in flight, divided by those that the answers explain by Little's law. It is positive
   * while the slower requests have not ended yet, or if their clients have left.
   */
  get gap(): number {
    const explained = this.#sum(part => secondsOf(part) * Math.exp(Math.min(1, part.route.variance) / 2))
    return Math.log((this.inFlight * this.seconds + this.answers * LATENCY_OFFSET_SECONDS) / explained)
  }

  /**
   * The requests in flight for each one that makes progress, if the base latency is right. After a change of the limit,
   * the latency lags behind and Little's law runs ahead, so the truth lies between them.
   */
  get crowding(): number {
    if (!this.isLasting) return this.isScattered ? this.inFlight / this.work : this.slowdown * Math.exp(this.gap / 2)
    const queued = this.waitSeconds > HARMLESS_SECONDS / 2 ? this.#sum(evenSecondsOf) / this.seconds - this.work : 0
    return (1 + this.dropped / this.answers) / Math.max(1 / FEW, 1 - Math.max(0, queued) / this.inFlight)
  }

  /** The standard error of the logarithm of `crowding`. */
  get crowdingError(): number {
    if (this.isLasting) return this.error
    return this.isScattered ? Math.sqrt(1.5 / this.count) : Math.hypot(this.error, this.gap / 3)
  }

  /** The quick answers of one route must not hide the queue of a busier one that has no long requests. */
  get #quickestSeconds(): number {
    const [busiest] = this.#parts.toSorted((a, b) => secondsOf(b) - secondsOf(a))
    if (busiest?.route.isLasting === false) return busiest.quickestSeconds
    return Math.min(...this.#parts.map(part => part.quickestSeconds))
  }

  /** Adds the last observation of these routes. */
  add(routes: readonly RouteHistory[], seconds: number): this {
    this.seconds += seconds
    for (const route of routes) {
      const [{ answers, dropped, logSeconds, quickestSeconds, inFlightSeconds }, part] = [
        route.work,
        this.#partOf(route),
      ]
      this.isLasting ||= route.isLasting
      this.isScattered ||= route.isScattered
      this.answers += answers
      this.dropped += dropped
      this.growth += route.growth
      part.quickestSeconds = Math.min(part.quickestSeconds, quickestSeconds)
      part.answers += answers
      part.logSeconds += logSeconds
      part.inFlightSeconds += inFlightSeconds
      if (route.isUneven) part.uneven += answers
      else part.evenLogSeconds += logSeconds
    }
    return this
  }

  #partOf(route: RouteHistory): Part {
    const known = this.#parts.find(part => part.route === route)
    if (known !== undefined) return known
    this.#parts.push({
      route,
      answers: 0,
      uneven: 0,
      logSeconds: 0,
      evenLogSeconds: 0,
      inFlightSeconds: 0,
      quickestSeconds: NONE,
    })
    return this.#parts.at(-1)!
  }

  #sum(read: (part: Part) => number): number {
    return sumOf(this.#parts, read)
  }
}

/** Returns the time that all answers of a route have taken. */
function secondsOf({ answers, logSeconds }: Part): number {
  return answers && answers * Math.exp(logSeconds / answers)
}

/** Returns the same, but counts uneven answers at the base latency. */
function evenSecondsOf({ route, answers, uneven, evenLogSeconds }: Part): number {
  return answers && answers * Math.exp((evenLogSeconds + uneven * (route.base ?? 0)) / answers)
}

/** Returns the time that they would have taken without a queue. */
function baseSecondsOf({ route, answers }: Part): number {
  return route.base === undefined ? 0 : answers * route.baseSeconds
}
