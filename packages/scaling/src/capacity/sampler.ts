import type { Observation } from './observation.ts'

/** What a service has achieved during one period. */
export interface Sample {
  /** Answers per second. */
  readonly rate: number
  /** The mean time of an answer in seconds, its standard deviation, and the standard error of that mean. */
  readonly time: number
  readonly deviation: number
  readonly error: number
  /** The mean numbers of pending requests and of healthy instances. */
  readonly pending: number
  readonly instances: number
  /** True if requests waited nearly all the time. `rate` is then what the service can do, and not what it was asked for. */
  readonly isQueued: boolean
  /** True if requests hardly waited, and no client left. */
  readonly isCalm: boolean
  /** True if many clients left while an instance had their request. */
  readonly isDropping: boolean
  /** True if the rate times the time gives the pending requests (Little's law). Otherwise the answers lag behind a change. */
  readonly isSteady: boolean
}

/** Shorter times count as this long, so that nothing is divided by zero. */
export const SECONDS_MIN = 0.0001
/** A sample needs many answers in a short time, or fewer in a longer one. */
const ENOUGH = [
  { answers: 100, seconds: 0.25 },
  { answers: 30, seconds: 0.5 },
  { answers: 8, seconds: 0.8 },
  { answers: 4, seconds: 2 },
]
/** Without a queue, routers report only about once a second. */
const CALM_SECONDS_MIN = 2
/** A sample goes on until its mean time is this precise, or until it has this many answers. */
const ERROR_SHARE_MAX = 0.17
const ANSWERS_MAX = 200
const ASSUMED_VARIANCE = 0.4
const QUEUED_SHARE_MIN = 0.75
const DROPPED_SHARE_MIN = 0.1
const STEADY_TOLERANCE = 0.25

/** Adds up observations until they make a sample (rule H1). */
export class Sampler {
  #seconds = 0
  #queuedSeconds = 0
  #instanceSeconds = 0
  #pendingSeconds = 0
  #answers = 0
  #dropped = 0
  #answerSeconds = 0
  #answerSquares = 0

  /**
   * Returns a sample when one is complete, and then begins the next.
   *
   * @param isRateEnough false if the sample must last as long as a request, and have a precise time
   */
  add({ seconds, work, waiting, healthy }: Observation, isRateEnough: boolean): Sample | undefined {
    this.#seconds += seconds
    if (waiting > 0) this.#queuedSeconds += seconds
    this.#instanceSeconds += healthy * seconds
    this.#pendingSeconds += work.pendingSeconds
    this.#answers += work.answers
    this.#dropped += work.dropped
    this.#answerSeconds += work.answerSeconds
    this.#answerSquares += work.answerSquares
    const time = Math.max(SECONDS_MIN, this.#answerSeconds / this.#answers)
    if (!this.#hasEnough() || (this.#seconds < time && !isRateEnough)) return undefined
    const deviation = Math.sqrt(Math.max(0, this.#answerSquares / this.#answers - time * time))
    // A few answers may be alike by chance.
    const error = Math.sqrt((deviation ** 2 + (ASSUMED_VARIANCE * time ** 2) / this.#answers) / this.#answers)
    if (error > ERROR_SHARE_MAX * time && this.#answers < ANSWERS_MAX && !isRateEnough) return undefined
    const lag = this.#pendingSeconds / this.#answerSeconds
    const isSteady = Math.abs(Math.log(lag)) < STEADY_TOLERANCE
    const sample = {
      // Answers often come in waves, so their count depends on where the period ends. Their time does not.
      rate: (this.#answers / this.#seconds) * (isSteady ? lag : 1),
      time,
      deviation,
      error,
      pending: Math.max(SECONDS_MIN, this.#pendingSeconds / this.#seconds),
      instances: this.#instanceSeconds / this.#seconds,
      isQueued: this.#queuedSeconds >= QUEUED_SHARE_MIN * this.#seconds,
      isCalm: this.#queuedSeconds <= (1 - QUEUED_SHARE_MIN) * this.#seconds && this.#dropped === 0,
      isDropping: this.#dropped >= DROPPED_SHARE_MIN * this.#answers,
      isSteady,
    }
    this.restart()
    return sample
  }

  /** The mean number of healthy instances in the sample so far. */
  get instances(): number {
    return this.#seconds > 0 ? this.#instanceSeconds / this.#seconds : 0
  }

  restart(): void {
    this.#seconds = 0
    this.#queuedSeconds = 0
    this.#instanceSeconds = 0
    this.#pendingSeconds = 0
    this.#answers = 0
    this.#dropped = 0
    this.#answerSeconds = 0
    this.#answerSquares = 0
  }

  #hasEnough(): boolean {
    if (this.#queuedSeconds === 0 && this.#seconds < CALM_SECONDS_MIN) return false
    for (const { answers, seconds } of ENOUGH) if (this.#answers >= answers && this.#seconds >= seconds) return true
    return false
  }
}
