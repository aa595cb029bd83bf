/** A rate lasts if it has held for this many periods, each of at least this length. */
const PERIODS = 3
const PERIOD_SECONDS = 0.09
/** A burst counts as if it were spread over this time, or over the time of one request if that is longer. */
const BURST_SECONDS = 2
const PEAK_SECONDS = 60

/** Estimates how many requests a second will go on arriving. A single burst of short requests is soon over. */
export class ArrivalRate {
  readonly #rates = new Array<number>(PERIODS).fill(0)
  #next = 0
  #seconds = 0
  #arrivals = 0
  #spread = 0
  /** The highest `lasting` of about the last minute. */
  peak = 0

  add(arrivals: number, seconds: number, requestSeconds: number): void {
    const spreadSeconds = Math.max(BURST_SECONDS, requestSeconds)
    this.#spread = this.#spread * Math.exp(-seconds / spreadSeconds) + arrivals / spreadSeconds
    this.peak = Math.max(this.lasting, this.peak * Math.exp(-seconds / PEAK_SECONDS))
    this.#arrivals += arrivals
    this.#seconds += seconds
    if (this.#seconds < PERIOD_SECONDS) return
    this.#rates[this.#next] = this.#arrivals / this.#seconds
    this.#next = (this.#next + 1) % PERIODS
    this.#arrivals = 0
    this.#seconds = 0
  }

  /** The rate without bursts. */
  get steady(): number {
    return Math.min(...this.#rates)
  }

  get lasting(): number {
    return Math.max(this.#spread, this.steady)
  }
}
