import { FIRST_VARIANCE, type RouteHistory } from './route-history.ts'
import { FEW } from './tuning.ts'

/** What some routes have achieved together during one period. Latencies are geometric means, which tails hardly move. */
export class Sample {
  seconds = 0
  answers = 0
  dropped = 0
  #sends = 0
  #inFlightSeconds = 0
  #baseSeconds = 0
  #logSeconds = 0
  #logSlowdown = 0
  #variance = 0

  get inFlight(): number {
    return this.#inFlightSeconds / this.seconds
  }

  get throughput(): number {
    return this.answers / this.seconds
  }

  /** The requests in flight that this throughput needs without a queue. Unlike throughput, it weighs routes by their cost. */
  get work(): number {
    return this.#baseSeconds / this.seconds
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

  /** True if requests stay far longer than the answers took, as streams do, or long requests among quick ones. */
  get isLasting(): boolean {
    const explained = Math.max(this.#sends, this.answers) * this.latency
    return this.dropped === 0 && this.#inFlightSeconds > FEW * explained
  }

  /** The requests in flight for each one that makes progress, if the base latency is right. */
  get crowding(): number {
    if (this.isLasting) return 1 / Math.max(1 / FEW, 1 - (this.throughput * this.waitSeconds) / this.inFlight)
    // The slowest requests are missing from the latency, because their clients have left.
    return this.slowdown * (1 + this.dropped / this.answers)
  }

  /** Adds the last observation of these routes. */
  add(routes: readonly RouteHistory[], seconds: number): this {
    this.seconds += seconds
    for (const { work, base = 0, variance, isUneven } of routes) {
      this.answers += work.answers
      this.dropped += work.dropped
      this.#sends += work.sends
      this.#inFlightSeconds += work.inFlightSeconds
      this.#baseSeconds += work.answers * Math.exp(base)
      this.#logSeconds += work.logSeconds
      this.#logSlowdown += isUneven ? 0 : work.logSeconds - work.answers * base
      this.#variance += work.answers * (isUneven ? Math.min(FIRST_VARIANCE, variance) : variance)
    }
    return this
  }

  /** Follows a change of the routes' base latency by this factor. */
  rebase(factor: number): void {
    this.#baseSeconds *= factor
    this.#logSlowdown -= this.answers * Math.log(factor)
  }
}
