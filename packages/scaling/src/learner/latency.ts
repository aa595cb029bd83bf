/** Follows the answers of one kind: how long they take now, and how long without a queue (rule H1). */
import { clamp } from '../policies/decision.ts'
import { LATENCY_OFFSET_SECONDS } from './observation.ts'
import { Rate } from './rate.ts'
import { NONE } from './tuning.ts'

/** The variance of the logarithm of a latency, until it is measured. With less, a long tail passes for a queue. */
const FIRST_VARIANCE = 0.3
/** The base is firm once it rests on so many answers. It rests on those of the last seconds, but on no fewer than `least`. */
const BASE = { firm: 10, least: 20, seconds: 10 }
/** An answer is prompt if it takes at most this multiple of the base. */
const PROMPT_FACTOR = 1.15
/** The first answers of long requests are by far their quickest. So all count for a base that is not firm, while few are in flight. */
const YOUNG = { baseSeconds: 0.25, requests: 8 }
/** Answers that are this much quicker than the base show that it was measured in a bad time. */
const OUTDATED_FACTOR = 3
/** A queue delays every request. So an answer near the base that is far quicker than the others refutes one for this time, or these answers. */
const UNEVEN = { nearBase: 2, factor: 10, seconds: 0.45, answers: 4 }
/** The rate of answers covers twice the base, within these times. */
const RATE_SECONDS = { least: 0.4, most: 10 }
/** The rates begin with these times without answers, so that the first ones do not count for much. */
const EMPTY_SECONDS = { rate: 0.1, usual: 0.5 }
/** The peak of the answers fades in this time. */
const PEAK_SECONDS = 30

export interface Answers {
  readonly answers: number
  readonly logSeconds: number
  readonly quickestSeconds: number
}

export interface Open {
  readonly inFlight: number
  /** For how long in this observation requests have been in flight. */
  readonly openSeconds: number
}

export class Latency {
  /** The logarithm of the latency without a queue. It is undefined until the first answer. */
  base: number | undefined
  variance: number = FIRST_VARIANCE
  last: Answers = { answers: 0, logSeconds: 0, quickestSeconds: NONE }
  /** For how long requests have been in flight without any answer. */
  silentSeconds = 0
  readonly rate: Rate = new Rate(EMPTY_SECONDS.rate)
  /** The answers in a second while the route was well. */
  readonly usualRate: Rate = new Rate(EMPTY_SECONDS.usual)
  /** The most answers in a second that the route has lately given beyond doubt. */
  peakPerSecond = 0
  /** The logarithm of the latency of the last few answers. */
  #recent = 0
  #before = { mean: 0, answers: 0, reports: 2 }
  /** These answers count towards the base only if a prompt one follows them soon. */
  #doubtful = { answers: 0, logSeconds: 0 }
  #baseAnswers = 0
  #evenSeconds: number = NONE
  #evenAnswers: number = NONE

  /** The latency without a queue is infinite until the first answer. */
  get baseSeconds(): number {
    return Math.exp(this.base ?? NONE)
  }

  /** The mean time of a request without a queue, or 0 until the first answer. */
  get workSeconds(): number {
    return Math.exp((this.base ?? -NONE) + Math.min(1, this.variance) / 2)
  }

  get recentSeconds(): number {
    return Math.exp(this.#recent)
  }

  get slowdown(): number {
    return this.isUneven ? 1 : this.recentSeconds / this.baseSeconds
  }

  /** The time that recent answers have spent in a queue, if the base still holds. */
  get delaySeconds(): number {
    return Math.max(0, this.recentSeconds * (1 - 1 / this.slowdown))
  }

  /** How long requests now take, or have gone without an answer. */
  get waitSeconds(): number {
    return Math.max(this.isUneven ? 0 : this.recentSeconds, this.silentSeconds)
  }

  get isFirm(): boolean {
    return this.#baseAnswers >= BASE.firm
  }

  get isUneven(): boolean {
    return this.#evenSeconds <= UNEVEN.seconds || this.#evenAnswers < UNEVEN.answers
  }

  /** Rates of this route cover about this time. */
  get rateSeconds(): number {
    return clamp(RATE_SECONDS.least, RATE_SECONDS.most, 2 * this.workSeconds)
  }

  /** @param isSteered true while a limit keeps a short queue on purpose, which must not become the base */
  observe(last: Answers, seconds: number, { inFlight, openSeconds }: Open, isSteered: boolean): void {
    const { answers, logSeconds, quickestSeconds } = last
    this.last = last
    this.rate.add(answers, seconds, this.rateSeconds)
    this.peakPerSecond = Math.max(
      this.surePerSecond(Math.SQRT2),
      this.peakPerSecond * Math.exp(-seconds / PEAK_SECONDS),
    )
    this.#evenSeconds += seconds
    this.#evenAnswers += answers
    this.silentSeconds = answers === 0 && inFlight > 0 ? this.silentSeconds + openSeconds : 0
    if (answers === 0) return
    const [mean, quickest] = [logSeconds / answers, Math.log(quickestSeconds + LATENCY_OFFSET_SECONDS)]
    if (this.base === undefined) this.#recent = mean
    else this.#followVariance(mean, answers)
    const base = this.base ?? mean
    this.#before = { mean, answers, reports: Math.min(BASE.least, this.#before.reports + 1) }
    this.#recent += ((mean - this.#recent) * answers) / (answers + 1 + 4 * this.variance)
    if (quickest <= Math.min(base + Math.log(UNEVEN.nearBase), this.#recent - Math.log(UNEVEN.factor)))
      [this.#evenSeconds, this.#evenAnswers] = [0, 0]
    this.base = Math.min(base, this.#recent + Math.log(OUTDATED_FACTOR))
    // One of many answers is prompt by chance, so their mean must be so too.
    const leastMean = mean - 2 * Math.sqrt(this.variance / answers)
    const isPrompt = Math.max(quickest, leastMean) <= base + Math.log(PROMPT_FACTOR)
    const isYoung = !this.isFirm && this.baseSeconds > YOUNG.baseSeconds && inFlight <= YOUNG.requests
    if (!isSteered) this.#followBase(this.base, isPrompt || isYoung)
  }

  /** Returns the answers in a second, less so many standard errors. */
  surePerSecond(errors: number): number {
    const { perSecond } = this.rate
    return perSecond - errors * Math.sqrt(perSecond / this.rateSeconds)
  }

  /** Multiplies the base. */
  rebase(factor: number): void {
    if (this.base === undefined) return
    this.base = Math.max(Math.log(LATENCY_OFFSET_SECONDS), this.base + Math.log(factor))
    this.#baseAnswers = Math.max(this.#baseAnswers, BASE.least)
  }

  /** Goes on from what an earlier learner knew. */
  recall(base: number, variance: number, perSecond: number): void {
    this.base = base
    this.variance = variance
    this.#recent = base
    this.#baseAnswers = Math.max(BASE.least, perSecond * BASE.seconds)
    this.#before.reports = BASE.least
    this.usualRate.add(perSecond * BASE.seconds, BASE.seconds, BASE.seconds)
  }

  /** Two reports in a row differ by chance, and hardly by a trend. One jump must not count for much. */
  #followVariance(mean: number, answers: number): void {
    const before = this.#before
    const square = (mean - before.mean) ** 2 / (1 / answers + 1 / before.answers)
    this.variance += (Math.min(square, 9 * this.variance + FIRST_VARIANCE / 3) - this.variance) / before.reports
  }

  /** The base follows only the answers between two prompt ones, or it would follow a growing queue. */
  #followBase(base: number, isPrompt: boolean): void {
    const [{ last }, before] = [this, this.#doubtful]
    const all = { answers: before.answers + last.answers, logSeconds: before.logSeconds + last.logSeconds }
    this.#doubtful = all
    if (!isPrompt) return
    const { answers, logSeconds } = before.answers < BASE.least ? all : last
    const remembered = Math.max(BASE.least, Math.max(this.usualRate.perSecond, this.rate.perSecond) * BASE.seconds)
    this.#doubtful = { answers: 0, logSeconds: 0 }
    this.#baseAnswers = Math.min(this.#baseAnswers, remembered) + answers
    this.base = base + (logSeconds - answers * base) / this.#baseAnswers
  }
}
