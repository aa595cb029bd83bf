/**
 * The most requests that the instances of a service have at once (rules H3 to H6). As the windows of TCP's Vegas and
 * BBR do, it keeps the time of a request a little above its base time. The bottleneck is then busy, and hardly anything
 * queues there.
 */
import { clamp } from '../policies/decision.ts'
import { Backoff } from './backoff.ts'
import type { Observation } from './observation.ts'
import type { Sample } from './sampler.ts'
import { ALONE, isEven, type ServiceModel } from './service-model.ts'

/** With `auto-tune`, an instance gets this many requests at once until it has shown that it can take more, or fewer. */
const FIRST_LIMIT = 20
/** Without evidence, the limit stays within this multiple of the pending requests, so that a stall cannot fill it. */
const UNUSED_FACTOR = 3
/** The ceiling aims at this multiple of the base time, plus some time for the routers' own delays. */
export const HEADROOM = 1.3
const SLACK_SECONDS = 0.002
/** Below this multiple of the base time, nothing queues. */
const RELAXED_FACTOR = 1.12
/** A round of requests is this share of the limit. If it is relaxed, the limit grows by these factors. */
const ROUND_SHARE = 0.8
const ROUND_ANSWERS_MIN = 8
const RUSH_FACTOR = 4
const CAREFUL_FACTOR = 1.5
/** A dip goes on while it keeps this share of the answers. It needs this many requests for each instance. */
const KEPT_SHARE = 0.85
const DIP_PENDING_MIN = 1.4
/** A rise waits for a steady sample at most this often. Long polls keep every sample unsteady. */
const UNSTEADY_MAX = 2
const NONE = Number.POSITIVE_INFINITY

/** A short change of the limit that shows what the base time is. */
type Probe =
  | { readonly kind: 'dip'; readonly rate: number }
  | { readonly kind: 'rise'; readonly time: number; unsteady: number }

export class Ceiling {
  limit: number
  /** Set once more pending requests were seen to give no more answers. */
  evidence: { readonly slotsBefore: number; readonly answers: number } | undefined
  /** True if the last round of requests has raised the limit. */
  isRising = false
  readonly #model: ServiceModel
  readonly #dips = new Backoff()
  readonly #rises = new Backoff()
  #probe: Probe | undefined
  /** The answers per second at the last dip. */
  #dipRate = 0
  /** True if a higher limit was tried since requests became slow. Two steps of a silence count as that. */
  #hasRisen = false
  #hasWidened = false
  #roundAnswers = 0
  #roundSeconds = 0

  constructor(model: ServiceModel, { control, pending }: Observation) {
    this.#model = model
    this.limit = control === 'level' ? Math.max(FIRST_LIMIT, pending) : NONE
  }

  get isProbing(): boolean {
    return this.#probe !== undefined
  }

  /** Returns true if the limit, and not `concurrency-level`, keeps requests waiting. */
  isBinding({ waiting, healthy, concurrencyLevel }: Observation): boolean {
    return waiting > 0 && this.limit < concurrencyLevel * healthy
  }

  inherit({ limit, evidence }: Ceiling): void {
    this.#set(limit)
    this.evidence = evidence
  }

  lift(): void {
    this.#set(NONE)
    this.evidence = undefined
  }

  /** Follows the number of instances. Once there is evidence, further ones share the limit, so a bottleneck gets no more. */
  resize(healthyBefore: number, healthy: number): void {
    const { parallel, isUnexplained } = this.#model
    const instances = Math.max(1, healthy)
    if (this.evidence === undefined) this.limit = Math.max(this.limit, FIRST_LIMIT * instances)
    else if (healthy > healthyBefore && isUnexplained) this.limit = Math.max(this.limit, parallel * instances)
    else if (healthy < healthyBefore)
      this.limit = clamp(1, this.limit, instances * Math.max(this.limit / healthyBefore, HEADROOM * parallel))
  }

  /** Raises the limit without waiting for a sample, as long as whole rounds of requests take the base time. */
  rush(seen: Observation): void {
    const slots = Math.max(this.limit, seen.healthy)
    this.#roundAnswers += seen.work.answers
    this.#roundSeconds += seen.work.answerSeconds
    if (!this.isProbing && this.isBinding(seen)) {
      if (this.#roundAnswers < Math.max(ROUND_ANSWERS_MIN, ROUND_SHARE * slots)) return
      const isFree = this.evidence === undefined
      const relaxedSeconds = (isFree ? HEADROOM : RELAXED_FACTOR) * this.#model.baseSeconds
      this.isRising = this.#roundSeconds < relaxedSeconds * this.#roundAnswers
      if (this.isRising) this.limit = slots * (isFree ? RUSH_FACTOR : CAREFUL_FACTOR)
    }
    this.#roundAnswers = 0
    this.#roundSeconds = 0
  }

  /** Raises the limit although the instances are silent. Returns false if it is not what keeps requests waiting. */
  widen(seen: Observation): boolean {
    this.#hasRisen ||= this.#hasWidened
    this.#hasWidened = true
    if (!this.isBinding(seen)) return false
    this.#set((this.#model.hasBase ? CAREFUL_FACTOR : 2) * Math.max(this.limit, seen.healthy))
    return true
  }

  /** Falls back to what was useful before, because clients leave before they are answered. */
  retreat({ pending, healthy }: Observation, now: number): void {
    const { parallel, last } = this.#model
    const known = parallel > 0 ? HEADROOM * parallel * healthy : pending / 4
    this.#set(Math.min(this.limit, known, Math.max(parallel, pending / 2)))
    this.evidence = { slotsBefore: pending, answers: last?.rate ?? 0 }
    this.#hasRisen = true
    this.#dipRate = NONE
    this.#dips.postpone(now)
  }

  /** Moves the limit by a sample that the model has already learned from. */
  review(sample: Sample, seen: Observation, arrivalRate: number, now: number): void {
    const probe = this.#probe
    const { time, error, rate, isSteady } = sample
    const isInflated = this.#model.isInflated(sample)
    if (probe?.kind === 'dip') {
      this.#continueDip(probe.rate, sample, now)
      return
    }
    this.#hasWidened = false
    this.#hasRisen &&= isInflated
    if (rate > CAREFUL_FACTOR * this.#dipRate) this.#dips.reset()
    const isUndecided = probe !== undefined && isInflated && !isSteady && time < CAREFUL_FACTOR * probe.time
    if (isUndecided && probe.unsteady++ < UNSTEADY_MAX) return
    this.#probe = undefined
    const isFull = sample.isQueued && this.isBinding(seen)
    if (isInflated) {
      this.#relieve(sample, seen, arrivalRate, now)
      return
    }
    if (this.evidence === undefined) {
      if (isFull) this.limit *= 2
      else if (!sample.isQueued && seen.control === 'level')
        this.#set(Math.min(this.limit, UNUSED_FACTOR * sample.pending))
      return
    }
    const isRelaxed = time - error <= RELAXED_FACTOR * this.#model.baseSeconds
    const isDipDue = now >= this.#dips.dueAt && (arrivalRate > rate || !this.#model.isBaseMeasured)
    if (isFull && isSteady && !isRelaxed && isDipDue && this.#dip(sample, rate)) return
    if (time > this.#targetSeconds + error) {
      this.#relieve(sample, seen, arrivalRate, now)
      return
    }
    const used = Math.min(sample.pending, Math.max(this.limit, seen.healthy))
    if (isFull) this.limit = Math.max(this.limit, used * (isRelaxed ? 2 : this.#targetSeconds / time))
  }

  get #targetSeconds(): number {
    return HEADROOM * this.#model.baseSeconds + SLACK_SECONDS
  }

  /** Reacts to requests that take longer than the target. */
  #relieve(sample: Sample, seen: Observation, arrivalRate: number, now: number): void {
    const model = this.#model
    const { pending, time, rate, isQueued, isDropping } = sample
    const isInflated = model.isInflated(sample)
    const isTuned = seen.control === 'level'
    // A single instance keeps its queue as long as no request waits in a router, so that no second one starts for it.
    if (!isQueued && !isDropping && !(isTuned && isInflated && seen.healthy > 1 && isEven(sample))) return
    const isProven = model.isLoadBound || isDropping
    if (!isTuned && !isProven && this.evidence === undefined) return
    const isQueueLike =
      isProven || (isEven(sample) && !model.hasSlowed(rate, now) && !(sample.isSteady && this.#hasRisen))
    const isFull = isQueued && this.isBinding(seen)
    // With one request for each instance, only a rise can show whether the base time is out of date.
    const isAtFloor = pending <= ALONE * sample.instances
    const isRiseDue = (!isQueueLike && !this.#hasRisen) || (isAtFloor && isFull && now >= this.#rises.dueAt)
    if (isInflated && isRiseDue) {
      this.#probe = { kind: 'rise', time, unsteady: 0 }
      this.#hasRisen = true
      this.#rises.postpone(now)
      if (isFull) this.limit = Math.max(this.limit, pending) * clamp(2, RUSH_FACTOR, (arrivalRate * time) / pending)
      return
    }
    this.#set(Math.min(this.limit, this.#cut(sample, isQueueLike)))
    this.evidence ??= { slotsBefore: Math.round(pending), answers: rate }
    if (!isAtFloor) this.#rises.dueAt = Math.max(this.#rises.dueAt, now + 3 * time)
  }

  /** Returns the limit that gives the target time. It is below half of the pending requests only if they clearly queue. */
  #cut(sample: Sample, isQueueLike: boolean): number {
    const { pending, time, deviation, rate, isSteady } = sample
    const { parallel } = this.#model
    const isInflated = this.#model.isInflated(sample)
    // While a queue grows, the answers show an earlier length of it.
    const wish = this.#targetSeconds * (isSteady || !isInflated ? pending / time : Math.min(pending / time, rate))
    const sure = isQueueLike && deviation < time ? (wish * time) / (time - deviation) : NONE
    // What one instance has worked on at once shows the base time again, so the limit goes no lower in one step.
    const known = isInflated && pending > ALONE * parallel ? ROUND_SHARE * parallel : 1
    return Math.max(known, wish, Math.min(sure, pending / 2))
  }

  /** A base time that is too high would keep a queue for ever. So the limit is halved now and then, until the answers fall. */
  #dip({ pending, instances }: Sample, rate: number): boolean {
    if (pending < DIP_PENDING_MIN * instances) return false
    this.#set(Math.max(instances, Math.floor(pending / 2)))
    this.#probe = { kind: 'dip', rate }
    return true
  }

  #continueDip(rateBefore: number, sample: Sample, now: number): void {
    const rate = Math.max(rateBefore, sample.rate)
    if (sample.isQueued && sample.rate > KEPT_SHARE * rate && this.#dip(sample, rate)) return
    if (sample.isQueued && sample.isSteady) this.#model.measureBase(sample)
    this.#set(Math.max(this.limit, rate * this.#targetSeconds))
    this.#dipRate = rate
    this.#dips.postpone(now)
  }

  #set(limit: number): void {
    this.#probe = undefined
    this.limit = Math.max(1, limit)
  }
}
