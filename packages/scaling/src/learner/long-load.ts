/**
 * Remembers how many requests a route with long requests had in flight while it kept up with its load (rule H7). After
 * a stall, the limit returns to that number at once. Steps of one round each would take a minute, and the requests that
 * pile up again by their nature would pass for a queue.
 */
import type { RouteWork } from './observation.ts'
import { Rate } from './rate.ts'
import { HEADROOM, IMPATIENT_SECONDS, LONG_SECONDS, MEMORY_SECONDS, NONE, PACE, UNEVEN_FACTOR } from './tuning.ts'

/** Requests are long if they take this time on average. The shorter ones of `faults` open a limit soon enough. */
const LONG_MEAN_SECONDS = 1
/** A load expires after this time, because capacity can shrink. The time covers two pauses of `long-requests`. */
const KEPT_SECONDS = 90

interface RouteState {
  /** True if clients leave, or the route has lately stalled. */
  readonly isHurt: boolean
  /** True if answers seem late. Among quick requests, long ones often give that impression. */
  readonly isStruggling: boolean
}

export class LongLoad {
  /** The remembered load is 0 if the route's requests are not long. Streams do not count. */
  inFlight = 0
  /** True if far quicker answers came among very long ones, as with pages among `polls`. A queue would delay them too. */
  isMixed = false
  readonly #arrivals = new Rate()
  readonly #answers = new Rate()
  readonly #busy = new Rate()
  /** The time without a wait or a loss, and the time for which long requests have kept up with their arrivals. */
  #calmSeconds = 0
  #steadySeconds = 0
  #ageSeconds = 0
  /** The time since an answer was far quicker than the mean. */
  #evenSeconds: number = NONE

  /** True if the route answers about as many requests as arrive. */
  get isKeepingUp(): boolean {
    return this.#answers.perSecond > PACE * this.#arrivals.perSecond
  }

  /** Uses only counts, by Little's law, because a mean latency says little about a mixture of requests. */
  observe(work: RouteWork, seconds: number, { isHurt, isStruggling }: RouteState): void {
    this.#ageSeconds += seconds
    if (this.#ageSeconds > KEPT_SECONDS) this.inFlight = 0
    this.#arrivals.add(work.arrivals, seconds, IMPATIENT_SECONDS)
    this.#answers.add(work.answers, seconds, IMPATIENT_SECONDS)
    this.#busy.add(work.inFlightSeconds - work.streams * seconds, seconds, IMPATIENT_SECONDS)
    const [inFlight, throughput] = [this.#busy.perSecond, this.#answers.perSecond]
    const isLong = inFlight > LONG_MEAN_SECONDS * throughput
    this.#evenSeconds = UNEVEN_FACTOR * work.quickestSeconds * throughput < inFlight ? 0 : this.#evenSeconds + seconds
    this.#calmSeconds = isHurt || work.waiting > 0 ? 0 : this.#calmSeconds + seconds
    if (isHurt || !isLong) this.#steadySeconds = 0
    // A flood of `faults` that drains has more answers than arrivals.
    const isSteady = this.isKeepingUp && throughput < HEADROOM * this.#arrivals.perSecond
    if (this.#calmSeconds === 0 || !isSteady) return
    this.#steadySeconds += seconds
    const isProven =
      this.#steadySeconds > MEMORY_SECONDS / 2 || (!isStruggling && this.#calmSeconds > IMPATIENT_SECONDS)
    if (work.answers === 0 || !isProven) return
    this.#ageSeconds = 0
    this.inFlight = isLong ? inFlight : 0
    this.isMixed = this.#evenSeconds < IMPATIENT_SECONDS && inFlight > LONG_SECONDS * throughput
  }
}
