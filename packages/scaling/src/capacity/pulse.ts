/** Watches for the times in which a service gives too few answers for a sample: silences and stalls (rules H9, H10). */
import { Backoff } from './backoff.ts'
import type { Observation } from './observation.ts'
import { rateOf } from './sampler.ts'
import type { ServiceModel } from './service-model.ts'

/** Instances are silent if they answer nothing for this long, and for twice the time that is expected of a request. */
const SILENCE_SECONDS = 0.5
const FIRST_SILENCE_SECONDS = 0.4
/** More pending requests are expected to make each of them at most this much slower. */
const SLOWDOWN_MAX = 4
/** A service that has answered before may be stalled, so its further steps begin this late. */
const SLOW_STEP_SECONDS = 8
/** That does not hold in a burst, which has this multiple of the usual arrivals, and this many requests more. */
const BURST_FACTOR = 3
const BURST_REQUESTS = 20
const USUAL_SECONDS = 10
/** Answers after a pause of this length, and of this many base times, belong to requests that have become slower. */
const PAUSE_SECONDS = 0.35
const PAUSE_BASE_TIMES = 3
const PAUSE_PENDING_MIN = 4
/** A longer pause was probably a stall. That is assumed only once in this time. */
const LONG_PAUSE_SECONDS = 2.5
const LONG_PAUSE_BASE_TIMES = 10
const STALE_SECONDS = 30
/** For this time after a stall, slow answers are taken to suffer from the work that has piled up. */
const RECOVERY_SECONDS = 4
/** Clients are being lost if at least this many leave an instance in a second, and about as many as are answered. */
const LOST_MIN = 2
const LOST_PENDING_SHARE = 0.1
const LOST_ANSWER_SHARE = 0.7
/** No client gives up sooner than this. */
const PATIENCE_SECONDS_MIN = 0.5
/** Requests queue behind the routers if they take this multiple of the base time. */
export const INFLATED_FACTOR = 1.5
/** Answers have ceased after a second, and after this multiple of the usual time between two of them. */
const CEASED_GAPS = 4
/**
 * An instance may go on working for a client that has left. That work counts this often, up to a multiple of the
 * answers.
 */
const WASTE_FACTOR = 2
const WASTE_MAX = 3

/** What many clients leave: instances that are slow, or that answer nothing. */
export type Loss = 'slow' | 'silent'

/**
 * The likely cause of a silence. Under its usual load, a service is more likely to be stalled than to be short of
 * anything.
 */
export type Silence = 'first-requests' | 'burst' | 'stall'

/** A time in which instances answer nothing before their clients leave. */
export interface Stall {
  /** The instances at the last answer, including those that were starting. */
  readonly instances: number
  readonly retries: Backoff
}

export class Pulse {
  /** The steps that the present silence has led to. */
  steps = 0
  /** The clients that have left in about the last second. */
  left = 0
  stall: Stall | undefined
  stalledAt: number = Number.NEGATIVE_INFINITY
  /** Set if the answers of the last observation have ended a pause. After a long one, they are probably `stale`. */
  resumption: 'slower' | 'stale' | undefined
  readonly #model: ServiceModel
  /** The answers, their time, and the clients that left an instance, in about the last second. */
  #answers = 0
  #answerSeconds = 0
  #dropped = 0
  /** The requests that ended at an instance without an answer, in that time. */
  #unanswered = 0
  #outstanding = 0
  #answeredAt = 0
  /** Since when requests have waited without any answer. */
  #silentSince = 0
  #staleAt: number = Number.NEGATIVE_INFINITY
  /** The arrivals per second before the last answer, and those that this rate does not include yet. */
  #usualRate = 0
  #arrivals = 0
  #notedAt = 0
  #instancesBefore = 1

  constructor(model: ServiceModel) {
    this.#model = model
  }

  /** The work that may have been done for clients that have left, as a multiple of the answers. */
  get waste(): number {
    return Math.min(WASTE_MAX, (WASTE_FACTOR * Math.min(this.#dropped, this.#unanswered)) / Math.max(1, this.#answers))
  }

  /** True if so many clients leave instances that these should not get more requests. */
  get isDropping(): boolean {
    return this.#dropped > this.#answers / 5 + 0.5
  }

  /** The mean time of the latest answers, or 0. */
  get #seconds(): number {
    return this.#answers > 0 ? this.#answerSeconds / this.#answers : 0
  }

  get #ceasedSeconds(): number {
    const { last, hasAnswers, baseSeconds } = this.#model
    return last === undefined ? (hasAnswers ? 2 * baseSeconds : 0) : CEASED_GAPS / rateOf(last)
  }

  /** @param wasServing true if an instance was healthy at the last observation */
  observe(seen: Observation, wasServing: boolean, now: number): void {
    const { seconds, work, pending, waiting, streams, healthy, requested } = seen
    const kept = Math.exp(-seconds)
    this.#answers = kept * this.#answers + work.answers
    this.#answerSeconds = kept * this.#answerSeconds + work.answerSeconds
    this.#dropped = kept * this.#dropped + work.dropped
    this.left = kept * this.left + work.left
    this.#arrivals += work.arrivals
    const ended = work.arrivals + this.#outstanding - (pending + waiting + streams)
    this.#outstanding = pending + waiting + streams
    this.#unanswered = Math.max(0, kept * this.#unanswered + ended - work.answers - (work.left - work.dropped))
    const pauseMin = Math.max(PAUSE_SECONDS, PAUSE_BASE_TIMES * this.#model.baseSeconds, this.#ceasedSeconds)
    const pause = work.answers > 0 && pending + work.answers > PAUSE_PENDING_MIN ? now - seconds - this.#answeredAt : 0
    this.resumption = pause > pauseMin ? this.#resume(pause, now) : undefined
    if (work.answers > 0 && this.stall !== undefined) [this.resumption, this.#staleAt] = ['stale', now]
    const isFlowing = work.answers > 0 || pending + waiting === 0
    if (isFlowing) {
      this.steps = 0
      this.#noteArrivals(now)
      this.stall = undefined
      this.#instancesBefore = Math.max(1, requested)
    }
    if (isFlowing || healthy === 0 || !wasServing) this.#answeredAt = now
    if (this.#answeredAt === now || waiting === 0) this.#silentSince = now
    if (this.stall !== undefined) this.stalledAt = now
  }

  /** Returns undefined unless many clients leave. If they leave silent instances, a stall begins. */
  findLoss({ pending, healthy }: Observation, now: number): Loss | undefined {
    const { baseSeconds } = this.#model
    if (healthy === 0 || this.#dropped < Math.max(LOST_MIN, LOST_ANSWER_SHARE * this.#answers)) return undefined
    if (now - this.#answeredAt > Math.max(1, this.#ceasedSeconds, 2 * this.#seconds)) {
      this.stall ??= { instances: this.#instancesBefore, retries: new Backoff().postpone(now) }
      this.stalledAt = now
      return 'silent'
    }
    const isSlow = this.#seconds > Math.max(PATIENCE_SECONDS_MIN, INFLATED_FACTOR * baseSeconds)
    return isSlow && this.#dropped >= LOST_PENDING_SHARE * pending ? 'slow' : undefined
  }

  /** Returns true if the silence has lasted long enough for a further step. */
  takeStep(seen: Observation, now: number): boolean {
    if (this.stall !== undefined || now < this.#silentSince + this.#secondsUntilStep(seen, now)) return false
    this.steps += 1
    return true
  }

  /**
   * Returns true if these answers belong to requests that have sat through a long pause. They say nothing about new
   * ones.
   */
  isStale({ work }: Observation, isDraining: boolean, now: number): boolean {
    if (this.#model.last === undefined) return false
    if (this.resumption === 'stale') return true
    const since = now - this.#staleAt
    const slowest =
      since < RECOVERY_SECONDS || isDraining ? PAUSE_BASE_TIMES * this.#model.baseSeconds : since + SILENCE_SECONDS
    return since < STALE_SECONDS && work.answerSeconds > work.answers * slowest
  }

  #noteArrivals(now: number): void {
    const seconds = now - this.#notedAt
    if (seconds < 1) return
    this.#usualRate +=
      (this.#arrivals / seconds - this.#usualRate) * Math.min(1, seconds / Math.min(now, USUAL_SECONDS))
    this.#arrivals = 0
    this.#notedAt = now
  }

  /** A second long pause soon after the first means that requests have become long. */
  #resume(pause: number, now: number): 'slower' | 'stale' {
    const isLong = pause > Math.max(LONG_PAUSE_SECONDS, LONG_PAUSE_BASE_TIMES * this.#model.baseSeconds)
    if (!isLong || now < this.#staleAt + STALE_SECONDS) return 'slower'
    this.#staleAt = now
    return 'stale'
  }

  explainSilence({ pending, waiting }: Observation, now: number): Silence {
    const { hasAnswers, last } = this.#model
    if (!hasAnswers) return 'first-requests'
    const usual = last === undefined ? 0 : last.pending + this.#usualRate * (now - this.#answeredAt)
    return pending + waiting < BURST_FACTOR * usual + BURST_REQUESTS ? 'stall' : 'burst'
  }

  #secondsUntilStep(seen: Observation, now: number): number {
    const { hasAnswers, baseSeconds, last } = this.#model
    if (!hasAnswers) return FIRST_SILENCE_SECONDS * 2 ** this.steps
    // At a full bottleneck, more pending requests take longer.
    const queued = last?.isQueued ? Math.min(seen.pending, SLOWDOWN_MAX * last.pending) / rateOf(last) : 0
    const first = Math.max(SILENCE_SECONDS, 2 * Math.max(baseSeconds, this.#seconds, last?.time ?? 0, queued))
    const isSlow = this.steps > 0 && this.explainSilence(seen, now) === 'stall'
    return Math.max(first, isSlow ? SLOW_STEP_SECONDS / 2 : 0) * 2 ** this.steps
  }
}
