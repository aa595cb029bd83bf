/**
 * Learns what the instances of one service achieve, and limits its slots and instances to those that add answers (rules
 * H1 to H12). It has no clock and no side effects, so the leader and the simulator run the same code.
 */
import type { CapacityFinding } from '@waiter/services'
import type { ScaleSpec } from '../scaling-policy.ts'
import { ArrivalRate } from './arrival-rate.ts'
import { Ceiling, HEADROOM } from './ceiling.ts'
import { Growth } from './growth.ts'
import { type GrowthLimit, limitGrowth } from './growth-limit.ts'
import type { Observation } from './observation.ts'
import { Pulse } from './pulse.ts'
import { Sampler } from './sampler.ts'
import { PROBE_SLOTS, ServiceModel } from './service-model.ts'

/** While requests wait, a decision is due at this interval even without news, because silence is news too. */
const WATCH_SECONDS = 0.25
/** The first requests run alone for at most this long. */
const PROBE_SECONDS = 0.25
/** What was learned about a bottleneck is forgotten after this long without a queue. */
const CALM_SECONDS = 10
/** A queue that comes after this long without one begins a new sample. One that lasts this long is overdue. */
const EPISODE_SECONDS = 2
/** The ceiling retreats at most this often, because clients take a while to give up. */
const RETREAT_SECONDS = 3
/** Pending requests beyond this multiple of the slots are left over from a higher ceiling. */
const DRAINING_FACTOR = 1.15
/** A step by this factor begins a new sample. */
const STEP_FACTOR = 1.2
const NONE = Number.POSITIVE_INFINITY

export class ServiceCapacity {
  readonly control: Observation['control']
  /** The slots of all instances together, if they are to be fewer than `concurrency-level` gives. */
  slots: number = NONE
  /** The slots of one instance with which the scaling policy should plan, if they are fewer than that. */
  level: number = NONE
  growthLimit: GrowthLimit | undefined
  /** The next observation is due after this time, or when an input changes. */
  nextSeconds: number = NONE
  readonly #sampler = new Sampler()
  readonly #arrivals = new ArrivalRate()
  readonly #model = new ServiceModel()
  readonly #pulse = new Pulse(this.#model)
  readonly #ceiling: Ceiling
  readonly #growth: Growth
  #now = 0
  /** When requests last waited, when none waited for a running instance, and when the instances last changed. */
  #queuedAt = 0
  #calmAt = 0
  #resizedAt = 0
  #retreatedAt: number = Number.NEGATIVE_INFINITY
  #coldSeconds = 0
  #isOverdue = false
  #isProbed: boolean
  #wasDraining = false
  #healthy: number
  /** The slots that are kept for streams. They fall reluctantly, because each change makes new assignments. */
  #streams = 0
  #pendingSeconds = 0
  #answers = 0

  /** Takes over the instances and the requests that it finds. It grows only by what it measures itself. */
  constructor(seen: Observation) {
    this.control = seen.control
    this.#ceiling = new Ceiling(this.#model, seen)
    this.#growth = new Growth(this.#model, Math.max(1, Math.floor(seen.requested / 2)))
    this.#healthy = seen.healthy
    this.#isProbed = seen.control !== 'level' || seen.pending > 0
  }

  /** A ceiling counts only where instances do not help either. Otherwise it is just the level of a small instance. */
  get finding(): CapacityFinding {
    const { evidence } = this.#ceiling
    const { finding: growth } = this.#growth
    const hasCeiling = evidence !== undefined && this.slots < evidence.slotsBefore && growth?.hasHelped === false
    return {
      ...(growth && this.#now <= this.#queuedAt + CALM_SECONDS && { growth }),
      ...(hasCeiling && { ceiling: { ...evidence, slots: this.slots } }),
      ...(this.#pulse.stall && { isStalled: true }),
    }
  }

  /** Adds these limits to what a policy is told. The service's own minimum still holds. */
  narrow(spec: ScaleSpec): ScaleSpec {
    const usefulInstances = Math.max(spec.minInstances, this.growthLimit?.atMost ?? NONE)
    const maxInstances = Math.min(spec.maxInstances, usefulInstances)
    return { ...spec, concurrencyLevel: Math.min(spec.concurrencyLevel, this.level), maxInstances, usefulInstances }
  }

  /** Begins with what an earlier version of the service has shown. */
  inherit(earlier: ServiceCapacity): void {
    if (earlier.control !== this.control || this.#model.last !== undefined) return
    this.#model.inherit(earlier.#model)
    this.#ceiling.inherit(earlier.#ceiling)
    this.#isProbed ||= earlier.#isProbed
  }

  observe(seen: Observation): void {
    this.#now += seen.seconds
    this.#followQueue(seen)
    this.#arrivals.add(seen.work.arrivals, seen.seconds, this.#requestSeconds(seen))
    this.#measure(seen)
    this.#watchPulse(seen)
    this.#limitSlots(seen)
    this.growthLimit = limitGrowth({
      seen,
      model: this.#model,
      ceiling: this.#ceiling,
      growth: this.#growth,
      pulse: this.#pulse,
      level: Math.min(seen.concurrencyLevel, this.level),
      arrivalRate: this.#arrivals.lasting,
      requestSeconds: this.#requestSeconds(seen),
      coldSeconds: this.#coldSeconds,
      queuedSeconds: this.#now - Math.max(this.#calmAt, this.#resizedAt),
      isOverdue: this.#isOverdue,
      now: this.#now,
    })
    this.#healthy = seen.healthy
    this.nextSeconds = seen.waiting > 0 ? WATCH_SECONDS : NONE
  }

  #followQueue({ seconds, waiting, healthy }: Observation): void {
    const ceiling = this.#ceiling
    const now = this.#now
    if (waiting > 0 && now > this.#queuedAt + EPISODE_SECONDS) this.#sampler.restart()
    if (waiting > 0) this.#queuedAt = now
    if (waiting === 0 || healthy === 0) this.#calmAt = now
    if (healthy !== this.#healthy) this.#resizedAt = now
    this.#coldSeconds = healthy === 0 && waiting > 0 ? this.#coldSeconds + seconds : 0
    this.#isOverdue ||= now > this.#calmAt + EPISODE_SECONDS && !ceiling.isRising && !ceiling.isProbing
    if (now <= this.#queuedAt + CALM_SECONDS) return
    this.#isOverdue = false
    this.#growth.relax()
    if (this.control !== 'level') ceiling.lift()
  }

  /** Until answers show it, the time that requests have already spent at instances is the least that one takes. */
  #requestSeconds({ pending }: Observation): number {
    return this.#model.parallel > 0
      ? this.#model.baseSeconds
      : this.#pendingSeconds / Math.max(1, this.#answers + pending)
  }

  #measure(seen: Observation): void {
    const { healthy, requested, work } = seen
    const [model, ceiling, sampler, now] = [this.#model, this.#ceiling, this.#sampler, this.#now]
    const [wasProbed, wasDraining, { limit }] = [this.#isProbed, this.#wasDraining, ceiling]
    this.#pendingSeconds += work.pendingSeconds
    this.#answers += work.answers
    this.#isProbed ||= work.answers > 0 || this.#pendingSeconds > PROBE_SLOTS * PROBE_SECONDS
    model.guess(seen)
    if (wasProbed) ceiling.rush(seen)
    const isDraining = this.#isDraining(seen)
    this.#wasDraining = isDraining
    const hasGrown = healthy > this.#healthy && healthy === requested && healthy >= STEP_FACTOR * sampler.instances
    const hasChanged = hasGrown || ceiling.limit !== limit || (wasDraining && !isDraining)
    if (!wasProbed || this.#healthy === 0 || healthy === 0 || hasChanged) {
      sampler.restart()
      return
    }
    const sample = sampler.add(seen, isDraining)
    if (sample === undefined) return
    if (isDraining) model.learnRate(sample)
    else model.learn(sample, now)
    if (!ceiling.isProbing && (sample.isSteady || !sample.isDropping))
      this.#growth.review(sample, { requested, isLimited: ceiling.evidence !== undefined, now })
    if (this.control !== 'instances' && !isDraining) ceiling.review(sample, seen, this.#arrivals.lasting, now)
  }

  #isDraining({ pending, healthy }: Observation): boolean {
    return this.#ceiling.evidence !== undefined && pending > DRAINING_FACTOR * Math.max(this.slots, healthy) + 1
  }

  #watchPulse(seen: Observation): void {
    const [pulse, ceiling, growth, now] = [this.#pulse, this.#ceiling, this.#growth, this.#now]
    pulse.observe(seen, this.#healthy > 0, now)
    // Clients that leave a slow instance are what a time-out is for TCP: a reason to retreat without a measurement.
    const isSuspect = this.control === 'level' || this.#model.isLoadBound || growth.cap < NONE
    if (pulse.isLosing(seen) && (isSuspect || pulse.hadTime(seen))) {
      pulse.suspectStall(now)
      if (this.control !== 'instances' && !this.#isDraining(seen) && now >= this.#retreatedAt + RETREAT_SECONDS) {
        this.#retreatedAt = now
        ceiling.retreat(seen, now)
        this.#sampler.restart()
      }
    }
    // Long requests, and calls of a service to itself, need more slots although nothing is answered.
    if (!pulse.takeStep(ceiling.evidence !== undefined, now) || ceiling.widen(seen)) return
    growth.relax()
    growth.proven = Math.max(growth.proven, seen.healthy)
  }

  #limitSlots({ streams, waiting, healthy, concurrencyLevel }: Observation): void {
    const ceiling = this.#ceiling
    const instances = Math.max(1, healthy)
    ceiling.resize(this.#healthy, healthy)
    // Streams keep their slots, and as many again may be about to begin.
    const rise = waiting > 0 ? Math.max(0, streams - this.#streams) : 0
    if (streams > this.#streams || streams < this.#streams / 2 - 2) this.#streams = streams
    const slots = Math.ceil(this.#isProbed ? ceiling.limit - 0.1 : PROBE_SLOTS * instances) + this.#streams + rise
    this.slots = slots < concurrencyLevel * instances ? slots : NONE
    if (this.control !== 'level') return
    const each =
      ceiling.evidence === undefined ? slots / instances : HEADROOM * this.#model.parallel + streams / instances
    this.level = ceiling.evidence !== undefined || this.#isOverdue ? Math.max(1, Math.round(each)) : NONE
  }
}

/** Returns one instance's part of the slots. The instances with the lowest indexes get the remainder. */
export function slotsOfInstance(slots: number, index: number, instances: number, concurrencyLevel: number): number {
  return Math.max(1, Math.min(concurrencyLevel, Math.ceil((slots - index) / instances)))
}
