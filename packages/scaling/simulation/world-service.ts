/** One simulated service with its routers, its machine and its leader. The leader's decisions are those of the product. */

import { decideOvertaking, type Overtaking } from '../src/decide-overtaking.ts'
import { decideQueueOrder, IN_ORDER } from '../src/decide-queue-order.ts'
import { type Handover, isAsGood, nextWriteAt } from '../src/learner/handover.ts'
import { ServiceLearner } from '../src/learner/service-learner.ts'
import type { ScaleSpec, ScalingPolicy } from '../src/scaling-policy.ts'
import { WarmUp } from '../src/warm-up.ts'
import type { Fleet } from './fleet.ts'
import { type Host, type Instance, type Job, Machine } from './machine.ts'
import { narrow } from './narrow.ts'
import type { Application, Dependency } from './scenario.ts'
import type { Ticket } from './waiting-line.ts'
import { WorldProbe } from './world-probe.ts'
import { NO_ORDERS } from './world-router.ts'
import { WorldRouters } from './world-routers.ts'

/** An election and the new leader's first look take this long. */
const ELECTION_SECONDS = 1.5
const NONE = Number.POSITIVE_INFINITY

export interface ServiceSetup extends Host {
  readonly policy: ScalingPolicy
  readonly spec: ScaleSpec
  readonly isAutoTuned: boolean
  /** True if the command of an application with `workers` shows their number. */
  readonly statesWorkers?: boolean
  /** True if the policy decides alone, as in release 0.3.0. */
  readonly isPolicyAlone?: boolean
  readonly queueTimeoutSeconds?: number | undefined
  readonly fleet?: Fleet | undefined
  readonly onDecision?: ((seconds: number, state: WorldState) => void) | undefined
}

/** What the leader knows at a decision. */
export interface WorldState {
  readonly healthy: number
  readonly requested: number
  readonly inFlight: number
  readonly waiting: number
  readonly isNewestFirst: boolean
  readonly learner: ServiceLearner | undefined
}

export class WorldService {
  readonly routers: WorldRouters
  readonly machine: Machine<Ticket>
  readonly #setup: ServiceSetup
  readonly #statedWorkers: number | undefined
  readonly #probe: WorldProbe<Ticket>
  #startSeconds: number | undefined
  #warmUp = new WarmUp()
  /** True until the first decision about a new version, whose instances have had no request. */
  #hasTakenOver = false
  #memory: unknown
  #learner: ServiceLearner | undefined
  #order = IN_ORDER
  #overtaking: Overtaking | undefined
  #planned = { orders: NO_ORDERS, instances: 1 }
  #leaderAt = 0
  #isInherited = false
  /** A new leader finds this handover in the store. The next write may follow at `dueAt`. */
  #stored: { readonly learned?: Handover | undefined; readonly dueAt: number } = { dueAt: -NONE }
  /** The instances of the last version, which serve until those of the new one are ready. */
  #outdated: readonly Instance<Ticket>[] = []

  constructor(
    parts: { readonly application: Application; readonly dependency?: Dependency | undefined },
    setup: ServiceSetup,
    onCall: (job: Job<Ticket>) => void,
  ) {
    const { workers, refusal, refusalSeconds = 0 } = parts.application
    const { spec, isAutoTuned: takesTurns, queueTimeoutSeconds = NONE } = setup
    this.#setup = setup
    this.#statedWorkers = setup.statesWorkers ? workers : undefined
    this.#probe = new WorldProbe(workers)
    this.machine = new Machine<Ticket>(parts, setup, {
      onReady: ({ beganAt }) => {
        this.#startSeconds = this.routers.now - beganAt
        this.#isInherited = false
      },
      onBegin: job => this.routers.routerOf(job.request).begin(job),
      onCall,
      onEnd: (job, isAnswered) => this.routers.routerOf(job.request).end(job, isAnswered),
    })
    const { concurrencyLevel } = spec
    const freesSlots = workers === undefined
    const routerSetup = { concurrencyLevel, takesTurns, queueTimeoutSeconds, freesSlots, refusal, refusalSeconds }
    this.routers = new WorldRouters(this.machine, routerSetup, setup.fleet, setup.seed + 2)
  }

  /** True if answered streams count only against `concurrency-level`, as idle WebSockets do in the real leader. */
  get #freesStreams(): boolean {
    const learner = this.#learner
    if (learner === undefined || learner.countsStreams || this.#statedWorkers !== undefined) return false
    return learner.level < this.#setup.spec.concurrencyLevel && learner.learned?.accepted === undefined
  }

  loseLeader(): void {
    this.#leaderAt = this.routers.now + ELECTION_SECONDS
    this.routers.loseLeader()
    this.#isInherited = true
    this.#recall(this.#stored.learned)
    this.#memory = undefined
    this.#order = IN_ORDER
    this.#overtaking = undefined
  }

  /** Starts as many instances of a new version as run now. */
  deploy(): void {
    this.#outdated = this.#staying()
    for (const _ of this.#outdated) this.machine.start()
  }

  decide(seconds: number): void {
    const { now } = this.routers
    const { traffic, news, routes, passages, inFlight, waiting, streams, fullest, fullestInstance } =
      this.routers.collect()
    if (now < this.#leaderAt) return
    const { policy, spec, isAutoTuned: isTuned, isPolicyAlone, cores, onDecision } = this.#setup
    const staying = this.#outdated.length > 0 ? this.#outdated : this.#staying()
    const requested = staying.length
    const healthy = staying.filter(({ state }) => state === 'ready').length
    const begun = staying.filter(({ state }) => state !== 'held').length
    const filledCores = this.machine.fillsCpu ? cores : 0
    const { concurrencyLevel } = spec
    const idle = this.#freesStreams ? Math.floor((1 - this.#learner!.level / concurrencyLevel) * streams) : 0
    const outstanding = inFlight + waiting - idle

    const warmUp = this.#warmUp
    warmUp.observe({
      seconds,
      healthy,
      hasStarted: this.#startSeconds !== undefined || this.#hasTakenOver,
      pending: inFlight - streams,
      answers: news.answers,
      answerSeconds: news.answerSeconds,
    })
    this.#hasTakenOver = false
    if (policy.name === 'adaptive' && !isPolicyAlone) this.#learner ??= new ServiceLearner()
    const learner = this.#learner
    learner?.observe({
      seconds,
      routes,
      passages,
      outstanding,
      waiting,
      healthy,
      requested,
      filledCores,
      concurrencyLevel,
      isTuned,
      statedWorkers: this.#statedWorkers,
      isInherited: this.#isInherited,
      isWarmingUp: warmUp.isUnderWay,
      fullest,
      held: requested - begun,
      probeSeconds: this.#probe.read(now),
    })
    if (learner?.isProbing) this.#probe.send(fullestInstance, now)
    if (now >= this.#stored.dueAt) this.#store(learner?.learned, now)
    traffic.requestSeconds = Math.max(0, traffic.requestSeconds - idle * seconds)
    const { decision, memory } = policy.decide({
      spec: learner === undefined ? spec : narrow(learner, spec),
      snapshot: { outstanding, healthy, requested, scheduled: requested, expiredHealthy: 0, expiredUnhealthy: 0 },
      memory: this.#memory,
      elapsedSeconds: this.#memory === undefined ? undefined : seconds,
      traffic,
      startSeconds: this.#startSeconds,
      warmUpSeconds: warmUp.seconds,
    })
    this.#memory = memory
    this.#startSeconds = undefined
    const isLosing = learner?.isLosingClients
    const { left, dropped, answers } = news
    const [nowMs, isWarmingUp] = [now * 1_000, warmUp.isUnderWay]
    if (isTuned) this.#order = decideQueueOrder(this.#order, { left, dropped, answers, waiting, isLosing, nowMs })
    if (isTuned && learner !== undefined)
      this.#overtaking = decideOvertaking(this.#overtaking, { routes, healthy, requested, isWarmingUp, nowMs })
    const isNewestFirst = this.#order.isNewestFirst || this.#overtaking?.isOn === true
    const { slots, slotsEach, routeLimit, isSpread, slowStart } = learner ?? NO_ORDERS
    const orders = {
      slots,
      slotsEach,
      routeLimit,
      isSpread,
      isNewestFirst,
      slowStart,
      freesStreams: this.#freesStreams,
    }
    this.#planned = { orders, instances: decision.scaleTo }
    onDecision?.(now, { healthy, requested, inFlight, waiting, isNewestFirst, learner })
  }

  /** The youngest instances stop first, after their requests. */
  carryOut(): void {
    if (this.routers.now < this.#leaderAt) return
    const { orders, instances } = this.#planned
    const staying = this.#staying()
    this.routers.order(orders)
    if (this.#outdated.length > 0) {
      if (staying.every(({ state }) => state === 'ready')) this.#takeOver()
      return
    }
    for (let count = staying.length; count < instances; count++) this.machine.start()
    for (const instance of staying.slice(instances)) instance.isDraining = true
  }

  #takeOver(): void {
    for (const instance of this.#outdated) instance.isDraining = true
    this.#outdated = []
    this.#warmUp = new WarmUp()
    this.#hasTakenOver = true
    this.#memory = undefined
    this.#recall(this.#learner?.learned, true)
  }

  /** Opens a new learner as the real leader does: a level in the handover wins over the token's experience. */
  #recall(learned: Handover | undefined, isGuess = false): void {
    const known = this.#learner?.experience ?? {}
    const handover = learned?.level === undefined ? { ...known, ...learned } : { ...learned, served: known.served }
    this.#learner = Object.keys(handover).length === 0 ? undefined : new ServiceLearner()
    this.#learner?.recall({ ...handover, isGuess })
  }

  #store(learned: Handover | undefined, now: number): void {
    if (!isAsGood(this.#stored.learned, learned))
      this.#stored = { learned, dueAt: nextWriteAt(this.#stored.dueAt, now) }
  }

  #staying(): Instance<Ticket>[] {
    return this.machine.instances.filter(({ isDraining }) => !isDraining)
  }
}
