/** Follows the steps in which a service gets instances, and takes back those that add no answers (rules H7 and H8). */
import type { CapacityFinding } from '@waiter/services'
import type { Estimate } from './estimate.ts'
import type { Observation } from './observation.ts'
import { rateOf, type Sample } from './sampler.ts'

/** New instances may be slow for this many answers each, but for at most this time. */
const WARM_UP_ANSWERS = 25
const WARM_UP_SECONDS = 4
/**
 * A step has helped if it has added the first share of the answers that it could. Below the second, it has clearly
 * not.
 */
const HELPED_SHARE = 0.5
const USELESS_SHARE = 0.2
/** A step counts once this share of its instances is healthy. A smaller factor makes no step. */
const COMPLETE_SHARE = 0.7
const STEP_FACTOR_MIN = 1.4
/** A step multiplies the instances by the first factor at most, or by the second where it is unlikely to help. */
export const STEP_FACTOR = 3
export const TRIAL_FACTOR = 1.5
/** The first step may have this many instances. */
const FIRST_STEP_INSTANCES = 4
/** Instances stop only after they have been of no use for this long, and a trial has at least the other time. */
const VERDICT_SECONDS = 1.5
const TRIAL_SECONDS = 0.5
/**
 * Long requests that become longer look like a bottleneck for a while. Without `auto-tune`, a verdict waits for this
 * multiple of what they take beyond a second.
 */
const LONG_ROUNDS = 4
const LONG_SECONDS = 1
/** Fewer answers prove nothing, because quick requests end first. */
const VERDICT_ANSWERS = 100
/** An instance is not worth keeping for this share of its answers. */
const NEGLIGIBLE = 0.15
const NONE = Number.POSITIVE_INFINITY

export class Growth {
  /** The instances whose answers have been measured. */
  proven: number
  /** The most instances that add answers. It is infinite unless a bottleneck was found that they share. */
  cap: number = NONE
  /** The instances of the step that is under way. No further ones start until they have been measured. */
  target: number = NONE
  #step: CapacityFinding['growth']
  /** The size and the answers per second before the present step. */
  #before: { readonly size: number; readonly rate: number } | undefined
  #isFlat = false
  /** The cores that the service has filled. An instance may have only one thread, so the cap leaves one for each. */
  #filledCores = 0
  /** The answers that were given while requests waited. */
  #answers = 0
  #coldAnswers = 0
  #warmAt = 0
  #uselessSince: number = NONE
  #usefulSince: number = NONE
  #triedAt: number = Number.NEGATIVE_INFINITY

  constructor(proven: number) {
    this.proven = proven
  }

  /** The last step. It is a finding against more instances only while they are capped. */
  get finding(): CapacityFinding['growth'] {
    return this.#step?.hasHelped || this.cap < NONE ? this.#step : undefined
  }

  /** Counts new instances and answers. Returns true while some instances may still be warming up. */
  isWarming({ healthy, work }: Observation, healthyBefore: number, now: number): boolean {
    if (healthy > healthyBefore) {
      this.#coldAnswers = WARM_UP_ANSWERS * healthy
      this.#warmAt = now + WARM_UP_SECONDS
    }
    const isWarming = this.#coldAnswers > 0 && now < this.#warmAt && healthy > 1
    this.#coldAnswers -= work.answers
    return isWarming
  }

  /** Returns the most instances of the next step. */
  sizeOfStep({ usefulInstances }: Estimate): number {
    const isUnlikely = this.#isFlat || (this.proven > 1 && usefulInstances.middle <= this.proven)
    return isUnlikely
      ? Math.ceil(TRIAL_FACTOR * this.proven)
      : Math.max(FIRST_STEP_INSTANCES, STEP_FACTOR * this.proven)
  }

  /** Notices that a step has begun. Small ones would hide in the noise, so it is not extended before it is measured. */
  noticeStep({ healthy, requested }: Observation): void {
    if (this.target === NONE && requested > healthy && requested >= STEP_FACTOR_MIN * this.proven)
      this.target = Math.max(requested, FIRST_STEP_INSTANCES)
  }

  /** Takes a sample that the estimate already includes. */
  review(sample: Sample, estimate: Estimate | undefined, seen: Observation, now: number): void {
    this.#filledCores = seen.fullCpu?.cores ?? this.#filledCores
    if (sample.isQueued) this.#measure(sample, seen, now)
    else {
      this.proven = Math.max(this.proven, Math.floor(sample.instances))
      this.target = NONE
      this.#isFlat = false
    }
    this.#answers = sample.isQueued || this.cap < NONE ? this.#answers + sample.answers : this.#answers / 2
    if (estimate !== undefined) this.#reviewCap(sample, estimate, seen, now)
    this.cap = Math.max(this.cap, Math.min(seen.healthy, Math.ceil(this.#filledCores)))
  }

  /** Allows more instances than the cap, to see whether the bottleneck is still there. */
  retry(healthy: number, now: number): void {
    this.cap = Math.max(this.cap, Math.ceil(TRIAL_FACTOR * healthy))
    this.#uselessSince = NONE
    this.#triedAt = now
  }

  /** All instances have stalled together, so they depend on something that they share. */
  suspect(): void {
    this.#isFlat = true
  }

  /** Forgets a bottleneck. */
  relax(): void {
    this.cap = NONE
    this.target = NONE
    this.#before = undefined
    this.#answers = 0
    this.#filledCores = 0
  }

  #measure(sample: Sample, { requested }: Observation, now: number): void {
    const [size, rate, error] = [Math.round(sample.instances), rateOf(sample), 1 / Math.sqrt(sample.answers)]
    const before = this.#before ?? { size, rate }
    const rateAt = (share: number): number => before.rate * (1 + share * (size / before.size - 1))
    const isLarger = size > before.size && size >= COMPLETE_SHARE * requested
    const hasHelped = isLarger && rate * (1 - error) > rateAt(HELPED_SHARE)
    const isMeasured = hasHelped || (sample.starts === 0 && (!sample.isDisturbed || now > this.#warmAt))
    if (size === before.size) this.#before = { size, rate: Math.max(rate, (2 * before.rate + rate) / 3) }
    if (!isMeasured) return
    if (isLarger)
      this.#step = { from: before.size, to: size, answersBefore: before.rate, answersAfter: rate, hasHelped }
    if (hasHelped) this.#isFlat = false
    else this.#isFlat ||= size >= STEP_FACTOR_MIN * before.size && rate * (1 + error) < rateAt(USELESS_SHARE)
    if (size !== before.size) this.#before = { size, rate }
    this.proven = size
    this.target = NONE
  }

  #reviewCap({ isDisturbed, time }: Sample, estimate: Estimate, seen: Observation, now: number): void {
    const { healthy, requested } = seen
    const { middle, high } = estimate.usefulInstances
    this.#usefulSince = roundUp(middle) > this.cap ? Math.min(this.#usefulSince, now) : NONE
    // Starts slow the others down, so one sample must not begin many of them.
    if (middle > 2 * this.cap && now >= this.#usefulSince + VERDICT_SECONDS) this.cap = NONE
    else if (now > this.#usefulSince && healthy >= this.cap)
      this.cap = Math.min(roundUp(middle), Math.ceil(TRIAL_FACTOR * this.cap))
    // If most instances are probably of no use, half of them stop, and the next samples show whether that was right.
    const halved = healthy > 2 * middle ? Math.max(healthy / 2, TRIAL_FACTOR * middle) : NONE
    const useful = roundUp(Math.min(high, halved, high <= TRIAL_FACTOR * middle ? Math.sqrt(middle * high) : NONE))
    if (useful > requested || useful >= this.cap) this.#uselessSince = NONE
    else if (now > this.#triedAt + TRIAL_SECONDS && healthy > 1 && this.#answers >= VERDICT_ANSWERS) {
      if (healthy < COMPLETE_SHARE * requested && healthy <= useful) return
      if (!isDisturbed) this.#uselessSince = Math.min(this.#uselessSince, now)
      const doubtSeconds = seen.control !== 'level' && this.cap === NONE ? LONG_ROUNDS * (time - LONG_SECONDS) : 0
      if (doubtSeconds > 0 && now < this.#uselessSince + doubtSeconds) return
      this.cap = Math.min(this.cap, now >= this.#uselessSince + VERDICT_SECONDS ? useful : Math.max(useful, healthy))
    }
  }
}

function roundUp(instances: number): number {
  return Math.max(1, Math.ceil(instances - NEGLIGIBLE))
}
