import type { Observation } from './observation.ts'

/** What a service has achieved during one period. */
export interface Sample {
  readonly seconds: number
  readonly answers: number
  /** The mean time of an answer in seconds, and the variance of the times as a share of its square. */
  readonly time: number
  readonly variance: number
  /** The mean numbers of pending requests, and of the instances that they fill. */
  readonly pending: number
  readonly instances: number
  /** The most instances that were starting at once. */
  readonly starts: number
  /** True if requests waited nearly all the time. Waiter, and not the load, has then decided how many were pending. */
  readonly isQueued: boolean
  /** True if instances were new, or had uneven parts of the requests. Both make the answers slower for a while. */
  readonly isDisturbed: boolean
}

/** Shorter times count as this long, so that nothing is divided by zero. */
export const SECONDS_MIN = 0.0001
const ANSWERS_MIN = 3
/** While requests wait, a sample takes the first time. Many answers make the second enough. */
const USUAL_SECONDS = 0.5
const BUSY_SECONDS = 0.25
const BUSY_ANSWERS = 30
/** A round has an answer for this share of the pending requests. A sample waits for one during twice the base time. */
const ROUND_SHARE = 0.8
const ROUND_BASE_TIMES = 2
/**
 * Without a queue, routers report only about once a second. Samples in a row then get longer, to save the leader's
 * time.
 */
const CALM_SECONDS_MIN = 2
const CALM_SECONDS_MAX = 10
const CALM_GROWTH = 1.1
const QUEUED_SHARE_MIN = 0.75

export function rateOf({ answers, seconds }: Sample): number {
  return answers / seconds
}

/** Adds up observations until they make a sample (rule H1). */
export class Sampler {
  #calmSeconds = CALM_SECONDS_MIN
  #seconds = 0
  #queuedSeconds = 0
  #instanceSeconds = 0
  #pendingSeconds = 0
  #answers = 0
  #answerSeconds = 0
  #answerSquares = 0
  #starts = 0
  #isDisturbed = false

  /** @param filled the instances that have requests */
  add({ seconds, work, waiting, healthy, requested }: Observation, filled: number, isDisturbed: boolean): void {
    this.#seconds += seconds
    if (waiting > 0) this.#queuedSeconds += seconds
    this.#instanceSeconds += Math.max(1, filled) * seconds
    this.#pendingSeconds += work.pendingSeconds
    this.#answers += work.answers
    this.#answerSeconds += work.answerSeconds
    this.#answerSquares += work.answerSquares
    this.#starts = Math.max(this.#starts, requested - healthy)
    this.#isDisturbed ||= isDisturbed
  }

  /**
   * Returns a sample if one is complete, and then begins the next.
   *
   * @param isHurried true if one round of requests is enough, however short it was
   */
  take(baseSeconds: number, isHurried: boolean): Sample | undefined {
    const [seconds, answers] = [this.#seconds, this.#answers]
    if (answers < ANSWERS_MIN || seconds === 0) return undefined
    const time = Math.max(SECONDS_MIN, this.#answerSeconds / answers)
    const pending = Math.max(SECONDS_MIN, this.#pendingSeconds / seconds)
    const isCalm = this.#queuedSeconds === 0
    const afterRound = isHurried ? 0 : answers >= BUSY_ANSWERS ? BUSY_SECONDS : USUAL_SECONDS
    const withoutRound = Math.max(USUAL_SECONDS, Math.min(time, ROUND_BASE_TIMES * baseSeconds))
    if (seconds < (isCalm ? this.#calmSeconds : answers >= ROUND_SHARE * pending ? afterRound : withoutRound))
      return undefined
    this.#calmSeconds = isCalm ? Math.min(CALM_SECONDS_MAX, CALM_GROWTH * this.#calmSeconds) : CALM_SECONDS_MIN
    const sample = {
      seconds,
      answers,
      time,
      variance: Math.max(0, this.#answerSquares / answers / time ** 2 - 1),
      pending,
      instances: this.#instanceSeconds / seconds,
      starts: this.#starts,
      isQueued: this.#queuedSeconds >= QUEUED_SHARE_MIN * seconds,
      isDisturbed: this.#isDisturbed,
    }
    this.restart()
    return sample
  }

  restart(): void {
    this.#seconds = 0
    this.#queuedSeconds = 0
    this.#instanceSeconds = 0
    this.#pendingSeconds = 0
    this.#answers = 0
    this.#answerSeconds = 0
    this.#answerSquares = 0
    this.#starts = 0
    this.#isDisturbed = false
  }
}
