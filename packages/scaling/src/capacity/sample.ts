import { FIRST_VARIANCE, longestBaseOf, type RouteHistory } from './route-history.ts'
import { FEW } from './tuning.ts'

/** What some routes have achieved together during one period. Latencies are geometric means, which tails hardly move. */
export class Sample {
  seconds = 0
  answers = 0
  dropped = 0
  /** True if the requests of some route usually stay far longer than its answers take. */
  isLasting = false
  #inFlightSeconds = 0
  #weighted = 0
  #logSeconds = 0
  #logSlowdown = 0
  #variance = 0

  get inFlight(): number {
    return this.#inFlightSeconds / this.seconds
  }

  get throughput(): number {
    return this.answers / this.seconds
  }

  /** The throughput in answers of the slowest route. Quicker ones count less, so a change of the mix hardly moves it. */
  get work(): number {
    return this.#weighted / this.seconds
  }

  /** This and the next three are not numbers without answers. */
  get latency(): number {
    return Math.exp(this.#logSeconds / this.answers)
  }

  /** The latency as a multiple of the base latency. */
  get slowdown(): number {
    return Math.exp(this.#logSlowdown / this.answers)
  }

  get waitSeconds(): number {
    return this.latency * (1 - 1 / this.slowdown)
  }

  /** The standard error of the logarithm of the latency. */
  get error(): number {
    return Math.sqrt(this.#variance) / this.answers
  }

  /** The requests in flight for each one that makes progress, if the base latency is right. */
  get crowding(): number {
    const queued = (this.throughput * Math.max(0, this.waitSeconds)) / this.inFlight
    // The slowest requests are missing from the latency, because their clients have left.
    return (this.isLasting ? 1 / Math.max(1 / FEW, 1 - queued) : this.slowdown) * (1 + this.dropped / this.answers)
  }

  /** Adds the last observation of these routes. */
  add(routes: readonly RouteHistory[], seconds: number): this {
    const longest = longestBaseOf(routes)
    this.seconds += seconds
    for (const { work, base = 0, variance, isUneven, isLasting } of routes) {
      this.isLasting ||= isLasting
      this.answers += work.answers
      this.dropped += work.dropped
      this.#inFlightSeconds += work.inFlightSeconds
      if (work.answers > 0) this.#weighted += (work.answers * Math.exp(base)) / longest
      this.#logSeconds += work.logSeconds
      this.#logSlowdown += isUneven ? 0 : work.logSeconds - work.answers * base
      this.#variance += work.answers * (isUneven ? Math.min(FIRST_VARIANCE, variance) : variance)
    }
    return this
  }

  /** Follows a change of the routes' base latency by this factor. */
  rebase(factor: number): void {
    this.#logSlowdown -= this.answers * Math.log(factor)
  }
}
