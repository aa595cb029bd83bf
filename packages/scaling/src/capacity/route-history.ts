/** Knows what is usual for one route, and whether its requests may be queueing behind the router now (rules H1 and H2). */
import { clamp } from '../policies/decision.ts'
import { LATENCY_OFFSET_SECONDS, type RouteWork } from './observation.ts'
import { Rate } from './rate.ts'
import { FEW, HEADROOM, MANY, MEMORY_SECONDS, NONE, SILENCE_SECONDS, SLOW } from './tuning.ts'

/** The variance of the logarithm of a latency, until it is measured. With less, the tails of `healthy` pass for queues. */
export const FIRST_VARIANCE = 0.3
/** A route is crowded with this many requests beyond its usual peaks. A few `uploads` more prove nothing. */
const CROWD = 6
/** A queue delays every request. So an answer that is this much quicker than the others refutes one, as in `polls`. */
const UNEVEN_FACTOR = 10
/** A route that was slow without a queue may lose clients for this long before it is tested again, as `slow-calls` does. */
const EXCUSED_SECONDS = 300

export class RouteHistory {
  work: RouteWork
  /** The logarithm of the latency of a request that does not queue. It is undefined until the first answer. */
  base: number | undefined
  variance: number = FIRST_VARIANCE
  readonly arrivals: Rate = new Rate()
  readonly answers: Rate = new Rate()
  /** The requests in flight, the throughput, and the requests of other routes in flight, while this one was not slow. */
  usualInFlight = 0
  usualThroughput = 0
  usualOthers = 0
  /** For how long the route has had no request. */
  idleSeconds = 0
  /** The logarithm of the latency of the last few answers. */
  #recent = 0
  #last = { mean: 0, answers: 0, reports: 2 }
  /** The answers that count towards the base only if a quick one follows them soon. */
  #doubtful = { answers: 0, logSeconds: 0 }
  /** The answers that the base rests on, and the time that the usual figures rest on. */
  #baseAnswers = 0
  #usualSeconds = 0
  readonly #usualBusy = new Rate()
  readonly #usualSends = new Rate()
  #silentSeconds = 0
  #evenSeconds = NONE
  #excusedSeconds = 0
  /** The clients that have lately left an instance, less a share of the answers. */
  #lost = 0

  constructor(work: RouteWork) {
    this.work = work
  }

  /** It is infinite until the first answer. */
  get baseSeconds(): number {
    return Math.exp(this.base ?? NONE)
  }

  /** False while the base rests on only a few answers. */
  get hasFirmBase(): boolean {
    return this.#baseAnswers >= MANY / 2
  }

  get recentSeconds(): number {
    return Math.exp(this.#recent)
  }

  /** True if the route has just had a quick answer among slow ones. */
  get isUneven(): boolean {
    return this.#evenSeconds <= SILENCE_SECONDS
  }

  /** True if requests usually stay far longer than the answers take, as streams do, or long requests among quick ones. */
  get isLasting(): boolean {
    return this.#usualBusy.perSecond > FEW * this.#usualSends.perSecond + 1
  }

  get isSlow(): boolean {
    return this.recentSeconds > SLOW * this.baseSeconds && !this.isUneven
  }

  get isSilent(): boolean {
    return this.#silentSeconds > Math.max(SILENCE_SECONDS, SLOW * this.baseSeconds)
  }

  /** True if several clients have lately left while an instance had their request. */
  get isLosing(): boolean {
    return this.#lost > FEW / 2
  }

  /** True if the route has lately lost clients although its requests did not queue. */
  get isExcused(): boolean {
    return this.#excusedSeconds > 0
  }

  /** True if the route's requests may be queueing. A request that is merely long is no reason to think so. */
  get isSuspect(): boolean {
    const { inFlight } = this.work
    if (this.isSlow || this.isSilent) return this.isLosing || this.#isCrowded
    if (!this.isLosing || this.isUneven) return false
    // The base may be unknown, or may have been measured in a queue. Then only the clients that leave show the queue.
    if (this.base !== undefined && this.recentSeconds < SILENCE_SECONDS) return false
    return 2 * this.#lost > inFlight || (this.recentSeconds > 1 && inFlight > CROWD && !this.isExcused)
  }

  get #isCrowded(): boolean {
    return this.work.inFlight > this.usualInFlight + 2 * Math.sqrt(this.usualInFlight) + CROWD
  }

  /** @param isLimited true while a limit finds the base latency, which this class then leaves alone */
  observe(work: RouteWork, seconds: number, allInFlight: number, isLimited: boolean): void {
    const { arrivals, answers, inFlight, waiting, dropped } = work
    const overSeconds = clamp(
      SILENCE_SECONDS / 3,
      MEMORY_SECONDS,
      this.base === undefined ? 1 : SLOW * this.baseSeconds,
    )
    this.work = work
    this.arrivals.add(arrivals, seconds, Math.max(SILENCE_SECONDS, overSeconds))
    this.answers.add(answers, seconds, overSeconds)
    this.idleSeconds = arrivals + inFlight + waiting > 0 ? 0 : this.idleSeconds + seconds
    this.#silentSeconds = answers > 0 || inFlight === 0 ? 0 : this.#silentSeconds + seconds
    this.#evenSeconds += seconds
    this.#excusedSeconds -= seconds
    const lost = this.#lost * Math.exp((-2 * seconds) / MEMORY_SECONDS) + dropped - answers / (2 * MANY)
    this.#lost = clamp(0, 2 * FEW + inFlight, lost)
    if (answers > 0) this.#readAnswers(allInFlight, isLimited)
    if (this.isSlow || this.isSilent || seconds === 0) return
    this.#usualBusy.add(work.inFlightSeconds, seconds, MEMORY_SECONDS)
    this.#usualSends.add(
      work.sends * (this.base === undefined ? 1 : Math.max(this.baseSeconds, this.recentSeconds)),
      seconds,
      MEMORY_SECONDS,
    )
    if (this.base === undefined) return
    this.#usualSeconds = Math.min(MEMORY_SECONDS, this.#usualSeconds + seconds)
    const share = Math.min(1, seconds / this.#usualSeconds)
    if (
      inFlight < this.usualInFlight ||
      (this.recentSeconds < HEADROOM * this.baseSeconds && (answers > 0 || this.isLasting))
    )
      this.usualInFlight += share * (inFlight - this.usualInFlight)
    this.usualThroughput += share * (answers / seconds - this.usualThroughput)
  }

  /** Multiplies the base latency. */
  rebase(factor: number): void {
    if (this.base === undefined) return
    this.base = Math.max(Math.log(LATENCY_OFFSET_SECONDS), this.base + Math.log(factor))
    this.#baseAnswers = Math.max(this.#baseAnswers, MANY)
  }

  /** Ends a suspicion: the route is slower by this factor, but its requests do not queue. */
  excuse(slowdown: number): void {
    this.rebase(slowdown)
    if (this.isLosing) this.#excusedSeconds = EXCUSED_SECONDS
    this.usualInFlight = this.work.inFlight
    this.#recent = this.base ?? 0
    this.#lost = 0
  }

  #readAnswers(allInFlight: number, isLimited: boolean): void {
    const { answers, logSeconds, quickestSeconds, inFlight } = this.work
    const [mean, quickest] = [logSeconds / answers, Math.log(quickestSeconds + LATENCY_OFFSET_SECONDS)]
    if (this.base === undefined) this.#recent = mean
    else this.#readVariance(mean, answers)
    this.base ??= mean
    this.#last = { mean, answers, reports: Math.min(MANY, this.#last.reports + 1) }
    this.#recent += ((mean - this.#recent) * answers) / (answers + 1 + FEW * this.variance)
    if (quickest <= this.base + Math.log(SLOW) && this.#recent - quickest > Math.log(UNEVEN_FACTOR))
      this.#evenSeconds = 0
    const isQuick = quickest <= this.base + Math.log(HEADROOM) / 2
    // A queue only delays requests. So if they are far quicker than the base, that was measured in a bad time.
    if (this.#recent < this.base - Math.log(FEW)) this.rebase(HEADROOM * Math.exp(this.#recent - this.base))
    if (isQuick) this.usualOthers = allInFlight - inFlight
    if (!isLimited || !this.hasFirmBase) this.#followBase(this.base, isQuick)
  }

  /** Two reports in a row differ by chance, and hardly by a trend. One jump must not count for much. */
  #readVariance(mean: number, answers: number): void {
    const last = this.#last
    const square = (mean - last.mean) ** 2 / (1 / answers + 1 / last.answers)
    this.variance += (Math.min(square, 9 * this.variance + FIRST_VARIANCE / 3) - this.variance) / last.reports
  }

  /** The base follows only answers between two quick ones, or it would follow a growing queue. */
  #followBase(base: number, isQuick: boolean): void {
    const [{ work }, before] = [this, this.#doubtful]
    const all = { answers: before.answers + work.answers, logSeconds: before.logSeconds + work.logSeconds }
    const isSettled = isQuick || (all.answers >= MANY && !this.#isCrowded && !this.isLosing)
    this.#doubtful = isSettled ? { answers: 0, logSeconds: 0 } : all
    if (!isSettled) return
    const { answers, logSeconds } = before.answers < MANY ? all : work
    this.#baseAnswers = Math.min(this.#baseAnswers, Math.max(MANY, this.usualThroughput * MEMORY_SECONDS)) + answers
    this.base = base + (logSeconds - answers * base) / this.#baseAnswers
  }
}

/** Adds up a figure of several routes. */
export function sumOf<Item>(items: readonly Item[], read: (item: Item) => number): number {
  let sum = 0
  for (const item of items) sum += read(item)
  return sum
}

/** Returns the longest base latency of the routes that have answered, or 0. */
export function longestBaseOf(routes: readonly RouteHistory[]): number {
  return Math.max(0, ...routes.map(route => (route.base === undefined ? 0 : route.baseSeconds)))
}
