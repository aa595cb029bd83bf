/**
 * Limits the requests in flight of the routes that are suspected of queueing, for as long as the suspicion lasts.
 * `Opening` raises the limit while there is no evidence, and `Steering` takes over when there is (rules H3 to H8).
 */
import { clamp } from '../policies/decision.ts'
import type { Observation } from './observation.ts'
import { OPENING_FACTORS, Opening, type Reference } from './opening.ts'
import { longestBaseOf, type RouteHistory, sumOf } from './route-history.ts'
import { Sample } from './sample.ts'
import { Steering, usualInFlightOf } from './steering.ts'
import {
  FEW,
  HARMLESS_SECONDS,
  HEADROOM,
  MEMORY_SECONDS,
  MOMENT_SECONDS,
  NONE,
  PACE,
  SILENCE_SECONDS,
  SLOW,
} from './tuning.ts'

/** So many requests of a cold start go first, and show the base latency. More would flood a small `full-database`. */
export const FIRST_LIMIT = 4
/** In a silence, a limit leaves room for the usual requests of this time. `stall` must work them off afterwards. */
const ROOM_SECONDS = 1

export class Limiter {
  routes: readonly RouteHistory[] = []
  limit: number
  /** There is no phase during a stall. */
  phase: Opening | Steering | undefined
  /** True while requests wait because of the limit. */
  isHolding = false
  /** True once the limit has had no reason for a while. */
  isOver = false
  /** The sample that the last observation has completed. */
  completed: Sample | undefined
  /** The most `work` of a recent sample, less its error. */
  bestWork = 0
  /** The last sample, and the time since it ended. */
  last: Sample | undefined
  unmeasuredSeconds = 0
  ageSeconds = 0
  stalledSeconds = 0
  #sample = new Sample()
  /** False while the answers still belong to requests that were sent under an earlier limit. */
  #isFresh = true
  #wasHolding = false
  #changedSeconds = 0
  #silentSeconds = 0
  #needlessSeconds = 0
  /** The requests on which instances probably still work without a client: now, and on average in this sample. */
  #abandoned = { now: 0, mean: 0, lifeSeconds: 1 }

  private constructor(limit: number, opening: Opening) {
    this.limit = Math.round(limit)
    this.phase = opening
  }

  /** Limits all routes of instances that have shown nothing yet, so that a backlog does not flood them. */
  static forColdStart(atLeast: number): Limiter {
    return new Limiter(Math.max(FIRST_LIMIT, atLeast), new Opening(true))
  }

  /** Begins above the requests that the suspects have in flight, so that a wrong suspicion holds none of them back. */
  static forSuspects(routes: readonly RouteHistory[]): Limiter {
    const inFlight = sumOf(routes, ({ work }) => work.inFlight)
    const throughput = sumOf(routes, route => route.answers.perSecond)
    const missing = sumOf(routes, route => route.usualThroughput) - OPENING_FACTORS.quick * throughput
    const limit = Math.max(HEADROOM * inFlight + FEW, usualInFlightOf(routes) + ROOM_SECONDS * missing)
    const [slowest] = routes.some(route => route.isSilent || route.base === undefined) ? [] : routes
    const slowdown = slowest === undefined ? NONE : slowest.recentSeconds / slowest.baseSeconds
    return new Limiter(limit, new Opening(false, { throughput, slowdown, inFlight }, slowest?.recentSeconds))
  }

  get steering(): Steering | undefined {
    return this.phase instanceof Steering ? this.phase : undefined
  }

  get isOpening(): boolean {
    return this.phase instanceof Opening
  }

  get isCold(): boolean {
    return this.phase instanceof Opening && this.phase.isCold
  }

  get isStalled(): boolean {
    return this.phase === undefined
  }

  /** @param isDraining true while some instance still has far more requests than its slots */
  observe(all: readonly RouteHistory[], { seconds, healthy, filledCores }: Observation, isDraining: boolean): void {
    this.routes = all.filter(route => route.isSuspect || this.#keeps(route))
    this.completed = undefined
    const report = new Sample().add(this.routes, seconds)
    const inFlight = sumOf(this.routes, ({ work }) => work.inFlight)
    this.#followQueue(report, inFlight, all.length > 0)
    if (report.answers === 0) this.#watchSilence(report, inFlight)
    else if (this.isStalled) this.#open(Math.max(FIRST_LIMIT, SLOW * this.limit))
    const hasDrained = report.latency <= this.#changedSeconds && inFlight <= HEADROOM * this.limit + 1 && !isDraining
    this.#isFresh ||= this.isOpening || hasDrained
    const [{ phase }, sample] = [this, this.#isFresh ? this.#sample.add(this.routes, seconds) : undefined]
    const isComplete =
      report.answers > 0 &&
      sample !== undefined &&
      sample.seconds > 0 &&
      phase?.isComplete(sample, phase instanceof Opening ? inFlight : this.limit)
    if (isComplete) this.#judge(sample, inFlight, filledCores > 0)
    this.limit = Math.max(this.limit, healthy)
  }

  /** Goes on after a trial of instances. @param hasHelped true if that has moved the knee to about this limit */
  resume(limit: number, hasHelped: boolean): void {
    if (hasHelped) this.phase = Steering.resume(limit)
    this.#change(limit)
    this.#isFresh = false
  }

  /** A route that has not answered in the first moments of a cold start has long requests, and goes free. */
  #keeps(route: RouteHistory): boolean {
    if (this.isCold) return route.base !== undefined || this.ageSeconds < 2 * SILENCE_SECONDS
    return this.routes.includes(route)
  }

  #followQueue({ seconds, answers, dropped }: Sample, inFlight: number, hasRoutes: boolean): void {
    const { routes, phase } = this
    const waiting = sumOf(routes, ({ work }) => work.waiting)
    this.ageSeconds += seconds
    this.unmeasuredSeconds += seconds
    this.#changedSeconds += seconds
    this.stalledSeconds = this.isStalled ? this.stalledSeconds + seconds : 0
    this.#silentSeconds = answers > 0 ? 0 : this.#silentSeconds + seconds
    this.isHolding = waiting > 0 && HEADROOM * inFlight + 1 >= this.limit
    this.#wasHolding ||= this.isHolding
    const abandoned = this.#abandoned
    abandoned.now = abandoned.now * Math.exp(-seconds / abandoned.lifeSeconds) + dropped
    if (seconds > 0) abandoned.mean += ((abandoned.now - abandoned.mean) * seconds) / (this.#sample.seconds + seconds)
    const hasQueue = waiting > 1 + HARMLESS_SECONDS * sumOf(routes, route => route.answers.perSecond)
    const isNeeded = (this.isOpening ? this.isHolding : hasQueue) || routes.some(route => route.isSuspect)
    this.#needlessSeconds = isNeeded ? 0 : this.#needlessSeconds + seconds
    const roundSeconds = phase instanceof Opening ? Math.min(MOMENT_SECONDS, phase.roundSeconds ?? 0) : undefined
    // The caller of a `chain` is opening too, so its requests come later, and would be taken for the usual load.
    const isEarly = this.isCold && (routes.length > 0 || !hasRoutes) && this.ageSeconds < 2 * MOMENT_SECONDS
    this.isOver =
      !isEarly && this.#needlessSeconds > (roundSeconds === undefined ? MEMORY_SECONDS : SILENCE_SECONDS + roundSeconds)
  }

  /** Clients that leave silent instances lower the limit. Any other silence raises it, so no limit can sustain one (rule H7). */
  #watchSilence({ dropped }: Sample, inFlight: number): void {
    const { routes, phase, limit } = this
    const baseSeconds = longestBaseOf(routes)
    if (dropped > 0 && this.#silentSeconds > Math.max(1, SLOW * baseSeconds) && routes.some(route => route.isLosing)) {
      if (!this.isStalled) this.#change(Math.min(PACE * limit, usualInFlightOf(routes) + 1))
      else if (this.#changedSeconds > MOMENT_SECONDS) this.#change(limit / FEW)
      this.phase = undefined
      return
    }
    if (!this.isHolding || inFlight > HEADROOM * limit) return
    // Even a queue would have given an answer by then.
    const throughput = phase instanceof Opening ? phase.before.throughput : 0
    const queueSeconds = throughput > 0 ? clamp(baseSeconds, FEW * baseSeconds, inFlight / throughput) : baseSeconds
    const isLeft = baseSeconds > 0 && routes.some(({ work }) => work.left > 0)
    const leastSeconds = !this.isOpening
      ? MEMORY_SECONDS / 2
      : this.isCold && !isLeft
        ? SILENCE_SECONDS
        : MOMENT_SECONDS
    if (Math.min(this.#silentSeconds, this.#changedSeconds) < Math.max(leastSeconds, SLOW * queueSeconds)) return
    if (phase instanceof Opening) phase.restart()
    this.#change(Math.max(limit, inFlight) * (this.isCold && baseSeconds === 0 ? OPENING_FACTORS.quick : SLOW))
  }

  #judge(sample: Sample, inFlight: number, isCpuFull: boolean): void {
    const [{ phase, routes }, wasHolding] = [this, this.#wasHolding]
    this.#sample = new Sample()
    this.#wasHolding = this.isHolding
    this.#abandoned.lifeSeconds = clamp(SILENCE_SECONDS, MOMENT_SECONDS, sample.latency)
    this.completed = sample
    this.last = sample
    this.unmeasuredSeconds = 0
    const work = sample.work / (1 + 1 / Math.sqrt(sample.answers))
    this.bestWork = Math.max(work, this.bestWork * Math.exp(-sample.seconds / MEMORY_SECONDS))
    if (phase instanceof Opening) {
      this.#applyOpening(phase, sample, inFlight)
      return
    }
    const verdict = phase?.judge(sample, routes, this.#abandoned.mean, wasHolding, isCpuFull)
    if (typeof verdict !== 'string') {
      if (verdict !== undefined) this.#change(verdict)
      return
    }
    for (const route of routes) route.excuse(Math.max(1, sample.slowdown))
    const cause = verdict === 'costly' ? phase?.cause : undefined
    const best = cause ?? sample
    this.#open(Math.max(SLOW * sample.inFlight, best.inFlight), {
      throughput: best.throughput,
      slowdown: 1,
      inFlight: sample.inFlight,
    })
  }

  #applyOpening(opening: Opening, sample: Sample, inFlight: number): void {
    const verdict = opening.judge(sample, this.routes, this.isHolding)
    if (verdict === 'no-queue') for (const route of this.routes) route.excuse(sample.slowdown)
    else if (verdict !== 'queue') this.#change(Math.max(this.limit, verdict > 1 ? verdict * inFlight : 0))
    if (verdict !== 'queue') return
    const longest = longestBaseOf(this.routes)
    // One route says nothing about another, so those that are well go free.
    const troubled = this.routes.filter(route => route.isSlow || route.isSilent || route.isLosing)
    if (troubled.length > 0) this.routes = troubled
    const usual = opening.hasHeld && !sample.isLasting ? 0 : usualInFlightOf(this.routes)
    const floor = Math.max(usual, Math.max(sample.work, opening.hasHeld ? this.bestWork : 0) * longest)
    const isBaseKnown = opening.isCold || sample.throughput > PACE * sumOf(this.routes, route => route.usualThroughput)
    const { steering, limit } = Steering.begin(sample, floor, isBaseKnown)
    this.phase = steering
    this.#change(limit)
  }

  #open(limit: number, before?: Reference): void {
    this.phase = new Opening(false, before)
    this.#change(limit)
  }

  #change(limit: number): void {
    const factor = Math.max(limit / this.limit, this.limit / limit)
    this.limit = Math.max(1, Math.round(limit))
    this.#changedSeconds = 0
    this.#sample = new Sample()
    this.#isFresh = factor < Math.sqrt(HEADROOM)
  }
}
