/**
 * What is known about one service. A belief takes some memory and time, so a service gets none as long as its requests
 * neither wait nor overlap, and keeps only its chances while it has no instance.
 */
import { Belief, type FirstAnswers } from './belief.ts'
import { Estimate } from './estimate.ts'
import type { Observation } from './observation.ts'
import { rateOf, type Sample, SECONDS_MIN } from './sampler.ts'
import { FIRST_CHANCES } from './shapes.ts'

/** Up to this many pending requests, all shapes behave alike. */
const ALONE = 1
/** Arrivals that have grown by this factor explain why more requests are pending. */
const RISE_FACTOR = 1.4
/** A report with more answers than this for each pending request shows a steady state. */
const ROUNDS_MAX = 1.5
/** A new version keeps this share of the doubt that the first one began with. */
const NEW_VERSION_DOUBT = 0.3

export class ServiceModel {
  /** The last sample of the present instances. */
  last: Sample | undefined
  #chances = FIRST_CHANCES
  /** The answers from which the next belief begins. It is undefined until the present instances have answered. */
  #first: FirstAnswers | undefined
  #belief: Belief | undefined
  #estimate: Estimate | undefined
  #healthy = 0
  #arrivalRate = 0

  get hasAnswers(): boolean {
    return this.#first !== undefined
  }

  /** The time of a request that does not queue. It is infinite before the first answer. */
  get baseSeconds(): number {
    return this.#estimate?.baseSeconds ?? this.#first?.time ?? Number.POSITIVE_INFINITY
  }

  /** Returns undefined before the first answer, and if there is neither a belief nor a need for one. */
  estimate(seen: Observation): Estimate | undefined {
    if (seen.waiting > 0 || (seen.healthy > 1 && this.#chances !== FIRST_CHANCES)) this.#believe()
    if (this.#belief === undefined) return undefined
    if (this.#estimate === undefined || seen.healthy !== this.#healthy)
      this.#estimate = new Estimate(this.#belief, seen)
    this.#healthy = seen.healthy
    return this.#estimate
  }

  /**
   * Measures the base time anew.
   *
   * @param wasRunning true if these answers are not the first of their requests to end, so that they may have queued
   */
  begin({ work, seconds, pending }: Observation, wasRunning: boolean): void {
    const time = Math.max(SECONDS_MIN, work.answerSeconds / work.answers)
    const most = Math.max(1, pending, seconds > 0 ? work.pendingSeconds / seconds : 0)
    this.#reset({ time, pending: most, count: work.answers, isSteady: wasRunning || work.answers > ROUNDS_MAX * most })
  }

  /** @param waste the work that may have been done for clients that have left, as a multiple of the answers */
  learn(sample: Sample, arrivalRate: number, waste: number): void {
    if (this.#belief === undefined && sample.pending <= ALONE && this.#chances === FIRST_CHANCES) {
      this.startOver(sample)
      return
    }
    const { last } = this
    const isLoadTheCause =
      last === undefined || (sample.isQueued && last.isQueued) || arrivalRate > RISE_FACTOR * this.#arrivalRate
    this.#arrivalRate = sample.isQueued ? arrivalRate : rateOf(sample)
    this.last = sample
    this.#estimate = undefined
    this.#believe()?.learn(sample, { isLoadTheCause, waste })
  }

  doubt(share: number, part: 'all' | 'shared'): void {
    if (part === 'all') this.#belief?.doubt(share)
    else this.#belief?.doubtShared(share)
    this.#estimate = undefined
  }

  raiseWorkers(share: number): void {
    this.#belief?.raiseWorkers(share)
    this.#estimate = undefined
  }

  /** Takes a sample's time as the base time, and forgets everything else. */
  startOver(sample: Sample): void {
    this.#reset({ time: sample.time, count: sample.answers, pending: Math.max(1, sample.pending), isSteady: true })
    this.#chances = FIRST_CHANCES
    this.#arrivalRate = rateOf(sample)
    this.last = sample
  }

  /** The last instance has stopped. */
  sleep(): void {
    this.last = undefined
    this.#reset(undefined)
  }

  inherit(earlier: ServiceModel): void {
    const chances = earlier.#belief?.chances ?? earlier.#chances
    if (this.#chances === FIRST_CHANCES && chances !== FIRST_CHANCES)
      this.#chances = chances.map((chance, index) => chance + NEW_VERSION_DOUBT * (FIRST_CHANCES[index]! - chance))
  }

  #believe(): Belief | undefined {
    if (this.#first !== undefined) this.#belief ??= new Belief(this.#chances, this.#first)
    return this.#belief
  }

  #reset(first: FirstAnswers | undefined): void {
    this.#chances = this.#belief?.chances ?? this.#chances
    this.#first = first
    this.#belief = undefined
    this.#estimate = undefined
  }
}
