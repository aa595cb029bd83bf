/** Gives limited routes more instances, and measures whether those add answers (rule H9). */
import type { Limiter } from './limiter.ts'
import type { Observation } from './observation.ts'
import { longestBaseOf, sumOf } from './route-history.ts'
import { Sample } from './sample.ts'
import { FEW, HEADROOM, MANY, MEMORY_SECONDS, MOMENT_SECONDS, NONE, PACE, SILENCE_SECONDS, SLOW } from './tuning.ts'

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
  /** The level that is known already. It is infinite if there is none. */
  readonly knownLevel: number
  /** What the instances gave before. A stall has given nothing. */
  readonly before: Pick<Sample, 'throughput' | 'work'> | 'stall'
}

export interface TrialVerdict {
  readonly hasHelped: boolean
  /** False if the queue may have ended by itself. */
  readonly isSure: boolean
  /** The factor by which the work has changed. */
  readonly gain: number
  /** The instances that add answers. */
  readonly useful: number
  readonly sample: Sample
}

export class Trial {
  readonly plan: TrialPlan
  /** True once a further instance gets requests. The trial then sets the slots, and the limiter waits. */
  isRunning = false
  /** The cores that the instances have filled meanwhile. An instance may have only one thread, so each core needs one. */
  filledCores = 0
  each: number
  throughputBefore: number
  #workBefore: number
  /** The requests in flight grow by this factor at first, and then step by step. A shared bottleneck may not bear more. */
  #factor = SLOW
  #sample = new Sample()
  #startSeconds = 0
  #seconds = 0
  #answers = 0

  constructor(plan: TrialPlan) {
    const { before } = plan
    this.plan = plan
    this.each = Math.min(plan.each, plan.knownLevel)
    this.throughputBefore = before === 'stall' ? 0 : before.throughput
    this.#workBefore = before === 'stall' ? 0 : before.work
  }

  get isStall(): boolean {
    return this.plan.before === 'stall'
  }

  /** The slots of each instance, if further instances help. A known level stays unless it is clearly too high. */
  get level(): number {
    const { others, from, knownLevel } = this.plan
    const level = Math.max(1, Math.round(this.each + others / from))
    return knownLevel < NONE && (this.isStall || SLOW * level > knownLevel) ? knownLevel : level
  }

  /** Returns the slots of all instances together while the trial runs. @param others the requests of other routes */
  slotsFor(healthy: number, limit: number, others: number): number {
    const limited = this.isStall ? limit + 1 : this.#factor * this.each * this.plan.from
    return Math.min(this.level * healthy, Math.ceil(limited + HEADROOM * others))
  }

  /** Returns the verdict, if there is one yet. */
  observe({ healthy, requested, seconds, filledCores }: Observation, limiter: Limiter): TrialVerdict | undefined {
    this.filledCores = Math.max(this.filledCores, filledCores)
    if (!this.isRunning) this.#followLimiter(limiter)
    this.isRunning = healthy > this.plan.from
    if (!this.isRunning) return undefined
    // An instance that does not come must not keep the limiter waiting.
    this.#startSeconds += seconds
    if (healthy < Math.min(requested, this.plan.to) && this.#startSeconds < MEMORY_SECONDS) return undefined
    const sample = this.#sample.add(limiter.routes, seconds)
    this.#seconds += seconds
    const isSilent = sample.answers === 0 && sample.seconds > Math.max(2 * SILENCE_SECONDS, FEW / this.throughputBefore)
    const hasRound =
      sample.seconds >= Math.max(SILENCE_SECONDS, sample.latency) && sample.answers + sample.dropped >= MANY
    if (!isSilent && !hasRound && sample.seconds < MOMENT_SECONDS) return undefined
    this.#sample = new Sample()
    if (!this.isStall) return this.#judge(sample, healthy, limiter, isSilent)
    const hasHelped = sample.answers >= FEW
    return { hasHelped, isSure: false, useful: hasHelped ? healthy : this.plan.from, gain: 0, sample }
  }

  /** While the instances start, the limiter goes on measuring the old ones. */
  #followLimiter({ completed, steering, limit }: Limiter): void {
    if (completed === undefined || steering === undefined || this.isStall) return
    this.throughputBefore = Math.max(this.throughputBefore, completed.throughput)
    this.#workBefore = Math.max(this.#workBefore, completed.work)
    if (steering.isFull) this.each = Math.max(1, Math.min(limit, Math.sqrt(HEADROOM) * steering.knee)) / this.plan.from
  }

  #judge(sample: Sample, healthy: number, { routes }: Limiter, isSilent: boolean): TrialVerdict | undefined {
    const [{ from, to }, { answers, dropped, slowdown }] = [this.plan, sample]
    const gain = sample.work / this.#workBefore
    const halfway = (1 + Math.min(healthy, to) / from) / 2
    const isOpen = this.#factor * from >= PACE * healthy
    // By Little's law, more requests in flight at the base latency are more answers. This shows it sooner for long ones.
    const isPrompt =
      answers >= FEW &&
      (sample.isLasting || sample.throughput > this.throughputBefore) &&
      slowdown < HEADROOM * Math.exp(sample.error) &&
      (dropped === 0 || sample.latency < SILENCE_SECONDS)
    const hasScaled = gain > halfway || (this.#seconds > 1 && isPrompt && sample.inFlight > halfway * this.each * from)
    if (isOpen && hasScaled) return { hasHelped: true, isSure: true, useful: healthy, gain, sample }
    const hasQueue = dropped > 0 || sumOf(routes, ({ work }) => work.waiting) > healthy
    if (!hasQueue && this.#seconds > MOMENT_SECONDS && (isPrompt || gain > 1.1))
      return { hasHelped: true, isSure: isPrompt && gain > 1.1, useful: healthy, gain, sample }

    const roundsSeconds = 2 * Math.min(MEMORY_SECONDS, longestBaseOf(routes))
    // The clients that leave at first belong to the old queue, and the new instances have not answered a round yet.
    const hasRounds = (dropped > 0 ? this.#seconds : sample.seconds) > roundsSeconds
    const isMeasured = hasRounds && answers + dropped >= FEW && !sample.isLasting
    const hasHurt = isSilent || (isMeasured && gain < PACE && sample.throughput < this.throughputBefore)
    // Instances that give some more answers get twice the time to warm up.
    const patience = gain > HEADROOM ? 2 : 1
    const isWarm =
      this.#answers > patience * WARM_UP_ANSWERS * healthy ||
      this.#seconds > patience * 2 * MOMENT_SECONDS + roundsSeconds
    this.#answers += answers
    this.#factor *= gain > Math.sqrt(HEADROOM) ? SLOW : Math.sqrt(SLOW)
    if (!hasHurt && !(isWarm && this.#seconds > MOMENT_SECONDS)) return undefined
    return {
      hasHelped: false,
      isSure: true,
      gain,
      useful: Math.min(healthy, Math.ceil(Math.max(from, from * gain - NEGLIGIBLE_SHARE, this.filledCores))),
      sample,
    }
  }
}
