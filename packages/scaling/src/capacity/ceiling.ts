/** The most requests that the instances of a service have at once (rules H3 to H6, and H14). */
import { clamp } from '../policies/decision.ts'
import type { Estimate } from './estimate.ts'
import type { Observation } from './observation.ts'
import { INFLATED_FACTOR, type Loss, type Silence } from './pulse.ts'
import { rateOf, type Sample } from './sampler.ts'

/**
 * With `auto-tune`, the first requests of a service run nearly alone, which shows their base time. Then it gets more.
 */
const PROBE_SLOTS = 4
const FIRST_SLOTS = 20
/** The reach is this multiple of the pending requests of the last sample, or the other if they were slow. */
const REACH_FACTOR = 4
const SLOW_REACH_FACTOR = 2
/**
 * A shared bottleneck that seems to have gone may only have become quicker, and a flood can bring it to a halt. So the
 * reach then grows by this factor, and only while the answers do not fall.
 */
const SHARED_REACH_FACTOR = 1.5
/** A silence raises the reach by a factor that depends on its likely cause. */
const SILENCE_FACTORS: Readonly<Record<Silence, number>> = { 'first-requests': 3, burst: 2, stall: 1.5 }
/** Rounds of longer requests are too slow to follow the instances, so the reach grows with them. */
const SHORT_SECONDS = 0.25
/** A short queue inside an instance does no harm, and shows if it has more workers than it seemed to have while cold. */
const CHEAP_SLOTS_MAX = 4
const CHEAP_SECONDS = 0.35
/** At a shared bottleneck those queues add up, so only this many instances count. */
const SHARED_INSTANCES_MAX = 3
/** A slot is free for a moment between two requests, so the ceiling has this many for each useful one. */
export const HEADROOM = 1.08
/** Unless the service is likely to be full, a queue raises the ceiling by at least this factor with each sample. */
const RISE_FACTOR = 1.3
/** While the instances fill all cores, the ceiling rises by at most this factor in a second. */
const FULL_CPU_RISE = 1.2
/** In a queue all requests take long. Times with a larger variance include requests that are long by nature. */
const QUEUE_VARIANCE_MAX = 2
/** A dip keeps at least this share of the pending requests, and follows after this many samples without one. */
const DIP_SHARE = 0.6
const DIP_SHARE_MAX = 0.75
const DIP_SAMPLES = 4
const SETTLED_FACTOR = 1.25
/** Requests that take this long get dips even if the ceiling does not hold them back. */
const LONG_SECONDS = 1
/** The ceiling retreats at most this often, because clients take a while to give up. It keeps these shares. */
const RETREAT_SECONDS = 2
const RETREAT_SHARES: Readonly<Record<Loss, number>> = { slow: 1 / 3, silent: 1 / 8 }
const NONE = Number.POSITIVE_INFINITY

export class Ceiling {
  limit: number = NONE
  readonly #isTuned: boolean
  /** Whatever the model says, the limit goes no further beyond what was tried. */
  #reach: number
  /** Unless the service is likely to be full, the limit is at least this high. */
  #floor = 0
  /** The floor gives way to this end of the estimated room. A long queue is worse than an idle slot, a short one is not. */
  #cutsAt: 'middle' | 'high' | undefined = 'high'
  /** A lower limit for a moment, which shows whether fewer requests give as many answers. */
  #dip: number | undefined
  #lastSeconds: number = NONE
  #lastRate = 0
  #samplesSinceDip = 0
  #isRetreating = false
  #retreatedAt: number = Number.NEGATIVE_INFINITY

  constructor({ control, pending }: Observation) {
    this.#isTuned = control === 'level'
    this.#reach = this.#isTuned ? (pending > 0 ? Math.max(FIRST_SLOTS, pending) : PROBE_SLOTS) : NONE
  }

  /** True if only the reach keeps the limit from rising. */
  get isRising(): boolean {
    return this.#isTuned && this.limit >= this.#reach
  }

  get isDipping(): boolean {
    return this.#dip !== undefined
  }

  inherit(earlier: Ceiling): void {
    this.#reach = Math.min(earlier.#reach, earlier.limit)
  }

  /** The first requests have been answered. */
  open(): void {
    if (!this.#isRetreating) this.#reach = Math.max(this.#reach, FIRST_SLOTS)
  }

  /**
   * Takes a sample that the estimate already includes.
   *
   * @param isShared true if a bottleneck was found that the instances share
   */
  review(sample: Sample, estimate: Estimate | undefined, mayRise: boolean, isShared: boolean): void {
    const { pending, answers, time, variance, isQueued } = sample
    const longest = isQueued ? Math.max(time, pending / rateOf(sample)) : time
    // A full bottleneck may still pass for a jump of the base time, so the last sample counts too.
    const usual = Math.min(estimate?.baseSeconds ?? time, this.#lastSeconds)
    const isSlow = longest > Math.min(LONG_SECONDS, INFLATED_FACTOR * usual)
    this.#lastSeconds = time
    // As in TCP's slow start, each answer makes room for further requests.
    const earned = isQueued ? Math.min(pending, answers) : pending
    const usualFactor = isSlow || this.#isRetreating ? SLOW_REACH_FACTOR : REACH_FACTOR
    const sharedFactor = rateOf(sample) < this.#lastRate ? 1 : SHARED_REACH_FACTOR
    this.#lastRate = rateOf(sample)
    const factor = isShared ? sharedFactor : usualFactor
    if (mayRise) this.#extend(pending + (factor - 1) * earned, isQueued)
    const isProbablyFree = (estimate?.room.middle ?? NONE) > REACH_FACTOR * pending
    this.#floor = mayRise ? (isProbablyFree ? SLOW_REACH_FACTOR : RISE_FACTOR) * pending : 0
    if (variance >= QUEUE_VARIANCE_MAX && !isQueued) this.#cutsAt = undefined
    else this.#cutsAt = time > LONG_SECONDS ? 'middle' : 'high'
  }

  /** Begins or ends a dip. It is due while it is unclear how few requests would do, and when the model is doubted. */
  reviewDip(sample: Sample, { bestSlots, room }: Estimate, isDoubted: boolean): void {
    const { pending, time, variance, instances, isQueued, isDisturbed } = sample
    if (this.#dip !== undefined && !showsDip(sample, this.#dip) && ++this.#samplesSinceDip < DIP_SAMPLES) return
    if (this.#dip !== undefined) this.#samplesSinceDip = 0
    const used = Math.min(bestSlots, pending)
    const halfway = Math.max(instances, Math.sqrt(room.low * used))
    const isUnclear = halfway < DIP_SHARE_MAX * used && (isFull(sample, bestSlots) || (isQueued && time > LONG_SECONDS))
    const isDue = ++this.#samplesSinceDip >= DIP_SAMPLES && isUnclear && !isDisturbed && variance < QUEUE_VARIANCE_MAX
    this.#dip = isDoubted || isDue ? Math.max(DIP_SHARE * used, isDue ? Math.min(halfway, room.middle) : 0) : undefined
    if (this.#dip !== undefined) this.#samplesSinceDip = 0
  }

  /** Further instances have become healthy. */
  follow(factor: number, { baseSeconds, room }: Estimate): void {
    if (baseSeconds <= SHORT_SECONDS || room.high < this.#reach) return
    this.#reach *= Math.min(2, factor)
    if (room.middle > SLOW_REACH_FACTOR * this.limit)
      this.#floor = Math.max(this.#floor, this.limit / HEADROOM) * Math.min(2, factor)
  }

  /** Raises the limit although the instances are silent, because requests may be long or wait for each other. */
  widen({ healthy, pending }: Observation, silence: Silence, mayOverrule: boolean): void {
    this.#reach = SILENCE_FACTORS[silence] * Math.max(this.limit, healthy, mayOverrule ? pending : 0)
    if (!mayOverrule) return
    this.#floor = this.#reach
    this.#cutsAt = undefined
    this.#dip = undefined
  }

  /**
   * Takes back what a silence has added, because it was a stall. The service now has the least need of many requests.
   */
  recover(usualPending: number): void {
    this.#isRetreating = true
    this.#reach = Math.min(this.#reach, Math.max(FIRST_SLOTS / 2, SLOW_REACH_FACTOR * usualPending))
    this.#floor = 0
    this.#cutsAt = 'high'
  }

  /** Clients that leave an instance are what a time-out is for TCP: a reason to retreat without a measurement. */
  retreat({ pending }: Observation, loss: Loss, now: number): boolean {
    if (now < this.#retreatedAt + RETREAT_SECONDS) return false
    this.#retreatedAt = now
    this.#isRetreating = true
    this.#reach = clamp(1, this.#reach, RETREAT_SHARES[loss] * pending)
    return true
  }

  /**
   * @param estimate undefined if the model should not limit the requests now
   * @param isShared true if a bottleneck was found that the instances share
   */
  update(seen: Observation, estimate: Estimate | undefined, hasAnswers: boolean, isShared: boolean): void {
    const { healthy, pending } = seen
    const cheapSlots = Math.min(CHEAP_SLOTS_MAX, CHEAP_SECONDS / (estimate?.baseSeconds ?? NONE))
    const least = cheapSlots * (isShared ? Math.min(SHARED_INSTANCES_MAX, healthy) : healthy)
    const forInstances = this.#isRetreating || !hasAnswers ? 0 : Math.min(FIRST_SLOTS * healthy, 2 * this.#reach)
    const isCpuFull = this.#isTuned && seen.fullCpu !== undefined && seen.waiting > 0
    const byCpu = isCpuFull ? Math.min(this.limit, pending + 1) * FULL_CPU_RISE ** seen.seconds : NONE
    const useful = Math.min(byCpu, this.#limitBy(estimate, pending))
    this.limit = Math.min(Math.max(this.#reach, forInstances), Math.max(least, useful))
  }

  #limitBy(estimate: Estimate | undefined, pending: number): number {
    if (estimate === undefined) return NONE
    const floor = Math.min(
      Math.max(this.#floor, Math.min(pending, this.limit) / HEADROOM),
      this.#cutsAt === undefined ? NONE : estimate.room[this.#cutsAt],
    )
    return this.#dip ?? HEADROOM * Math.max(estimate.bestSlots, floor)
  }

  #extend(reach: number, isQueued: boolean): void {
    if (this.#isRetreating && isQueued) this.#reach = Math.max(this.#reach, reach)
    this.#isRetreating &&= isQueued && this.#reach < FIRST_SLOTS
    if (!this.#isRetreating) this.#reach = this.#isTuned ? Math.max(FIRST_SLOTS, reach) : NONE
  }
}

/** The first samples of a dip still have the requests, or the times, of the load before it. */
function showsDip(sample: Sample, dip: number): boolean {
  const most = SETTLED_FACTOR * Math.max(dip, sample.instances) + 1
  return sample.pending <= most && sample.time * rateOf(sample) <= most
}

/** Returns true if a sample had about as many pending requests as are worth it. */
export function isFull({ pending }: Sample, bestSlots: number): boolean {
  return bestSlots <= RISE_FACTOR * pending
}
