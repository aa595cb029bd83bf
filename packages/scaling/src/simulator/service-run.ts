import type { Prng } from '@waiter/base'
import { limitByHosts, narrowSpec } from '../learner/bound-rules.ts'
import type { ScaleDecision, ScaleSpec, ScalingPolicy } from '../scaling-policy.ts'
import { WarmUp } from '../warm-up.ts'
import type { Series } from './series.ts'
import type { StandbyPool, StandbySetup } from './standby-pool.ts'
import { TimeHeap } from './time-heap.ts'
import { drawLogNormal, type Requests } from './workload.ts'

export interface Setup {
  readonly policy: ScalingPolicy
  readonly spec: ScaleSpec
  /** The mean start time, and the standard deviation of its logarithm. */
  readonly startSeconds: number
  readonly startSpread: number
  /** A service that is unused for this long is deleted with its instances. It may be `Infinity`. */
  readonly idleTimeoutSeconds: number
  readonly seed: number
  /** If absent, the last instance of an idle service stops. */
  readonly standby?: StandbySetup | undefined
  /** Called for each decision that starts or stops instances. */
  readonly onChange?: (seconds: number, decision: ScaleDecision) => void
}

/** The simulation results, summed over all services of a workload. */
export interface Totals {
  instanceSeconds: number
  starts: number
  coldStarts: number
  changes: number
  /** The number of starting or running instances over time. */
  readonly supply: Series
  /** The longest wait, by the time of arrival. */
  readonly longestWait: Series
}

interface Instance {
  readonly requestedAt: number
  readonly readyAt: number
  /** How long its start took. For an instance that returns from standby, that was before `requestedAt`. */
  readonly startSeconds: number
  /** The instance's index in the list of instances, which is ordered oldest first. */
  index: number
  state: 'starting' | 'ready' | 'stopped'
  inUse: number
}

/** The minimum time between decisions, as in the leader's default settings. */
const DECISION_FLOOR_SECONDS = 0.1
const NEVER = Number.POSITIVE_INFINITY

/** Simulates one service with a FIFO queue. A request takes a free slot of the oldest instance that has one. */
export class ServiceRun {
  readonly #requests: Requests
  readonly #waits: Float64Array
  readonly #setup: Setup
  readonly #totals: Totals
  readonly #prng: Prng
  readonly #standby: StandbyPool | undefined
  /** The instances that become ready or end a request. */
  readonly #events = new TimeHeap<Instance>()
  /** The duration of each request in flight, by its end. */
  readonly #durations = new TimeHeap<number>()
  readonly #warmUp = new WarmUp()
  #instances: Instance[] = []
  #healthy = 0
  /** No instance before this index has a free slot. */
  #firstFree = 0
  #now = 0
  /** Running totals of requests. Those between `#assigned` and `#arrived` are the queue. */
  #arrived = 0
  #assigned = 0
  #answered = 0
  #memory: unknown
  #decidedAt = 0
  #decideAt = NEVER
  #deleteAt = NEVER
  /** The traffic since the last decision. */
  #traffic = { requestSeconds: 0, arrivals: 0, answers: 0 }
  #answerSeconds = 0
  #startCount = 0
  #startSecondsSum = 0

  /** @param waits receives the waiting time of each request */
  constructor(
    requests: Requests,
    waits: Float64Array,
    setup: Setup,
    totals: Totals,
    prng: Prng,
    standby?: StandbyPool,
  ) {
    this.#requests = requests
    this.#waits = waits
    this.#setup = setup
    this.#totals = totals
    this.#prng = prng
    this.#standby = standby
  }

  /**
   * Runs the simulation until `end`, and then until all requests have finished.
   *
   * @param pauseAt the run pauses before the first event after this time
   * @returns the time of that event, or undefined if the run is complete
   */
  run(end: number, pauseAt: number): number | undefined {
    const { starts } = this.#requests
    for (;;) {
      const arrivalAt = this.#arrived < starts.length ? starts[this.#arrived]! : NEVER
      const eventAt = this.#events.nextAt
      const next = Math.min(arrivalAt, eventAt, this.#decideAt, this.#deleteAt)
      if (next > end && this.#answered === starts.length) break
      if (next === NEVER) throw new Error(`the policy ${this.#setup.policy.name} lets requests wait for ever`)
      if (next > pauseAt) return next
      this.#traffic.requestSeconds += (this.#arrived - this.#answered) * (next - this.#now)
      this.#now = next
      if (next === eventAt) this.#finish(this.#events.pop())
      else if (next === arrivalAt) this.#arrive()
      else if (next === this.#decideAt) this.#decide()
      else this.#delete()
    }
    this.#now = Math.max(this.#now, end)
    this.#stopIdle(this.#instances.length)
    return undefined
  }

  #arrive(): void {
    this.#arrived += 1
    this.#traffic.arrivals += 1
    this.#deleteAt = NEVER
    this.#wake()
    this.#assign()
    if (this.#instances.length > 0) return
    // A new service starts with its minimum number of instances, at least one, before the scaling policy first runs.
    if (this.#memory === undefined) {
      this.#start(Math.max(1, this.#setup.spec.minInstances))
      this.#totals.changes += 1
    }
    this.#decideAt = this.#now
  }

  #finish(instance: Instance): void {
    if (instance.state === 'stopped') return
    if (instance.state === 'starting') {
      instance.state = 'ready'
      this.#healthy += 1
      this.#startCount += 1
      this.#startSecondsSum += instance.startSeconds
    } else {
      instance.inUse -= 1
      this.#answered += 1
      this.#traffic.answers += 1
      this.#answerSeconds += this.#durations.pop()
      if (this.#answered === this.#arrived) this.#deleteAt = this.#now + this.#setup.idleTimeoutSeconds
    }
    this.#firstFree = Math.min(this.#firstFree, instance.index)
    this.#assign()
  }

  /** Gives free slots to queued requests, and schedules a scaling decision. */
  #assign(): void {
    while (this.#assigned < this.#arrived) {
      const instance = this.#findFree()
      if (instance === undefined) break
      const request = this.#assigned++
      const arrivedAt = this.#requests.starts[request]!
      const seconds = this.#requests.durations[request]!
      instance.inUse += 1
      this.#events.push(this.#now + seconds, instance)
      this.#durations.push(this.#now + seconds, seconds)
      if (arrivedAt === this.#now) continue
      this.#waits[request] = this.#now - arrivedAt
      this.#totals.longestWait.raise(arrivedAt, this.#now - arrivedAt)
      if (instance.readyAt > arrivedAt) this.#totals.coldStarts += 1
    }
    this.#decideAt = Math.min(this.#decideAt, Math.max(this.#now, this.#decidedAt + DECISION_FLOOR_SECONDS))
  }

  #findFree(): Instance | undefined {
    for (; this.#firstFree < this.#instances.length; this.#firstFree++) {
      const instance = this.#instances[this.#firstFree]!
      if (instance.state === 'ready' && instance.inUse < this.#setup.spec.concurrencyLevel) return instance
    }
    return undefined
  }

  /** Returns the parameters for the policy. Here, every start begins at once. */
  #narrow(requested: number): ScaleSpec {
    const { policy, spec } = this.#setup
    const hosts = { requested, held: 0, filledCores: 0, isWarmingUp: this.#warmUp.isUnderWay }
    return policy.name === 'adaptive' ? narrowSpec(spec, limitByHosts(hosts)) : spec
  }

  #decide(): void {
    const { policy, onChange } = this.#setup
    const elapsedSeconds = this.#memory === undefined ? undefined : this.#now - this.#decidedAt
    const requested = this.#instances.length
    const outstanding = this.#arrived - this.#answered
    this.#warmUp.observe({
      seconds: elapsedSeconds ?? 0,
      healthy: this.#healthy,
      hasStarted: this.#startCount > 0,
      pending: this.#assigned - this.#answered,
      answers: this.#traffic.answers,
      answerSeconds: this.#answerSeconds,
    })
    const { decision, memory, nextSeconds } = policy.decide({
      spec: this.#narrow(requested),
      snapshot: {
        outstanding,
        healthy: this.#healthy,
        requested,
        scheduled: requested,
        expiredHealthy: 0,
        expiredUnhealthy: 0,
      },
      memory: this.#memory,
      elapsedSeconds,
      traffic: this.#traffic,
      startSeconds: this.#startCount > 0 ? this.#startSecondsSum / this.#startCount : undefined,
      warmUpSeconds: this.#warmUp.seconds,
    })
    this.#memory = memory
    this.#traffic = { requestSeconds: 0, arrivals: 0, answers: 0 }
    this.#answerSeconds = 0
    this.#startCount = 0
    this.#startSecondsSum = 0
    this.#decidedAt = this.#now
    this.#decideAt =
      this.#now +
      Math.max(DECISION_FLOOR_SECONDS, decision.amount > 0 && decision.wanted > decision.scaleTo ? 0 : nextSeconds)
    const [oldest] = this.#instances
    if (decision.amount > 0) this.#start(decision.amount - Number(this.#wake()))
    if (decision.amount < 0) this.#stopIdle(-decision.amount)
    if (this.#instances.length === 0 && oldest !== undefined && oldest.readyAt <= this.#now)
      this.#standby?.offer(this.#requests.name, oldest.startSeconds, this.#now)
    if (this.#instances.length === requested) return
    this.#totals.changes += 1
    onChange?.(this.#now, decision)
  }

  #delete(): void {
    if (this.#instances.length > 0) this.#totals.changes += 1
    this.#stopIdle(this.#instances.length)
    this.#memory = undefined
    this.#decideAt = NEVER
    this.#deleteAt = NEVER
  }

  /** Takes the service's instance from standby. Returns false if none is there. */
  #wake(): boolean {
    const startSeconds = this.#standby?.wake(this.#requests.name, this.#now)
    if (startSeconds === undefined) return false
    this.#instances.push({
      requestedAt: this.#now,
      readyAt: this.#now,
      startSeconds,
      index: 0,
      state: 'ready',
      inUse: 0,
    })
    this.#firstFree = 0
    this.#healthy += 1
    return true
  }

  #start(count: number): void {
    const { startSeconds, startSpread } = this.#setup
    for (let started = 0; started < count; started++) {
      const readyAt = this.#now + drawLogNormal(this.#prng, startSeconds, startSpread)
      const instance: Instance = {
        requestedAt: this.#now,
        readyAt,
        startSeconds: readyAt - this.#now,
        index: this.#instances.length,
        state: 'starting',
        inUse: 0,
      }
      this.#instances.push(instance)
      this.#events.push(readyAt, instance)
    }
    this.#totals.starts += count
  }

  /** As the leader does, this stops the youngest instances first, and none that serves a request. */
  #stopIdle(count: number): void {
    let left = count
    for (let index = this.#instances.length - 1; index >= 0 && left > 0; index--) {
      const instance = this.#instances[index]!
      if (instance.state === 'ready') {
        if (instance.inUse > 0) continue
        this.#healthy -= 1
      }
      instance.state = 'stopped'
      this.#totals.instanceSeconds += this.#now - instance.requestedAt
      this.#totals.supply.addSpan(instance.requestedAt, this.#now)
      left -= 1
    }
    if (left === count) return
    this.#instances = this.#instances.filter(instance => instance.state !== 'stopped')
    for (const [index, instance] of this.#instances.entries()) instance.index = index
    this.#firstFree = 0
  }
}
