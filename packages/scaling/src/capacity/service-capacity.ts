/**
 * Learns what the instances of one service achieve, and limits its slots and instances to those that add answers (rules
 * H1 to H16). It has no clock and no side effects, so the leader and the simulator run the same code.
 */
import type { CapacityFinding } from '@waiter/services'
import type { ScaleSpec } from '../scaling-policy.ts'
import { ArrivalRate } from './arrival-rate.ts'
import { Backoff } from './backoff.ts'
import { Ceiling, HEADROOM, isFull } from './ceiling.ts'
import { CpuHold } from './cpu-hold.ts'
import type { Estimate } from './estimate.ts'
import { Growth } from './growth.ts'
import { type GrowthLimit, limitGrowth } from './growth-limit.ts'
import { LevelTrial } from './level-trial.ts'
import type { Observation } from './observation.ts'
import { Pulse } from './pulse.ts'
import { rateOf, type Sample, Sampler } from './sampler.ts'
import { ServiceModel } from './service-model.ts'
import { Transit } from './transit.ts'

/** While requests wait, a decision is due at this interval even without news, because silence is news too. */
const WATCH_SECONDS = 0.25
/** A service is calm after this long without a waiting request or a client that leaves. */
const CALM_SECONDS = 10
/** A queue that comes after this long without one begins a new sample, and so does a change by this factor. */
const EPISODE_SECONDS = 2
const CHANGE_FACTOR = 1.3
/** A queue is overdue after this time, unless requests are so short that the ceiling will soon have caught up. */
const OVERDUE_SECONDS = 0.7
const SHORT_SECONDS = 0.3
const CATCH_UP_SECONDS = 2
/** The first sample takes only one round of requests if the queue is this multiple of the ceiling. */
const FLOOD_FACTOR = 50
/** A calm service with one instance is left alone, unless its requests wait this long inside that instance. */
const INSIDE_WAIT_SECONDS = 0.5
/** Nobody notices that a request waits inside an instance for one that is shorter than this. */
const BRIEF_SECONDS = 0.06
/** Pending requests beyond this multiple of the slots are left over from a higher ceiling. */
const DRAINING_FACTOR = 1.15
/** The shares of the belief that a routine test, clients that leave, and a long silence take back. */
const ROUTINE_DOUBT = 0.4
const LOSS_DOUBT = 0.3
const SILENCE_DOUBT = 0.5
/** A successful trial of the level moves this share of the belief to twice the workers. */
const TRIAL_SHARE = 0.8
/** Once the pending requests have grown by this factor, the pauses between tests begin again. */
const MOVED_FACTOR = 1.7
/** A queue is not about to end by itself while this share of its answers is replaced by arrivals. */
const LASTING_SHARE = 0.9
/** A verdict on the instances is unsure if this many more may be of use. */
const UNSURE_INSTANCES = 0.5
/** The pending requests are averaged over about this time. */
const SMOOTHING_SECONDS = 0.5
/** A slot is given if this share of it is wanted. */
const SLOT_SHARE_MIN = 0.3
const NONE = Number.POSITIVE_INFINITY

export class ServiceCapacity {
  readonly control: Observation['control']
  /** The slots of all instances together, if they are to be fewer than `concurrency-level` gives. */
  slots: number = NONE
  /** The slots of one instance with which the scaling policy should plan, if they are fewer than that. */
  level: number = NONE
  growthLimit: GrowthLimit | undefined
  /** These routes together may have so many requests in flight in the cluster. */
  routeLimit: { readonly routes: readonly string[]; readonly inFlight: number } | undefined
  /** The next observation is due after this time, or when an input changes. */
  nextSeconds: number = NONE
  readonly #sampler = new Sampler()
  readonly #arrivals = new ArrivalRate()
  readonly #model = new ServiceModel()
  readonly #pulse = new Pulse(this.#model)
  readonly #doubts = new Backoff()
  readonly #transit = new Transit()
  readonly #ceiling: Ceiling
  readonly #growth: Growth
  #levelTrial: LevelTrial | undefined
  #cpuHold: CpuHold | undefined
  #estimate: Estimate | undefined
  #now = 0
  /** When requests last waited, when they waited or a client left, and when none waited for a running instance. */
  #queuedAt: number = Number.NEGATIVE_INFINITY
  #pressedAt: number = Number.NEGATIVE_INFINITY
  #emptyAt = 0
  /** When a queue was last more than a moment's. */
  #backlogAt: number = Number.NEGATIVE_INFINITY
  /** When a trial of the level last succeeded. */
  #raisedAt: number = Number.NEGATIVE_INFINITY
  #usualPending = 0
  /** The pending requests when the limits were last tested. */
  #testedPending = 0
  #coldSeconds = 0
  /** The time that requests have spent at instances before the first answer. */
  #unansweredSeconds = 0
  #healthy: number
  /** True until the first sample, if the instances already had requests. */
  #isTakeover: boolean
  /** The slots that are kept for streams. They fall reluctantly, because each change makes new assignments. */
  #streams = 0
  /** The sample with the most pending requests since the service was calm. */
  #fullest: Sample | undefined

  /** Takes over the instances and the requests that it finds. It grows only by what it measures itself. */
  constructor(seen: Observation) {
    this.control = seen.control
    this.#ceiling = new Ceiling(seen)
    this.#growth = new Growth(Math.max(1, Math.floor(seen.requested / 2)))
    this.#healthy = seen.healthy
    this.#isTakeover = seen.pending > 0
    if (this.#isTakeover && seen.waiting > 0) this.#growth.target = seen.requested
  }

  /** A ceiling counts only where instances do not help either. Otherwise it is just the level of a small instance. */
  get finding(): CapacityFinding {
    const [growth, fullest, { slots }] = [this.#growth.finding, this.#fullest, this]
    const hasCeiling = fullest !== undefined && slots < Math.round(fullest.pending) && growth?.hasHelped === false
    return {
      ...(growth && this.#now <= this.#queuedAt + CALM_SECONDS && { growth }),
      ...(hasCeiling && { ceiling: { slots, slotsBefore: Math.round(fullest.pending), answers: rateOf(fullest) } }),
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
    if (earlier.control !== this.control || this.#model.hasAnswers || !earlier.#model.hasAnswers) return
    this.#model.inherit(earlier.#model)
    this.#ceiling.inherit(earlier.#ceiling)
    this.#growth.proven = earlier.#growth.proven
  }

  observe(seen: Observation): void {
    const model = this.#model
    const requestSeconds = model.hasAnswers ? model.baseSeconds : this.#unansweredSeconds / Math.max(1, seen.pending)
    this.#now += seen.seconds
    this.#followQueue(seen)
    this.#arrivals.add(seen.work.arrivals, seen.seconds, requestSeconds)
    this.#pulse.observe(seen, this.#healthy > 0, this.#now)
    this.#transit.observe(seen, model.baseSeconds, this.#now < this.#backlogAt + CALM_SECONDS)
    this.#levelTrial?.watch(seen)
    const sample = this.#measure(seen)
    this.#estimate = this.control === 'level' || model.last?.isQueued ? model.estimate(seen) : undefined
    if (sample !== undefined) this.#review(sample, seen)
    this.#watchPulse(seen)
    this.#limitSlots(seen)
    if (model.last !== undefined && (this.#estimate?.room.high ?? NONE) < NONE) this.#growth.noticeStep(seen)
    if (this.control === 'level' && seen.fullCpu !== undefined) this.#cpuHold ??= new CpuHold()
    const level = Math.min(seen.concurrencyLevel, this.level)
    this.growthLimit = limitGrowth({
      seen,
      estimate: this.#estimate,
      growth: this.#growth,
      pulse: this.#pulse,
      level,
      isHeldBack: this.#isHeldBack(seen),
      arrivals: this.#arrivals,
      requestSeconds,
      coldSeconds: this.#coldSeconds,
      sinceBacklogSeconds: this.#now - Math.max(this.#backlogAt, this.#raisedAt),
      filled: this.#usualPending / level,
      byCpu: this.#cpuHold?.limit(seen, this.#growth.finding, this.#now) ?? NONE,
      now: this.#now,
    })
    this.#healthy = seen.healthy
    this.nextSeconds = seen.waiting > 0 ? WATCH_SECONDS : NONE
  }

  get #isCalm(): boolean {
    return this.#now > this.#pressedAt + CALM_SECONDS
  }

  #isHeldBack({ waiting }: Observation): boolean {
    return waiting > 0 && this.slots < NONE && this.#healthy > 0
  }

  #slotsEach({ healthy, concurrencyLevel }: Observation): number {
    return Math.min(concurrencyLevel, Math.max(1, this.slots / Math.max(1, healthy)))
  }

  #isDraining({ pending, healthy }: Observation): boolean {
    return pending > DRAINING_FACTOR * Math.max(this.slots, healthy) + 1
  }

  #followQueue({ seconds, waiting, pending, healthy, work }: Observation): void {
    const [model, now] = [this.#model, this.#now]
    if (waiting > 0 && now > this.#queuedAt + EPISODE_SECONDS && model.last !== undefined) this.#sampler.restart()
    if (waiting > 0) this.#queuedAt = now
    if ((waiting > 0 && this.#healthy > 0) || work.dropped > 0) this.#pressedAt = now
    if (waiting === 0 || healthy === 0) this.#emptyAt = now
    if (waiting > 0 && (healthy === 0 || now > this.#emptyAt + OVERDUE_SECONDS)) this.#backlogAt = now
    this.#usualPending += Math.min(1, seconds / SMOOTHING_SECONDS) * (pending - this.#usualPending)
    if (healthy === 0) this.#coldSeconds = waiting > 0 && this.#healthy === 0 ? this.#coldSeconds + seconds : 0
    if (healthy === 0 && model.hasAnswers) model.sleep()
    if (healthy === 0) this.#levelTrial = undefined
    this.#isTakeover &&= healthy > 0
    this.#unansweredSeconds = model.hasAnswers || healthy === 0 ? 0 : this.#unansweredSeconds + work.pendingSeconds
    if (!this.#isCalm && healthy > 0) return
    this.#doubts.reset()
    this.#cpuHold = undefined
    this.#growth.relax()
    this.#fullest = undefined
  }

  /** Lets the model learn. Returns the sample, if this observation has completed one. */
  #measure(seen: Observation): Sample | undefined {
    const { healthy, waiting, pending, work } = seen
    const [model, ceiling, sampler, pulse] = [this.#model, this.#ceiling, this.#sampler, this.#pulse]
    const before = this.#healthy
    const isWarming = this.#growth.isWarming(seen, before, this.#now)
    if (pulse.resumption === 'stale' && model.last !== undefined) {
      ceiling.recover(model.last.pending)
      this.#growth.suspect()
    }
    const isStale = pulse.isStale(seen, this.#isDraining(seen), this.#now)
    const isSlower = pulse.resumption === 'slower' && model.last?.isQueued === false && !isStale
    if (work.answers > 0 && (!model.hasAnswers || isSlower)) {
      model.begin(seen, this.#isTakeover)
      ceiling.open()
    }
    if (before === 0 || healthy === 0 || isStale) {
      sampler.restart()
      return undefined
    }
    // By default, a request takes a slot of the oldest instance that has one.
    const filled = waiting > 0 ? before : Math.min(before, Math.ceil(pending / this.#slotsEach(seen)))
    sampler.add(seen, filled, isWarming || (healthy > 1 && this.#isDraining(seen)))
    const hasRoom = this.control === 'level' && (this.#estimate?.room.middle ?? 0) > 2 * ceiling.limit
    const isFlooded = model.last === undefined && waiting > FLOOD_FACTOR * ceiling.limit
    const sample = sampler.take(model.baseSeconds, ceiling.isRising || hasRoom || isFlooded)
    if (sample === undefined) return undefined
    // Without `auto-tune`, the model matters only while requests keep waiting.
    if (this.control !== 'level' && !sample.isQueued && this.#growth.cap === NONE) model.startOver(sample)
    else model.learn(sample, this.#arrivals.lasting, this.#pulse.waste)
    return sample
  }

  #review(sample: Sample, seen: Observation): void {
    const [ceiling, growth, now] = [this.#ceiling, this.#growth, this.#now]
    const isDraining = this.#isDraining(seen)
    // Only a dip shows whether the requests that a new leader finds queue behind the routers.
    const isDoubted = this.#doubtIfDue(sample, seen) || (this.#isTakeover && sample.isQueued)
    this.#isTakeover = false
    const estimate = this.#estimate
    ceiling.review(sample, estimate, !isDraining && !this.#pulse.isDropping, growth.cap < NONE)
    if (estimate !== undefined && (!ceiling.isDipping || !isDraining)) ceiling.reviewDip(sample, estimate, isDoubted)
    growth.review(sample, estimate, seen, now)
    // Instances of brief requests have spare slots anyway, so a trial would change nothing.
    if (seen.isBalanced || this.#model.baseSeconds <= BRIEF_SECONDS) this.#levelTrial = undefined
    else if (this.level < NONE && seen.healthy > 1) this.#levelTrial ??= new LevelTrial()
    if (this.#levelTrial?.review(sample, this.level, seen)) {
      this.#model.raiseWorkers(TRIAL_SHARE)
      this.#raisedAt = now
      this.#estimate = this.#model.estimate(seen)
    }
    if (sample.isQueued && !isDraining && sample.pending > (this.#fullest?.pending ?? 0)) this.#fullest = sample
  }

  /**
   * A full service never shows that it could take more, or would do with fewer. So its limits are tested now and then.
   */
  #doubtIfDue(sample: Sample, seen: Observation): boolean {
    const [doubts, now] = [this.#doubts, this.#now]
    const isTestable = sample.isQueued && !sample.isDisturbed && !this.#ceiling.isDipping
    const hasAllSlots = this.control === 'level' && this.slots === NONE
    if (!isTestable || !(hasAllSlots || isFull(sample, this.#estimate?.bestSlots ?? NONE))) return false
    if (sample.pending > MOVED_FACTOR * this.#testedPending) doubts.reset()
    if (doubts.count === 0 || now >= doubts.dueAt) this.#testedPending = sample.pending
    if (doubts.count === 0) doubts.postpone(now)
    if (now < doubts.dueAt || this.#arrivals.lasting < LASTING_SHARE * rateOf(sample)) return false
    doubts.postpone(now)
    const isUnsure = (this.#estimate?.usefulInstances.high ?? 0) > this.#growth.cap + UNSURE_INSTANCES
    this.#model.doubt(ROUTINE_DOUBT, 'shared')
    this.#estimate = this.#model.estimate(seen)
    // Starts cost more than slots, so the first test has none unless the verdict on them is unsure.
    if (doubts.count > 2 || isUnsure) this.#growth.retry(seen.healthy, now)
    return true
  }

  #watchPulse(seen: Observation): void {
    const [model, pulse, ceiling, growth, now] = [this.#model, this.#pulse, this.#ceiling, this.#growth, this.#now]
    const loss = pulse.findLoss(seen, now)
    // In a queue that keeps its order, clients also leave because they have waited in the router. Fewer slots would
    // not help them.
    const isAtFault = this.control === 'level' || loss === 'silent' || growth.cap < NONE
    const hasRetreated = loss !== undefined && isAtFault && !this.#isDraining(seen) && ceiling.retreat(seen, loss, now)
    if (hasRetreated && loss === 'slow') model.doubt(LOSS_DOUBT, 'all')
    if (!pulse.takeStep(seen, now)) return
    const isLong = pulse.steps > 1 && model.hasAnswers
    if (isLong) model.doubt(SILENCE_DOUBT, 'all')
    if (isLong) growth.relax()
    const silence = pulse.explainSilence(seen, now)
    if (this.#isHeldBack(seen)) ceiling.widen(seen, silence, isLong || (silence === 'burst' && growth.cap === NONE))
    else growth.proven = Math.max(growth.proven, seen.healthy)
  }

  #limitSlots(seen: Observation): void {
    const { streams, waiting, healthy, requested, concurrencyLevel } = seen
    const [model, ceiling, before] = [this.#model, this.#ceiling, this.#healthy]
    const estimate = this.#isLeftAlone(seen) ? undefined : this.#estimate
    const { limit } = ceiling
    const isShared = this.#growth.cap < NONE
    if (estimate !== undefined && healthy > before && before > 0 && !isShared)
      ceiling.follow(healthy / before, estimate)
    ceiling.update(seen, estimate, model.hasAnswers, isShared)
    const hasMoved = model.last !== undefined && Math.max(ceiling.limit / limit, limit / ceiling.limit) > CHANGE_FACTOR
    if (hasMoved || (healthy === requested && healthy >= CHANGE_FACTOR * before)) this.#sampler.restart()
    if (this.control === 'instances') return
    // Streams keep their slots, and as many again may be about to begin.
    const rise = waiting > 0 ? Math.max(0, streams - this.#streams) : 0
    if (streams > this.#streams || streams < this.#streams / 2 - 2) this.#streams = streams
    const instances = Math.max(1, healthy)
    const kept = this.#streams + this.#transit.slots
    const most = Math.max(instances, Math.ceil(ceiling.limit - SLOT_SHARE_MIN)) + kept + rise
    if (this.control === 'level') this.level = this.#chooseLevel(seen, estimate, most / instances)
    // Without a queue, a spare slot would only make a request wait inside a busy instance while another one is idle.
    const isSpread = healthy > 1 && waiting === 0 && model.baseSeconds > BRIEF_SECONDS
    const onTrial = this.#levelTrial?.isRunning ? 2 * instances * this.level + kept : 0
    const slots = Math.max(onTrial, Math.min(most, isSpread ? instances * this.level + kept : NONE))
    this.slots = slots < concurrencyLevel * instances ? slots : NONE
  }

  /** No second instance may start for requests that do not wait, because it would split the application's state. */
  #isLeftAlone({ healthy }: Observation): boolean {
    if (this.control !== 'level') return this.#growth.cap === NONE
    const { last, baseSeconds } = this.#model
    return this.#isCalm && healthy <= 1 && (last?.time ?? 0) - baseSeconds < INSIDE_WAIT_SECONDS
  }

  /**
   * The policy plans with what an instance probably can do. If more slots are slow to come, it plans with those it
   * has.
   */
  #chooseLevel({ waiting, healthy, streams }: Observation, estimate: Estimate | undefined, slotsEach: number): number {
    const { last, baseSeconds } = this.#model
    const isQuick = baseSeconds < SHORT_SECONDS && this.#ceiling.isRising && this.#pulse.steps === 0
    const isCatchingUp = (last === undefined || isQuick) && this.#now < this.#emptyAt + CATCH_UP_SECONDS
    const isOverdue = waiting > 0 && this.#now > this.#emptyAt + OVERDUE_SECONDS
    const { low = 1, middle = NONE } = estimate?.workers ?? {}
    // Between one worker and two, a second slot may double the time of a request. A trial of the level can add it later.
    const working = middle < 2 && baseSeconds > BRIEF_SECONDS ? 1 : HEADROOM * middle
    const likely = working + (streams + this.#transit.slots) / Math.max(1, healthy)
    const isBySlots = !isCatchingUp && (isOverdue || healthy > 1)
    return Math.max(1, Math.round(isBySlots ? Math.min(likely, Math.max(slotsEach, low)) : likely))
  }
}

/** Returns one instance's part of the slots. The instances with the lowest indexes get the remainder. */
export function slotsOfInstance(slots: number, index: number, instances: number, concurrencyLevel: number): number {
  return Math.max(1, Math.min(concurrencyLevel, Math.ceil((slots - index) / instances)))
}
