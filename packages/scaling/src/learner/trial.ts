/** Watches whether further instances add answers to the limited routes. The limiter goes on steering meanwhile (rule H9). */
import type { Limiter } from './limiter.ts'
import type { Observation } from './observation.ts'
import { Sample } from './sample.ts'
import { longestBaseOf, totalOf } from './sums.ts'
import { FEW, HEADROOM, MANY, MEMORY_SECONDS, MOMENT_SECONDS, PACE, SILENCE_SECONDS, SLOW } from './tuning.ts'

/** New instances of `workers` may be slow for this many answers each. */
const WARM_UP_ANSWERS = 25
/** An instance is not worth keeping for this share of its answers. `cpu-bound` needs its second one for a half. */
const NEGLIGIBLE_SHARE = 0.25

export interface TrialPlan {
  readonly from: number
  readonly to: number
  /** The requests in flight of the limited routes at each instance, and those of other routes at all of them. */
  readonly each: number
  readonly others: number
  /** What the instances gave before, and the multiple of its work that they have given at best. */
  readonly before: Sample
  readonly best: number
}

export interface TrialVerdict {
  readonly hasHelped: boolean
  /** False if the queue may have ended by itself. */
  readonly isSure: boolean
  /** The instances that add answers. */
  readonly useful: number
  readonly sample: Sample
}

export class Trial {
  readonly plan: TrialPlan
  /** The cores that the instances have filled meanwhile. An instance may have only one thread, so each core needs one. */
  filledCores = 0
  each: number
  throughputBefore: number
  /** True if answers come in bursts, as when a few long requests block many quick ones. Then only a long mean counts. */
  readonly #isBursty: boolean
  #before: { readonly sample: Sample; readonly factor: number }
  /** What the old instances give while the new ones start, and what all of them give afterwards. */
  readonly #whileStarting = new Sample()
  #sample = new Sample()
  /** The instances that get requests, and those that the belief about the knee has been told of. */
  #served: number
  #expected: number
  #hasHurt = false
  #startSeconds = 0
  #seconds = 0
  #answers = 0

  constructor(plan: TrialPlan) {
    this.plan = plan
    this.#isBursty = plan.before.isScattered || plan.before.isLasting || plan.best > FEW
    this.each = this.#atLeast(plan.each)
    this.throughputBefore = plan.before.throughput
    this.#before = { sample: plan.before, factor: this.#isBursty ? 1 : Math.max(1, plan.best) }
    this.#served = plan.from
    this.#expected = plan.from
  }

  /** True once a further instance gets requests. */
  get isRunning(): boolean {
    return this.#served > this.plan.from
  }

  /** The slots of each instance, if further instances help. */
  get level(): number {
    return Math.max(1, Math.round(this.each + this.plan.others / this.plan.from))
  }

  get #workBefore(): number {
    return this.#before.sample.work * this.#before.factor
  }

  /** Returns the verdict, if there is one yet. */
  observe({ healthy, requested, seconds, filledCores }: Observation, limiter: Limiter): TrialVerdict | undefined {
    this.filledCores = Math.max(this.filledCores, filledCores)
    if (!this.isRunning) this.#measureOld(limiter, seconds, healthy > this.#served)
    this.#feedNew(limiter, healthy)
    if (!this.isRunning) return undefined
    // An instance that does not come must not keep the trial open.
    this.#startSeconds += seconds
    if (healthy < Math.min(requested, this.plan.to) && this.#startSeconds < MEMORY_SECONDS) return undefined
    const sample = this.#sample.add(limiter.routes, seconds)
    this.#seconds += seconds
    const hasRound =
      sample.seconds >= Math.max(SILENCE_SECONDS, sample.latency) && sample.count + sample.dropped >= MANY
    if (!hasRound && sample.seconds < MOMENT_SECONDS) return undefined
    this.#sample = new Sample()
    return this.#judge(sample, healthy, limiter)
  }

  /** One long request would block an instance that has only one or two slots. */
  #atLeast(each: number): number {
    return Math.max(this.#isBursty ? FEW : 1, each)
  }

  /** The first answers of a flood are too few, so what the old instances give until the new ones come counts if it is more. */
  #measureOld({ completed, steering, limit, routes }: Limiter, seconds: number, isLast: boolean): void {
    const whole = this.#whileStarting.add(routes, seconds)
    for (const sample of [
      this.#isBursty ? undefined : completed,
      isLast && whole.count >= MANY / 2 ? whole : undefined,
    ]) {
      if (sample === undefined) continue
      this.throughputBefore = Math.max(this.throughputBefore, sample.throughput)
      if (sample.work > this.#workBefore) this.#before = { sample, factor: 1 }
    }
    if (completed !== undefined && steering?.isFull)
      this.each = this.#atLeast(Math.min(limit, Math.sqrt(HEADROOM) * steering.knee) / this.plan.from)
  }

  /** Instances that warm up look like a queue. So each keeps its requests, unless the answers of all become fewer. */
  #feedNew(limiter: Limiter, healthy: number): void {
    const { completed, steering } = limiter
    if (this.isRunning && completed !== undefined) {
      const mostWork = completed.work * (1 + 1 / Math.sqrt(completed.count))
      this.#hasHurt ||= completed.isLosing || mostWork < PACE * this.#workBefore
      if (!this.#hasHurt) limiter.raise(Math.min(this.each * healthy, SLOW * completed.inFlight))
    }
    if (healthy <= this.#served) return
    this.#served = healthy
    limiter.raise(this.each * healthy)
    if (healthy < Math.sqrt(HEADROOM) * this.#expected) return
    steering?.expect(healthy / this.#expected)
    this.#expected = healthy
  }

  #judge(sample: Sample, healthy: number, limiter: Limiter): TrialVerdict | undefined {
    const [{ from, to }, { work, inFlight, slowdown, dropped }] = [this.plan, sample]
    // Answers of a shared bottleneck come in batches, so the latency must agree with the throughput.
    const gain = Math.min(work, (HEADROOM * inFlight) / slowdown || 0) / this.#workBefore
    const byChance = 1.1 + 2 / Math.sqrt(Math.min(sample.count, SLOW * this.#before.sample.count))
    const halfway = (1 + Math.min(healthy, to) / from) / 2
    // Instances cannot give many times their share. A dependency that has recovered can.
    const isPlausible = gain < FEW * (healthy / from)
    // Each instance can work on one request. A slow flood that does not keep them busy only gains by draining.
    const isIdle = !this.#isBursty && slowdown > SLOW && (FEW - 1) * work < healthy
    if (!isIdle && gain > Math.max(halfway, byChance))
      return { hasHelped: true, isSure: isPlausible, useful: healthy, sample }
    const hasQueue = dropped > 0 || totalOf(limiter.routes, 'waiting') > healthy
    if (!hasQueue && this.#seconds > MOMENT_SECONDS) {
      const isSure = gain > 1.1 && slowdown < HEADROOM * Math.exp(sample.error)
      return { hasHelped: true, isSure, useful: healthy, sample }
    }
    this.#answers += sample.answers
    if (!this.#isHopeless(gain, healthy, limiter)) return undefined
    const byGain = gain > Math.max(HEADROOM, byChance) ? from * gain - NEGLIGIBLE_SHARE : from
    const useful = Math.min(healthy, Math.ceil(Math.max(from, byGain, this.filledCores)))
    return { hasHelped: false, isSure: true, useful, sample }
  }

  /** A wrong verdict of no gain is an outage, and a long trial only costs instances. So the knee must confirm it. */
  #isHopeless(gain: number, healthy: number, { routes, steering }: Limiter): boolean {
    const seconds = this.#seconds - 2 * Math.min(MEMORY_SECONDS, longestBaseOf(routes))
    if (seconds > MEMORY_SECONDS) return true
    if (!steering?.isFull || this.#seconds < (gain < PACE ? 1 : MOMENT_SECONDS)) return false
    if (gain < 1) return this.#answers > WARM_UP_ANSWERS * healthy || seconds > MOMENT_SECONDS
    const isWarm = this.#answers > SLOW * WARM_UP_ANSWERS * healthy || seconds > MEMORY_SECONDS / 2
    return isWarm && steering.knee < PACE * this.each * healthy
  }
}
