/** Judges whether further instances have added answers (rules H7 and H8). */
import type { CapacityFinding } from '@waiter/services'
import { Backoff } from './backoff.ts'
import type { Sample } from './sampler.ts'
import { ALONE, type ServiceModel } from './service-model.ts'

/** A step has helped if it has added this share of the answers that it would add without any bottleneck. */
const HELPED_SHARE = 0.4
/** An instance is not worth keeping for the last tenth of the answers. */
const KEPT_SHARE = 0.9
/** Instances are spare if this share of them would do. One verdict stops at most three quarters of them. */
const SPARE_SHARE = 0.8
const SHRINK_FACTOR_MAX = 4
const RETRY_FACTOR = 1.5
/** Below this multiple of the base time nothing queues, and at a bottleneck a step multiplies the time by the other. */
const RELAXED_FACTOR = 1.15
const SLOWER_FACTOR = 1.3
/** A verdict against instances needs this many samples in a row, and a ceiling gets this many to rise. */
const DOUBTS_MIN = 2
const WAITS_MAX = 3
const NONE = Number.POSITIVE_INFINITY

export interface GrowthContext {
  readonly requested: number
  /** True if a ceiling keeps the time of a request down. */
  readonly isLimited: boolean
  readonly now: number
}

export class Growth {
  /** The number from which the next step may double. */
  proven: number
  /** The most instances that add answers. It is infinite unless a bottleneck was found that they share. */
  cap: number = NONE
  finding: CapacityFinding['growth']
  readonly #model: ServiceModel
  readonly #retries = new Backoff()
  /** The last sample with a queue before the present step. */
  #before: Sample | undefined
  /** The size from which a retry grows. Busy instances may not have stopped, so it can be above the cap. */
  #retryFrom = 0
  #doubts = 0
  #waits = 0

  constructor(model: ServiceModel, proven: number) {
    this.#model = model
    this.proven = proven
  }

  /** Returns the size to try, if a cap is due to be tested again. */
  retrySize(now: number): number | undefined {
    return this.cap < NONE && now >= this.#retries.dueAt ? Math.ceil(RETRY_FACTOR * this.#retryFrom) : undefined
  }

  /** Forgets a bottleneck. */
  relax(): void {
    this.#before = undefined
    this.cap = NONE
    this.#retries.reset()
    if (this.finding?.hasHelped === false) this.finding = undefined
  }

  /** Takes a sample that the model has already learned from. */
  review(sample: Sample, context: GrowthContext): void {
    const { useful, parallel, isLoadBound } = this.#model
    const { instances, pending, isQueued, isSteady } = sample
    if (!isQueued) {
      this.#doubts = 0
      if (parallel > 0) this.proven = Math.max(this.proven, Math.floor(Math.min(instances, useful / parallel)))
      return
    }
    const before = this.#before
    if (this.retrySize(context.now) === undefined) this.#retryFrom = Math.max(this.cap, Math.round(instances))
    // Even single requests are slowed down by those at other instances.
    const isCrowded = isLoadBound && isSteady && pending <= ALONE * instances && this.#model.isInflated(sample)
    if (isCrowded && this.#needed < instances / 2 && isComplete(sample, context)) this.#shrink(sample, context)
    else if (before !== undefined && sizeOf(sample) > sizeOf(before)) this.#judgeStep(before, sample, context)
    else this.#judgeSize(sample, context)
  }

  /** The instances that could do the work of the last sample. */
  get #needed(): number {
    return Math.ceil((KEPT_SHARE * this.#model.useful) / Math.max(1, this.#model.parallel))
  }

  #isRelaxed({ time, error }: Sample): boolean {
    return time - error <= RELAXED_FACTOR * this.#model.baseSeconds
  }

  #judgeStep(before: Sample, sample: Sample, context: GrowthContext): void {
    const { instances, rate, time, error } = sample
    const worth = (before.instances * rate) / before.rate
    if (worth >= before.instances + HELPED_SHARE * (instances - before.instances)) {
      if (!isComplete(sample, context)) return
      this.finding = describe(before, sample, true)
      if (this.cap < NONE) this.#setCap(sizeOf(sample))
      this.#retries.reset()
      this.#accept(sample, context)
      return
    }
    const isRelaxed = this.#isRelaxed(sample)
    // The ceiling may still be rising, the first answers of new instances are late, and starts take CPU time.
    if (isRelaxed && ++this.#waits < WAITS_MAX) return
    if (!context.isLimited && !sample.isSteady && !this.#model.isInflated(sample)) return
    if (!isComplete(sample, context) && instances < 2 * before.instances) return
    // Without a ceiling, a bottleneck makes every request slower.
    const isSlower = context.isLimited || time - 2 * error > SLOWER_FACTOR * (before.time + 2 * before.error)
    if ((isRelaxed || !isSlower) && this.cap === NONE) this.#accept(sample, context)
    else if (++this.#doubts >= DOUBTS_MIN)
      this.#stopAt(Math.max(sizeOf(before), Math.ceil(KEPT_SHARE * worth)), sample, context)
  }

  /** Lifts a cap that the answers have outgrown, and lowers one behind a bottleneck that fewer instances can fill. */
  #judgeSize(sample: Sample, context: GrowthContext): void {
    const model = this.#model
    const hasSpare = this.#needed < SPARE_SHARE * sample.instances
    const isRetried = sizeOf(sample) >= (this.retrySize(context.now) ?? NONE) && this.#before !== undefined
    if (this.#needed > this.cap || (isRetried && !hasSpare)) this.relax()
    const isShared = this.finding?.hasHelped === false && model.isBaseMeasured && !model.isUnexplained
    if (!isShared || !hasSpare || this.#isRelaxed(sample) || !isComplete(sample, context)) this.#accept(sample, context)
    else if (++this.#doubts >= DOUBTS_MIN) this.#shrink(sample, context)
  }

  #accept(sample: Sample, context: GrowthContext): void {
    this.#waits = 0
    this.#doubts = 0
    this.#before ??= sample
    if (!isComplete(sample, context)) return
    this.#before = sample
    this.proven = Math.max(this.proven, sizeOf(sample))
  }

  #shrink(sample: Sample, context: GrowthContext): void {
    this.#stopAt(Math.max(this.#needed, Math.ceil(sample.instances / SHRINK_FACTOR_MAX)), sample, context)
  }

  #stopAt(cap: number, sample: Sample, { now }: GrowthContext): void {
    const before = this.#before
    if (before !== undefined && sizeOf(sample) > sizeOf(before)) this.finding = describe(before, sample, false)
    this.#setCap(this.retrySize(now) === undefined ? Math.min(cap, this.cap) : cap)
    if (now >= this.#retries.dueAt) this.#retries.postpone(now)
    this.proven = this.cap
    this.#before = undefined
    this.#doubts = 0
    this.#waits = 0
  }

  #setCap(cap: number): void {
    this.cap = cap
    this.#retryFrom = cap
  }
}

function sizeOf({ instances }: Sample): number {
  return Math.round(instances)
}

/** Returns false if many instances were still starting. */
function isComplete({ instances }: Sample, { requested }: GrowthContext): boolean {
  return instances >= 0.9 * requested
}

function describe(before: Sample, after: Sample, hasHelped: boolean): CapacityFinding['growth'] {
  return { from: sizeOf(before), to: sizeOf(after), answersBefore: before.rate, answersAfter: after.rate, hasHelped }
}
