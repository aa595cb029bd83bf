/**
 * Sends hardly anything to instances that work only for clients who have left, until they have finished that work (rule H7).
 * Most servers go on with such a request after the router has let go of it, so nobody can count them.
 */
import type { RouteHistory } from './route-history.ts'
import { Sample } from './sample.ts'
import { longLoadOf, sumOf, totalOf, usualInFlightOf, usualWorkOf } from './sums.ts'
import { FEW, HEADROOM, IMPATIENT_SECONDS, MANY, NONE, PATIENCE_SECONDS_MAX, SILENCE_SECONDS, SLOW } from './tuning.ts'

/** The share of quick requests is that of about so many requests. At first, the stuck ones of `mixed-threads` block all. */
const COUNTED_REQUESTS = 60
/** A limit that costs quick requests is given up after this time, also if it was lifted in between. The abandoned work of `faults` ends sooner. */
const FUTILE_SECONDS = 60

/** The limit is at least this share of the usual work, up to 4. With a limit of 1, one long request of `healthy` would hide the end. */
const USUAL_SHARE = 1 / 6

/** `queue` means that answers come again, but from a deep queue. `futile` means that the limit has cured nothing. */
export type StallVerdict = 'over' | 'queue' | 'futile'

export class Stall {
  seconds = 0
  /** What has happened since answers began to come again. */
  sample: Sample = new Sample()
  /** The routes that had no firm base latency at the beginning. */
  readonly unknown: readonly RouteHistory[]
  #answeredSeconds = 0
  /** When the load had fallen to under half of that which began the stall. */
  #ebbedAt: number = NONE
  /** The requests that were stuck at the beginning. */
  readonly stuck: number
  /** True if the stuck requests are of a kind that the route usually answers. Others may just be slower than their clients bear. */
  readonly #wereAnswered: boolean
  /** These add up, so that the quick answers at the end of a stall do not bring the limit back to the stuck requests. */
  #halvings = 0
  #counts: { sends: number; quick: number }
  /** When a client last left, and the requests that have been sent since. */
  #lastDrop = { at: 0, sends: 0 }
  /** When a client last left, or a request was last sent. */
  #movedAt = 0

  constructor(routes: readonly RouteHistory[]) {
    this.unknown = routes.filter(route => !route.hasFirmBase)
    this.stuck = totalOf(routes, 'inFlight') - totalOf(routes, 'streams')
    this.#wereAnswered = routes.some(route => route.instants.areLeftOut)
    const leftOut = sumOf(routes, route => route.instants.leftOutRate.perSecond)
    const prompt = routes.filter(route => !route.isSilent && route.recentSeconds <= IMPATIENT_SECONDS)
    this.#counts = {
      sends: 1 + leftOut + sumOf(routes, route => route.arrivals.perSecond),
      quick: leftOut + sumOf(prompt, route => route.answers.perSecond),
    }
  }

  /**
   * Quick requests may share a route with the stuck ones. At first, the limit holds back no more of them than are stuck
   * anyway. That may never end the stall. So if the route usually answers the stuck kind, the limit keeps halving. It
   * halves more slowly if the share of quick requests is higher. If the stall outlasts the load that began it, abandoned
   * work is the likely cause, and the limit halves each second.
   */
  get limit(): number {
    const { sends, quick } = this.#counts
    const halvings = this.#halvings + Math.max(0, this.seconds - this.#ebbedAt)
    return (this.stuck * Math.max(0, Math.min(1, 2 - sends / quick))) / 2 ** halvings
  }

  /** Returns the limit, raised to the minimum that these routes need to show the end of the stall. */
  limitFor(routes: readonly RouteHistory[]): number {
    return Math.round(Math.max(1, Math.min(FEW, USUAL_SHARE * usualWorkOf(routes)), this.limit))
  }

  get #halvingSeconds(): number {
    const { sends, quick } = this.#counts
    return Math.max(1, (quick / Math.max(0, sends - quick)) ** 2) || 1
  }

  /** @param limit the limit that is in force */
  observe(routes: readonly RouteHistory[], report: Sample, limit: number): StallVerdict | undefined {
    const inFlight = totalOf(routes, 'inFlight')
    // If the limit is given as slots, requests may get those of other routes. Their number then never falls to it.
    const isDraining = inFlight > HEADROOM * limit + FEW && totalOf(routes, 'sends') === 0
    this.#count(routes, report, isDraining)
    // Requests may also end with errors, which are no answers.
    const isMoving = this.#lastDrop.sends > FEW || inFlight + totalOf(routes, 'waiting') === 0
    // The only slot may have gone to a request that hangs, and whose client waits for ever.
    if (this.seconds > (isMoving ? this.#lastDrop.at : this.#movedAt) + PATIENCE_SECONDS_MAX) return 'over'
    const { answers, seconds, throughput } = this.sample
    const isUseful = seconds > SILENCE_SECONDS / 2 && FEW * this.#answeredSeconds > this.sample.inFlight * seconds
    const isAnswering = report.answers > 0 && answers > 1 && isUseful
    const isNearlyDone = inFlight < throughput && FEW * this.sample.dropped < answers
    // The route's usual long polls are no queue.
    const areUsual = inFlight <= Math.max(longLoadOf(routes), Math.min(MANY, usualInFlightOf(routes)))
    if (isAnswering && (!isDraining || isNearlyDone || areUsual)) return 'over'
    if (isAnswering && seconds > 1 && inFlight > IMPATIENT_SECONDS * throughput) return 'queue'
    const { sends, quick } = this.#counts
    const isCostly = this.limit > 0 || (!this.#wereAnswered && 2 * FEW * quick > sends)
    return isCostly && routes.every(route => route.losses.heldSeconds > FUTILE_SECONDS) ? 'futile' : undefined
  }

  #count(routes: readonly RouteHistory[], { seconds, answers, dropped }: Sample, isDraining: boolean): void {
    const sends = totalOf(routes, 'sends')
    const outstanding = totalOf(routes, 'inFlight') - totalOf(routes, 'streams') + totalOf(routes, 'waiting')
    this.seconds += seconds
    if (this.#wereAnswered) this.#halvings += seconds / this.#halvingSeconds
    if (dropped > 0 && this.stuck > MANY + SLOW * outstanding) this.#ebbedAt = Math.min(this.#ebbedAt, this.seconds)
    for (const { losses } of routes) losses.heldSeconds += seconds
    if (dropped > 0) this.#lastDrop = { at: this.seconds, sends: 0 }
    this.#lastDrop.sends += sends
    if (dropped + sends > 0) this.#movedAt = this.seconds
    const [leftOut, kept] = [sumOf(routes, route => route.instants.leftOut), Math.exp(-sends / COUNTED_REQUESTS)]
    const quick = routes.filter(({ losses, work }) => losses.answeredSeconds < SILENCE_SECONDS * work.answers)
    this.#counts.sends = kept * this.#counts.sends + sends + leftOut
    this.#counts.quick = kept * this.#counts.quick + leftOut + sumOf(quick, ({ work }) => work.answers)
    // The clients of a queue that drains leave anyway.
    if (dropped > 0 && (!isDraining || this.sample.answers === 0)) {
      this.sample = new Sample()
      this.#answeredSeconds = 0
    } else if (answers + this.sample.answers > 0) {
      this.sample.add(routes, seconds)
      this.#answeredSeconds += sumOf(routes, ({ losses, work }) => losses.answeredSeconds + work.streams * seconds)
    }
  }
}
