import { type Clocks, type InstanceId, type Prng, type ServiceId, type Term, WaiterError } from '@waiter/base'
import type { Fence, InstanceRecord, KillResult, Scheduler, SchedulerEvent } from '@waiter/schedulers'
import type { ServiceDefinition } from '@waiter/services'
import { MemoryMachine, type MemoryService } from '@waiter/testkit/memory-scheduler'
import { SilentHosts } from './silent-hosts.ts'
import type { SimProcess, SimTime } from './sim-time.ts'

/** A request at work on an instance. */
export interface RunningRequest {
  /** The instance is gone, and the connection with it. */
  broke(): void
  /** The instance's host drops all packets from now on. */
  hang(): void
}

export interface SimInstance {
  readonly record: InstanceRecord
  readonly runs: Set<RunningRequest>
}

/** Called before the scheduler stops anything. */
export type OnStop = (stop: {
  readonly service: MemoryService
  readonly instances: readonly SimInstance[]
  readonly term: Term
  readonly isDelete: boolean
}) => void

const START_MS_MAX = 2_500
const STOP_MS_MAX = 400
const RESTART_MS = 500
/** All events take the same time, so that they arrive in order. */
const EVENT_MS = 3

/**
 * A scheduler in memory behind a network, with everything that can go wrong: calls take long, fail before or after they
 * were carried out, watches break, instances die at any moment.
 */
export class SimScheduler {
  readonly #machine: MemoryMachine
  readonly #time: SimTime
  readonly #random: Prng
  readonly #watches = new Set<SimWatch>()
  readonly #runs = new Map<InstanceId, Set<RunningRequest>>()
  readonly silentHosts: SilentHosts
  #lastPort = 0
  /** Planted bug: changes what the leader learns of an instance. */
  tamper = (record: InstanceRecord): InstanceRecord => record
  onStop: OnStop = () => undefined
  onCall: (term: Term) => void = () => undefined
  /** Planted bug: orders of deposed leaders are carried out. */
  ignoresFences = false
  failPerMille = 0
  slownessMs = 0

  constructor(time: SimTime, clocks: Clocks, random: Prng) {
    this.#time = time
    this.#random = random
    const schedule = (delayMs: number, run: () => void) => {
      let isCancelled = false
      time.after(delayMs, () => !isCancelled && run())
      return () => {
        isCancelled = true
      }
    }
    this.#machine = new MemoryMachine({
      clock: { nowMs: () => clocks.nowMs(), wallMs: () => clocks.wallMs(), schedule },
      host: 's',
      restartMs: RESTART_MS,
      program: {
        startsAs: () => 'starting',
        started: instance => time.after(50 + random.below(START_MS_MAX), () => this.#becomeHealthy(instance)),
        stopMs: () => random.below(STOP_MS_MAX),
      },
    })
    this.#machine.subscribe(event => this.#hear(event))
    this.silentHosts = new SilentHosts(time, this.#machine)
  }

  /** Routers tell instances apart by their ports. */
  #becomeHealthy(instance: InstanceRecord): void {
    this.#machine.become(instance, 'healthy', { port: ++this.#lastPort })
  }

  /** A host drops all packets, with the instances that serve there now. @returns what repairs it */
  silenceHost(host: number): () => void {
    const serving = [...this.services.keys()].flatMap(id => this.running(id))
    const hit = serving.filter(({ record }) => record.state === 'healthy' && this.silentHosts.wouldHit(record, host))
    const repair = this.silentHosts.silence(hit.map(({ record }) => record))
    for (const { runs } of hit) for (const run of [...runs]) run.hang()
    return repair
  }

  addDormant(definition: ServiceDefinition): void {
    this.#machine.create(definition, 0)
  }

  get services(): ReadonlyMap<ServiceId, MemoryService> {
    return this.#machine.services
  }

  running(serviceId: ServiceId): SimInstance[] {
    return this.#machine.running(serviceId).map(record => this.#withRuns(record))
  }

  find(serviceId: ServiceId, instanceId: InstanceId): SimInstance | undefined {
    const record = this.#machine.find({ serviceId, instanceId })
    return record && this.#withRuns(record)
  }

  /** A new leader takes over the scheduler. Lower terms may no longer act. */
  claim(process: SimProcess, fence: Fence): Promise<void> {
    return this.#call(process, fence, () => undefined, { isSafe: true })
  }

  /** The scheduler as one control node has it. */
  portFor(process: SimProcess): Scheduler {
    const machine = this.#machine
    const sinceMs = this.#time.nowMs
    return {
      name: 'simulated',
      watch: signal => this.#watch(process, sinceMs, signal),
      hasGivenUpHost: () => this.silentHosts.isAnyGivenUp,
      create: (definition, count, fence) => this.#call(process, fence, () => machine.create(definition, count)),
      scale: (id, to, fence) => this.#call(process, fence, () => machine.scale(id, to)),
      kill: async (request, fence) => {
        let result: KillResult = { kind: 'no-such-instance' }
        await this.#call(process, fence, () => {
          this.#askBeforeStop(request.serviceId, fence, request.instanceId)
          const tookMs = machine.kill(request)
          if (tookMs !== undefined) result = { kind: 'killed' }
          return tookMs
        })
        return result
      },
      delete: (id, fence) =>
        this.#call(process, fence, () => {
          this.#askBeforeStop(id, fence)
          this.silentHosts.forget(id)
          return machine.delete(id)
        }),
      update: (definition, fence) => this.#call(process, fence, () => machine.update(definition)),
      logs: async () => [],
      readLog: async () => ({ content: new Uint8Array(), size: 0 }),
    }
  }

  /** An instance dies by itself. */
  die(instance: SimInstance): void {
    this.#machine.fail(instance.record)
  }

  breakWatches(): void {
    for (const watch of [...this.#watches]) watch.fail()
  }

  endWatchesOf(process: SimProcess): void {
    for (const watch of [...this.#watches]) if (watch.process === process) this.#watches.delete(watch)
  }

  /** @param work carries the call out; a number says after how long it is done */
  #call(process: SimProcess, fence: Fence, work: () => unknown, { isSafe = false } = {}): Promise<void> {
    const travelMs = (): number => 1 + this.#random.below(5) + this.#random.below(1 + this.slownessMs)
    return new Promise((resolve, reject) => {
      const answer = (delayMs: number, settle: () => void): void => this.#time.after(delayMs, () => process.run(settle))
      this.#time.after(travelMs(), () => {
        const dice = isSafe ? 1_000 : this.#random.below(1_000)
        const isFailing = dice < this.failPerMille
        if (isFailing && dice % 2 === 0) return answer(travelMs(), () => reject(unavailable()))
        try {
          if (!this.ignoresFences) this.#machine.admit(fence)
          this.onCall(fence.term)
          const result = work()
          const tookMs = typeof result === 'number' ? result : 0
          if (isFailing) answer(tookMs + travelMs(), () => reject(unavailable()))
          else answer(tookMs + travelMs(), resolve)
        } catch (error) {
          answer(travelMs(), () => reject(error))
        }
      })
    })
  }

  /** @param instanceId only this one is to end */
  #askBeforeStop(id: ServiceId, { term }: Fence, instanceId?: InstanceId): void {
    const service = this.services.get(id)
    const instances = this.running(id).filter(({ record }) => (instanceId ?? record.instanceId) === record.instanceId)
    const isDelete = instanceId === undefined
    if (service !== undefined && (isDelete || instances.length > 0)) this.onStop({ service, instances, term, isDelete })
  }

  #hear(event: SchedulerEvent): void {
    this.#time.note(() => [event])
    const told = event.kind === 'instance' ? { ...event, instance: this.tamper(event.instance) } : event
    for (const watch of this.#watches) watch.push(told)
    if (event.kind !== 'instance' || event.instance.endedAtMs === null) return
    const { instanceId } = event.instance
    const runs = this.#runs.get(instanceId) ?? []
    this.#runs.delete(instanceId)
    for (const run of [...runs]) run.broke()
  }

  #withRuns(record: InstanceRecord): SimInstance {
    const runs = this.#runs.get(record.instanceId) ?? new Set()
    if (record.endedAtMs === null) this.#runs.set(record.instanceId, runs)
    return { record, runs }
  }

  /** @param sinceMs when the leader began. It does not know the instances of hosts that were given up before. */
  #watch(process: SimProcess, sinceMs: number, signal: AbortSignal): AsyncIterable<SchedulerEvent> {
    const watch: SimWatch = new SimWatch(process, this.#time, () => this.#watches.delete(watch))
    this.#watches.add(watch)
    signal.addEventListener('abort', () => watch.end(), { once: true })
    const services = this.#machine.list().map(service => ({
      ...service,
      instances: [...service.instances, ...this.silentHosts.givenUp(service.definition.id, sinceMs)].map(this.tamper),
    }))
    watch.push({ kind: 'listing', services })
    return watch
  }
}

/** Delivers the scheduler's events to one control node, in order and with a delay. */
class SimWatch implements AsyncIterableIterator<SchedulerEvent> {
  readonly process: SimProcess
  readonly #time: SimTime
  readonly #leave: () => void
  readonly #events: SchedulerEvent[] = []
  #waiting: { resolve(result: IteratorResult<SchedulerEvent>): void; reject(error: Error): void } | undefined
  #isOver = false

  constructor(process: SimProcess, time: SimTime, leave: () => void) {
    this.process = process
    this.#time = time
    this.#leave = leave
  }

  [Symbol.asyncIterator](): this {
    return this
  }

  push(event: SchedulerEvent): void {
    this.#time.after(EVENT_MS, () =>
      this.process.run(() => {
        if (this.#isOver) return
        const { resolve } = this.#waiting ?? {}
        this.#waiting = undefined
        if (resolve === undefined) this.#events.push(event)
        else resolve({ done: false, value: event })
      }),
    )
  }

  fail(): void {
    this.#leave()
    this.#time.after(EVENT_MS, () =>
      this.process.run(() => {
        this.#isOver = true
        this.#waiting?.reject(unavailable())
        this.#waiting = undefined
      }),
    )
  }

  end(): void {
    this.#leave()
    this.#isOver = true
    this.#waiting?.resolve({ done: true, value: undefined })
    this.#waiting = undefined
  }

  next(): Promise<IteratorResult<SchedulerEvent>> {
    const value = this.#events.shift()
    if (value !== undefined) return Promise.resolve({ done: false, value })
    if (this.#isOver) return Promise.resolve({ done: true, value: undefined })
    return new Promise((resolve, reject) => {
      this.#waiting = { resolve, reject }
    })
  }

  return(): Promise<IteratorResult<SchedulerEvent>> {
    this.end()
    return Promise.resolve({ done: true, value: undefined })
  }
}

function unavailable(): WaiterError {
  return new WaiterError('the scheduler does not answer', { code: 'WTR_SCHEDULER_UNAVAILABLE', retryable: true })
}
