/** Runs a scenario through one router, a leader and a `Machine`. The leader's decisions are those of the product. */
import { createPrng } from '@waiter/base'
import { ServiceCapacity, slotsOfInstance } from '../../capacity/service-capacity.ts'
import { decideQueueOrder, IN_ORDER } from '../../decide-queue-order.ts'
import type { ScaleSpec, ScalingPolicy } from '../../scaling-policy.ts'
import { WorkCounter } from '../work-counter.ts'
import { type Host, type Instance, type Job, Machine } from './machine.ts'
import type { Scenario } from './scenario.ts'
import { type Visit, Visitors } from './visitors.ts'

export interface WorldSetup extends Host {
  readonly policy: ScalingPolicy
  readonly spec: ScaleSpec
  readonly isAutoTuned: boolean
  readonly queueTimeoutSeconds?: number | undefined
  /** True if instances close the connection of a client that has left, as Node does. The work goes on without a slot. */
  readonly freesSlots: boolean
  readonly onDecision?: (seconds: number, state: WorldState) => void
}

export interface WorldState {
  readonly healthy: number
  readonly requested: number
  readonly pending: number
  readonly waiting: number
  readonly isNewestFirst: boolean
  readonly capacity: ServiceCapacity | undefined
}

export interface WorldResult {
  readonly results: Visitors['results']
  readonly instanceSeconds: number
  readonly instancesMax: number
}

const STEP_SECONDS = 0.002
const STEPS_PER_DECISION = 50
/** A decision takes effect this many steps after the figures that it rests on. */
const DELAY_STEPS = 20

export function runScenario(scenario: Scenario, setup: WorldSetup): WorldResult {
  return new WorldRun(scenario, setup).run()
}

class WorldRun {
  readonly #scenario: Scenario
  readonly #setup: WorldSetup
  readonly #visitors: Visitors
  readonly #machine: Machine<Visit>
  readonly #work = new WorkCounter()
  /** The waiting requests in their order. Those that have ended are skipped. */
  readonly #queue: Visit[] = []
  #head = 0
  /** The instance whose slot each request holds. */
  readonly #slots = new Map<Visit, Instance<Visit>>()
  readonly #inUse = new Map<Instance<Visit>, number>()
  #waiting = 0
  #now = 0
  #traffic = { requestSeconds: 0, arrivals: 0, answers: 0 }
  #startSeconds: number | undefined
  #memory: unknown
  #capacity: ServiceCapacity | undefined
  #order = IN_ORDER
  #planned = { slots: Number.POSITIVE_INFINITY, instances: 1 }
  #slotsInAll = Number.POSITIVE_INFINITY

  constructor(scenario: Scenario, setup: WorldSetup) {
    this.#scenario = scenario
    this.#setup = setup
    this.#visitors = new Visitors(scenario, createPrng(setup.seed))
    this.#machine = new Machine<Visit>(scenario, setup, {
      onReady: ({ beganAt }) => {
        this.#startSeconds = this.#now - beganAt
      },
      onEnd: (job, isAnswered) => this.#end(job, isAnswered),
    })
  }

  run(): WorldResult {
    const { load, application } = this.#scenario
    const speeds = load.flatMap(({ seconds, dependencySpeed = 1 }) => new Array<number>(seconds).fill(dependencySpeed))
    const sickAtStep = Math.round((application.sickness?.atSeconds ?? -1) / STEP_SECONDS)
    let instanceSeconds = 0
    let instancesMax = 0
    for (let step = 0; step * STEP_SECONDS < speeds.length || !this.#visitors.isDone; step++) {
      this.#now = step * STEP_SECONDS
      const { instances } = this.#machine
      if (step === sickAtStep && instances.length > 0) instances[0]!.sickness = application.sickness?.kind
      this.#visitors.advance(this.#now, this.#leave, this.#arrive)
      if (step % STEPS_PER_DECISION === DELAY_STEPS) this.#carryOut()
      this.#assign()
      if (step % STEPS_PER_DECISION === 0) this.#decide()
      this.#work.pendingSeconds += this.#slots.size * STEP_SECONDS
      this.#traffic.requestSeconds += (this.#slots.size + this.#waiting) * STEP_SECONDS
      this.#machine.advance(STEP_SECONDS, speeds[Math.floor(this.#now)] ?? 1, this.#now)
      if (this.#now < speeds.length) instanceSeconds += instances.length * STEP_SECONDS
      instancesMax = Math.max(instancesMax, instances.length)
    }
    return { results: this.#visitors.results, instanceSeconds, instancesMax }
  }

  readonly #arrive = (visit: Visit): void => {
    this.#queue.push(visit)
    this.#waiting += 1
    this.#traffic.arrivals += 1
  }

  readonly #leave = (visit: Visit): void => {
    this.#work.left += 1
    if (visit.state === 'waiting') {
      this.#dequeue()
      return
    }
    this.#work.dropped += 1
    if (this.#setup.freesSlots) this.#release(visit)
  }

  #dequeue(): void {
    this.#waiting -= 1
    this.#traffic.answers += 1
  }

  #end({ request, sentAt }: Job<Visit>, isAnswered: boolean): void {
    if (request.state === 'pending') this.#visitors.respond(request, isAnswered, this.#now)
    if (this.#release(request) && isAnswered) this.#work.answer(this.#now + STEP_SECONDS - sentAt)
  }

  #release(visit: Visit): boolean {
    const instance = this.#slots.get(visit)
    if (instance === undefined) return false
    this.#slots.delete(visit)
    this.#inUse.set(instance, this.#inUse.get(instance)! - 1)
    this.#traffic.answers += 1
    return true
  }

  /** Fills the free slots of the oldest instances first. */
  #assign(): void {
    const { spec, queueTimeoutSeconds = Number.POSITIVE_INFINITY } = this.#setup
    const queue = this.#queue
    for (let oldest = queue[this.#head]; oldest !== undefined; oldest = queue[++this.#head]) {
      if (oldest.state !== 'waiting') continue
      if (this.#now < oldest.sentAt + queueTimeoutSeconds) break
      this.#dequeue()
      this.#visitors.respond(oldest, false, this.#now)
    }
    if (this.#waiting === 0) return
    const serving = this.#staying().filter(({ state }) => state === 'ready')
    for (const [index, instance] of serving.entries()) {
      const slots = slotsOfInstance(this.#slotsInAll, index, serving.length, spec.concurrencyLevel)
      while (this.#waiting > 0 && (this.#inUse.get(instance) ?? 0) < slots) {
        const visit = this.#order.isNewestFirst ? queue.pop()! : queue[this.#head++]!
        if (visit.state !== 'waiting') continue
        visit.state = 'pending'
        this.#waiting -= 1
        this.#slots.set(visit, instance)
        this.#inUse.set(instance, (this.#inUse.get(instance) ?? 0) + 1)
        this.#machine.send(instance, visit, visit.size, this.#now)
      }
    }
  }

  #staying(): Instance<Visit>[] {
    return this.#machine.instances.filter(({ isDraining }) => !isDraining)
  }

  #decide(): void {
    const { policy, spec, isAutoTuned, onDecision } = this.#setup
    const staying = this.#staying()
    const requested = staying.length
    const healthy = staying.filter(({ state }) => state === 'ready').length
    const [pending, waiting] = [this.#slots.size, this.#waiting]
    const seconds = STEPS_PER_DECISION * STEP_SECONDS
    const work = this.#work.take(this.#traffic.arrivals)
    if (isAutoTuned) this.#order = decideQueueOrder(this.#order, { ...work, waiting, nowMs: this.#now * 1_000 })
    const { concurrencyLevel } = spec
    const control = isAutoTuned ? 'level' : 'ceiling'
    const begun = staying.filter(({ state }) => state !== 'held').length
    const fullCpu = this.#machine.fillsCpu ? { cores: this.#setup.cores, begun } : undefined
    const seen = { seconds, work, pending, streams: 0, waiting, healthy, requested, concurrencyLevel, control } as const
    if (policy.name === 'adaptive') this.#capacity ??= new ServiceCapacity(seen)
    const capacity = this.#capacity
    capacity?.observe({ ...seen, fullCpu })
    const counts = { healthy, requested, scheduled: requested, expiredHealthy: 0, expiredUnhealthy: 0 }
    const { decision, memory } = policy.decide({
      spec: capacity?.narrow(spec) ?? spec,
      snapshot: { outstanding: pending + waiting, ...counts },
      memory: this.#memory,
      elapsedSeconds: this.#memory === undefined ? undefined : seconds,
      traffic: this.#traffic,
      startSeconds: this.#startSeconds,
    })
    this.#memory = memory
    this.#traffic = { requestSeconds: 0, arrivals: 0, answers: 0 }
    this.#startSeconds = undefined
    this.#planned = { slots: capacity?.slots ?? Number.POSITIVE_INFINITY, instances: decision.scaleTo }
    onDecision?.(this.#now, {
      healthy,
      requested,
      pending,
      waiting,
      isNewestFirst: this.#order.isNewestFirst,
      capacity,
    })
  }

  /** The youngest instances stop first, after their requests. */
  #carryOut(): void {
    const { slots, instances } = this.#planned
    const staying = this.#staying()
    this.#slotsInAll = slots
    for (let count = staying.length; count < instances; count++) this.#machine.start()
    for (const instance of staying.slice(instances)) instance.isDraining = true
  }
}
