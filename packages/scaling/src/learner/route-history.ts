/** Knows what is usual for one route, and what it does now (rules H1 and H2). */
import { keyOf, type UsualRoute } from './handover.ts'
import { Latency, type Open } from './latency.ts'
import { Losses } from './losses.ts'
import type { RouteWork } from './observation.ts'
import { Pauses } from './pauses.ts'
import { Rate } from './rate.ts'
import { hasSilence, isPiling, type RouteFigures, readSigns, type Signs, SLOW } from './route-signs.ts'

/** Steady rates, and what is usual, rest on about these times. */
const STEADY_SECONDS = 2
const USUAL_SECONDS = 10
/** A route keeps up if its answers lie between these shares of its arrivals. More only work off a backlog. */
const KEEPING_UP = { least: 0.7, most: 1.4 }
/** Requests are long if they take this time on average. Their number fades in the second time, and expires after the third. */
const LONG = { meanSeconds: 1, fadeSeconds: 20, keptSeconds: 90 }
/**
 * Cache hits hide a queue if they are this share of the last answers. They are left out if the other answers take this long
 * and are this share of the arrivals, or if the last share of the clients leaves.
 */
const HITS = { share: 0.1, answers: 30, otherSeconds: 0.25, otherShare: 0.15, lostShare: 0.25 }
/** A route that a limit did not help gets no other for this long. The time grows with each attempt. */
const EXCUSED_SECONDS = 10

export class RouteHistory implements RouteFigures {
  work: RouteWork
  signs: Signs
  /** For how long the route has had no request. */
  idleSeconds = 0
  /** The integral of `inFlight` over the last observation. */
  busySeconds = 0
  pilingSeconds = 0
  rise = 0
  steady: RouteFigures['steady'] = { arrivals: 0, answers: 0 }
  readonly all: Latency = new Latency()
  latency: Latency = this.all
  readonly losses: Losses = new Losses()
  readonly misses: Latency = new Latency()
  #hitShare = 0
  readonly #arrivals = new Rate()
  readonly #steadyRates = { arrivals: new Rate(), answers: new Rate(), busy: new Rate() }
  readonly #usualBusy = new Rate()
  /** For how long the route has kept up without a wait or a loss. */
  #steadySeconds = 0
  #long = { inFlight: 0, at: 0 }
  #now = 0
  #graceEndsAt = 0
  readonly #excuses = new Pauses(EXCUSED_SECONDS)

  constructor(work: RouteWork) {
    this.work = work
    this.signs = readSigns(this)
  }

  get inFlight(): number {
    return this.work.inFlight - this.work.streams
  }

  get usualInFlight(): number {
    return this.#usualBusy.perSecond
  }

  get arrivalsPerSecond(): number {
    return this.#arrivals.perSecond
  }

  /** An excuse ends when most clients leave. */
  get isExcused(): boolean {
    const isBearable = this.losses.perSecond < this.all.rate.perSecond
    return this.#now < Math.max(this.#graceEndsAt, Number(isBearable) * this.#excuses.dueAt)
  }

  /** The requests in flight that the present answers would need without a queue. */
  get working(): number {
    return this.all.rate.perSecond * this.all.workSeconds
  }

  /** The same for the usual answers. */
  get usualWorking(): number {
    return this.all.usualRate.perSecond * this.all.workSeconds
  }

  /** The requests that were in flight without a queue beyond doubt. A flood among quick answers may have passed for usual. */
  get unqueued(): number {
    return Math.min(this.usualInFlight, 2 * this.usualWorking)
  }

  /** The requests in flight that the route has lately needed because they are long, or 0. */
  get longInFlight(): number {
    return this.#now < this.#long.at + LONG.keptSeconds ? this.#long.inFlight : 0
  }

  get usual(): UsualRoute {
    const { base, variance, usualRate } = this.latency
    const { usualInFlight: inFlight, longInFlight } = this
    const figures = { base, variance, inFlight, throughput: usualRate.perSecond, lostSeconds: 0, longInFlight }
    return { key: keyOf(this.work.route), leavesOutInstants: this.latency === this.misses, ...figures }
  }

  /** @param isSteered true while a limit keeps a short queue on purpose, which must not become usual */
  observe(work: RouteWork, seconds: number, isSteered: boolean): void {
    const wasIdle = this.inFlight === 0
    this.work = work
    this.#now += seconds
    this.busySeconds = Math.max(0, work.inFlightSeconds - work.streams * seconds)
    // An idle service is observed again when requests arrive. The time before them is no silence.
    const openSeconds = wasIdle ? Math.min(seconds, this.busySeconds / Math.max(1, this.inFlight)) : seconds
    this.#count(work, seconds, { inFlight: this.inFlight, openSeconds }, isSteered)
    this.idleSeconds = work.arrivals + work.inFlight + work.waiting > 0 ? 0 : this.idleSeconds + seconds
    this.pilingSeconds = this.longInFlight < 1 && isPiling(this) ? this.pilingSeconds + seconds : 0
    if (this.#doHitsHideQueue) this.latency = this.misses
    else if (!isSteered) this.latency = this.all
    this.#followUsual(seconds, isSteered)
    this.signs = readSigns(this)
  }

  /** Takes the present latency for the base, because it does not come from a queue. */
  accept(): void {
    for (const latency of [this.all, this.misses]) latency.rebase(Math.max(1, latency.slowdown))
    this.forgetLosses()
  }

  /** Does the same, and keeps limits away for a while if one has not stopped clients from leaving. */
  excuse(): void {
    if (this.losses.isLosing) this.#excuses.postpone(this.#now)
    this.accept()
  }

  /** @param graceSeconds for this long, further lost clients are no harm */
  forgetLosses(graceSeconds = 0): void {
    this.#graceEndsAt = Math.max(this.#graceEndsAt, this.#now + graceSeconds)
    this.losses.count = 0
    this.signs = readSigns(this)
  }

  forgetLongRequests(): void {
    this.#long.inFlight = 0
  }

  /** Goes on from what an earlier learner knew about a troubled route. */
  recall({ base, variance, inFlight, throughput, leavesOutInstants, longInFlight = 0 }: UsualRoute): void {
    this.#long = { inFlight: longInFlight, at: 0 }
    if (base === undefined) return
    if (leavesOutInstants) this.latency = this.misses
    this.latency.recall(base, variance, throughput)
    this.#usualBusy.add(inFlight * USUAL_SECONDS, USUAL_SECONDS, USUAL_SECONDS)
  }

  #count(work: RouteWork, seconds: number, open: Open, isSteered: boolean): void {
    const [{ answers, instants }, rates] = [work, this.#steadyRates]
    const logSeconds = work.logSeconds - work.instantLogSeconds
    const misses = { answers: answers - instants, logSeconds, quickestSeconds: work.quickestOtherSeconds }
    this.all.observe(work, seconds, open, isSteered)
    this.misses.observe(misses, seconds, open, isSteered)
    this.#hitShare += (instants - answers * this.#hitShare) / (answers + HITS.answers)
    this.#arrivals.add(work.arrivals - work.refusals, seconds, this.all.rateSeconds)
    rates.arrivals.add(work.arrivals - work.refusals, seconds, STEADY_SECONDS)
    rates.answers.add(answers, seconds, STEADY_SECONDS)
    rates.busy.add(this.busySeconds, seconds, STEADY_SECONDS)
    this.steady = { arrivals: rates.arrivals.perSecond, answers: rates.answers.perSecond }
    this.losses.observe(work, seconds)
  }

  get #doHitsHideQueue(): boolean {
    const [{ losses, steady }, { isFirm, recentSeconds, silentSeconds, rate, usualRate }] = [this, this.misses]
    const areLost = losses.isLosing && losses.perSecond > HITS.lostShare * steady.arrivals
    const areCommon = isFirm && Math.max(usualRate.perSecond, rate.perSecond) > HITS.otherShare * steady.arrivals
    const areSlow = Math.max(recentSeconds, silentSeconds) > HITS.otherSeconds && this.longInFlight < 1
    return this.#hitShare > HITS.share && (areLost || (areCommon && areSlow))
  }

  #followUsual(seconds: number, isSteered: boolean): void {
    const { latency, losses, steady } = this
    const pace = steady.answers / steady.arrivals
    const isKeepingUp = pace > KEEPING_UP.least && !losses.isLosing
    const isSteady = isKeepingUp && pace < KEEPING_UP.most && this.work.waiting === 0
    this.#steadySeconds = isSteady ? this.#steadySeconds + seconds : 0
    if (this.pilingSeconds > 0) return
    // Cache hits may be all that is quick on a route with long requests, so these are judged by all answers.
    if (!isSteered && this.#steadySeconds > STEADY_SECONDS && isWell(this.all)) this.#followLong(seconds)
    if (!isWell(latency)) return
    const rise = latency.surePerSecond(1) / Math.max(Number.MIN_VALUE, latency.usualRate.perSecond)
    this.rise = Math.max(this.rise * Math.exp(-seconds), rise)
    if (isSteered || !isKeepingUp) return
    this.#usualBusy.add(this.busySeconds, seconds, USUAL_SECONDS)
    for (const { usualRate, last } of [this.all, this.misses]) usualRate.add(last.answers, seconds, USUAL_SECONDS)
  }

  #followLong(seconds: number): void {
    const busy = this.#steadyRates.busy.perSecond
    const meanSeconds = busy / this.steady.answers
    // Among cache hits, a flood seems steady until its first requests have had their time.
    const isProven = this.misses.slowdown < SLOW.factor || this.#steadySeconds > meanSeconds
    const long = meanSeconds > LONG.meanSeconds && isProven ? busy : 0
    this.#long = { inFlight: Math.max(long, this.longInFlight * Math.exp(-seconds / LONG.fadeSeconds)), at: this.#now }
  }
}

function isWell(latency: Latency): boolean {
  return latency.slowdown < SLOW.factor && !hasSilence(latency)
}
