/** What the samples have shown about a service: how long a request takes alone, and how many run at once (rule H2). */
import type { Observation } from './observation.ts'
import { type Sample, SECONDS_MIN } from './sampler.ts'

/** The first requests of a service run nearly alone, which shows how long they take without a queue. */
export const PROBE_SLOTS = 4
/** Up to this many pending requests count as one, because means are not exact. */
export const ALONE = 1.2
/** Requests queue behind the routers if they take this multiple of their base time, and this much longer. */
const INFLATED_FACTOR = 2
const INFLATED_SECONDS = 0.03
/** Answers that take this multiple of the base time, while the pending requests still grow, show a growing queue. */
const GROWING_FACTOR = 1.5
/** In a queue, all requests take long. So their times deviate by less than this share of their mean. */
const QUEUE_DEVIATION_SHARE = 0.6
const EVEN_DEVIATION_SHARE = 0.2
/** Two samples show the effect of load if their pending requests differ by this much, as a logarithm. */
const CONTRAST_MIN = Math.log(1.3)
/** At the same load, a rate that differs by these logarithms replaces the reference, and shows that the service has changed. */
const DRIFT = 0.2
const CHANGE = 0.7
/** The response of the rate to the load is 1 if nothing queues, and 0 at a bottleneck. */
const FREE_RESPONSE = 0.7
const BOUND_RESPONSE = 0.5
const UNCLEAR_RESPONSE = 0.4
/** The highest rate of answers fades with this half-life. A rate below this share of it has slowed. */
const PEAK_HALF_LIFE_SECONDS = 20
const SLOWED_SHARE = 0.8

/** Returns true if the times of a sample are as alike as those in a queue. */
export function isEven({ deviation, time }: Sample): boolean {
  return deviation < QUEUE_DEVIATION_SHARE * time
}

export class ServiceModel {
  /** The time of a request that does not queue. */
  baseSeconds: number = Number.POSITIVE_INFINITY
  /** The most requests that one instance was seen to work on at once. */
  parallel = 0
  /** The requests that all instances together worked on in the last sample. The others queued inside them. */
  useful = 0
  /** True if the time of a request was last seen to follow the number of pending requests. */
  isLoadBound = false
  /** True once a dip of the ceiling has measured the base time. Until then, it may include a queue. */
  isBaseMeasured = false
  last: Sample | undefined
  #reference: Sample | undefined
  #firstAnswers = 0
  #firstSeconds = 0
  #peakRate = 0
  #peakAt = 0

  get hasBase(): boolean {
    return Number.isFinite(this.baseSeconds)
  }

  /** True if requests take long, and it is not known whether the load is the reason. */
  get isUnexplained(): boolean {
    return this.last !== undefined && this.isInflated(this.last) && !this.isLoadBound
  }

  isInflated({ time, error, pending, rate, isSteady }: Sample): boolean {
    // While a queue grows, the answers show an earlier length of it.
    const isGrowing = !isSteady && time - error > GROWING_FACTOR * this.baseSeconds
    const seconds = isGrowing ? Math.max(time, pending / rate) : time - 2 * error
    return seconds > Math.max(INFLATED_FACTOR * this.baseSeconds, this.baseSeconds + INFLATED_SECONDS)
  }

  /** A full bottleneck keeps its rate. If the rate has fallen, requests may just have become slower. */
  hasSlowed(rate: number, now: number): boolean {
    return rate < SLOWED_SHARE * this.#recentPeak(now)
  }

  inherit({ baseSeconds, parallel }: ServiceModel): void {
    this.baseSeconds = baseSeconds
    this.parallel = parallel
  }

  /** Takes the first guess from the first answers, which have hardly queued. */
  guess({ work: { answers, answerSeconds }, seconds, healthy }: Observation): void {
    if (answers === 0 || this.#firstAnswers >= PROBE_SLOTS) return
    this.#firstAnswers += answers
    this.#firstSeconds += answerSeconds
    this.baseSeconds = Math.max(SECONDS_MIN, this.#firstSeconds / this.#firstAnswers)
    if (answers < PROBE_SLOTS || seconds === 0) return
    // Answers that come together were worked on together.
    this.parallel = Math.max(this.parallel, Math.min(answers, answerSeconds / seconds) / Math.max(1, healthy))
  }

  learn(sample: Sample, now: number): void {
    this.last = sample
    // Work for clients that have left may end without an answer, so the rate then shows too little.
    if (sample.isSteady || !sample.isDropping) {
      if (sample.rate >= this.#recentPeak(now)) [this.#peakRate, this.#peakAt] = [sample.rate, now]
      if (this.#isWithoutQueue(sample)) this.#raiseBase(sample.time)
      this.#compare(sample)
    }
    if (sample.isSteady) this.#lowerBase(sample.time + 2 * sample.error)
    this.learnRate(sample)
  }

  /** Learns from a sample whose times are those of an earlier, longer queue. */
  learnRate({ pending, rate, instances }: Sample): void {
    this.useful = Math.min(pending, rate * this.baseSeconds)
    this.parallel = Math.max(this.parallel, this.useful / instances)
  }

  /** Takes the base time from a sample in which the bottleneck was not full. */
  measureBase({ time, error }: Sample): void {
    this.#lowerBase(time + error)
    this.baseSeconds = time + error
    this.isBaseMeasured = true
  }

  /** Returns true if the sample's time is the base time, however long it is. */
  #isWithoutQueue(sample: Sample): boolean {
    const { pending, time, deviation, isSteady, isCalm } = sample
    if (isCalm && isSteady && !mayQueueInside(sample)) return true
    if (!isSteady && deviation >= EVEN_DEVIATION_SHARE * time) return false
    return pending <= ALONE || (pending < 0.9 * this.parallel && this.isInflated(sample))
  }

  /** If the answers follow the number of pending requests, none of those queues. If they do not, the load is the limit. */
  #compare(sample: Sample): void {
    const before = this.#reference ?? sample
    const { pending, rate, time, error, isSteady, isQueued } = sample
    const contrast = Math.log(pending / before.pending)
    const gain = Math.log(rate / before.rate)
    if (Math.abs(contrast) < CONTRAST_MIN) {
      this.#reference = Math.abs(gain) > DRIFT || isQueued !== before.isQueued ? sample : before
      if (Math.abs(gain) > CHANGE) this.isLoadBound = false
      return
    }
    const response = gain / contrast
    const noise = Math.hypot(error / time, before.error / before.time) / Math.abs(contrast)
    const secondsBefore = before.pending / before.rate
    const isTrusted = this.isLoadBound ? isSteady && before.isSteady : isSteady || contrast > 0
    const isFree = isTrusted && response > Math.max(FREE_RESPONSE, UNCLEAR_RESPONSE + noise)
    const isSettled = isSteady || (contrast > 0 && time - 2 * error > GROWING_FACTOR * secondsBefore)
    if (isFree || isSettled || (isQueued && !before.isQueued)) this.#reference = sample
    // Further instances also add answers if each has the same queue inside.
    const isByInstances = Math.log(sample.instances / before.instances) / contrast > UNCLEAR_RESPONSE
    if (isFree && !(isByInstances && mayQueueInside(sample))) this.#raiseBase(Math.min(time, secondsBefore))
    if (!isFree && isSettled && isQueued && before.isQueued && response + noise < BOUND_RESPONSE)
      this.isLoadBound = true
  }

  /** Requests have become slower, and an instance works on as many at once as before. */
  #raiseBase(seconds: number): void {
    this.baseSeconds = Math.max(this.baseSeconds, seconds)
    this.isLoadBound = false
  }

  /** The base time has included a queue, and so has the number that an instance works on at once. */
  #lowerBase(seconds: number): void {
    if (seconds >= this.baseSeconds) return
    this.parallel *= seconds / this.baseSeconds
    this.baseSeconds = seconds
  }

  #recentPeak(now: number): number {
    return this.#peakRate * 0.5 ** ((now - this.#peakAt) / PEAK_HALF_LIFE_SECONDS)
  }
}

function mayQueueInside(sample: Sample): boolean {
  return sample.pending > ALONE * sample.instances && isEven(sample)
}
