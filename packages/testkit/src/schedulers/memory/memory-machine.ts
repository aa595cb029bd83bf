import type { Clock, InstanceId, ServiceId, Term } from '@waiter/base'
import {
  type Fence,
  type InstanceRecord,
  type InstanceRef,
  type InstanceState,
  type KillRequest,
  type NoRoom,
  type SchedulerEvent,
  type ServiceRecord,
  type StandbyNote,
  type StandbyRecord,
  schedulerClock,
  schedulerError,
} from '@waiter/schedulers'
import { computeStopGraceMs, countAllowed, keepNewestEnded } from '@waiter/schedulers/driver'
import type { ServiceDefinition } from '@waiter/services'
import { createInstanceRecord } from './instance-record.ts'
import { MemoryTasks } from './memory-tasks.ts'

/** The behaviour of the instances of a {@link MemoryMachine}. */
export interface MemoryProgram {
  /** Returns the initial state of a new instance. */
  startsAs(): 'starting' | 'healthy'
  /** Called when an instance has started. Use `become` and `fail` to change its state. */
  started?(instance: InstanceRecord): void
  /** Returns how long an instance takes to exit after SIGTERM. If absent, it exits immediately. */
  stopMs?(service: ServiceDefinition, graceMs: number): number
  /** Returns why there is no capacity for another instance, if so. If absent, capacity is unlimited. */
  refuses?(service: ServiceDefinition): NoRoom | undefined
  /** Returns what an instance uses on standby, or undefined to refuse it. If absent, the instance uses its `mem`. */
  standbyUse?(service: ServiceDefinition): Omit<StandbyRecord, 'note'> | undefined
}

export interface MemoryMachineOptions {
  readonly clock?: Clock
  /** The address of the machine's instances. */
  readonly host?: string
  /** A string included in instance ids, to keep them unique across machines. */
  readonly idPrefix?: string
  /** The behaviour of instances. By default they are healthy immediately and stay healthy. */
  readonly program?: MemoryProgram
  /** The delay before a failed instance is replaced. The default is no delay. */
  readonly restartMs?: number
}

export interface MemoryService {
  definition: ServiceDefinition
  requested: number
  readonly running: Map<InstanceId, InstanceRecord>
  /** The most recently ended instances. */
  ended: readonly InstanceRecord[]
}

/**
 * Services and instances without real processes. Changes take effect at once, and listeners are notified in order.
 * `kill` and `delete` report how long a real process would have taken.
 */
export class MemoryMachine {
  readonly services: Map<ServiceId, MemoryService> = new Map()
  readonly tasks: MemoryTasks
  program: MemoryProgram
  readonly #clock: Clock
  readonly #host: string
  readonly #idPrefix: string
  readonly #restartMs: number
  /** The services whose instances are waiting for capacity, longest wait first. */
  readonly #refused = new Map<ServiceId, NoRoom>()
  /** For each service, the number of instances that are listed as killed, but whose time to stop has not passed yet. */
  readonly #stopping = new Map<ServiceId, number>()
  readonly #listeners = new Set<(event: SchedulerEvent) => void>()
  #started = 0
  #term: Term = 0

  constructor(options: MemoryMachineOptions = {}) {
    this.#clock = options.clock ?? schedulerClock
    this.#host = options.host ?? '127.0.0.1'
    this.tasks = new MemoryTasks(this.#host, this.#clock)
    this.#idPrefix = options.idPrefix ?? ''
    this.program = options.program ?? { startsAs: () => 'healthy' }
    this.#restartMs = options.restartMs ?? 0
  }

  /** @returns a function that ends the subscription */
  subscribe(listener: (event: SchedulerEvent) => void): () => void {
    this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }

  /** Sends an event to every listener. */
  publish(event: SchedulerEvent): void {
    for (const listener of this.#listeners) listener(event)
  }

  list(): readonly ServiceRecord[] {
    return [...this.services.values()].map(({ definition, requested, running, ended }) => ({
      definition,
      requested,
      ...this.#detailsOf(definition.id),
      instances: [...running.values(), ...ended],
    }))
  }

  running(id: ServiceId): readonly InstanceRecord[] {
    return [...(this.services.get(id)?.running.values() ?? [])]
  }

  /** Finds an instance that is running or has ended recently. */
  find({ serviceId, instanceId }: InstanceRef): InstanceRecord | undefined {
    const service = this.services.get(serviceId)
    return service?.running.get(instanceId) ?? service?.ended.find(record => record.instanceId === instanceId)
  }

  pass(delayMs: number): Promise<void> {
    return new Promise(resolve => this.#after(delayMs, resolve))
  }

  // -- orders -------------------------------------------------------------------------------------------------------

  /** The highest leader term that this machine has seen. */
  get term(): Term {
    return this.#term
  }

  /** @throws WaiterError `WTR_FENCED` if a leader with a higher term has already acted */
  admit({ term }: Fence): void {
    if (term < this.#term) {
      throw schedulerError('WTR_FENCED', `A leader of term ${this.#term} has acted already; this one has term ${term}.`)
    }
    this.#term = term
  }

  create(definition: ServiceDefinition, requested: number): void {
    if (this.services.has(definition.id)) return
    this.services.set(definition.id, { definition, requested, running: new Map(), ended: [] })
    this.reconcile(definition.id)
  }

  scale(id: ServiceId, to: number): void {
    const service = this.services.get(id)
    if (service === undefined) throw schedulerError('WTR_NO_SUCH_SERVICE', `No service ${id} is known.`)
    service.requested = Math.max(service.requested, to)
    this.reconcile(id)
  }

  lower(id: ServiceId, to: number): boolean {
    const service = this.services.get(id)
    if (service === undefined) return false
    const requested = Math.max(to, service.running.size)
    if (requested >= service.requested) return false
    service.requested = requested
    if (requested === service.running.size) this.#refused.delete(id)
    this.#publishService(service)
    return true
  }

  /** Kills an instance. Returns how long it takes to stop, or undefined if it is not running. */
  kill({ serviceId, instanceId, graceMs, reason }: KillRequest): number | undefined {
    const service = this.services.get(serviceId)
    const instance = service?.running.get(instanceId)
    if (service === undefined || instance === undefined) return undefined
    service.requested -= 1
    this.#publishService(service)
    return this.#stop(service, instance, graceMs, reason)
  }

  /** Deletes a service, and returns how long its instances take to stop. */
  delete(id: ServiceId): number {
    const service = this.services.get(id)
    if (service === undefined) return 0
    const graceMs = computeStopGraceMs(service.definition.effective)
    let tookMs = 0
    this.#refused.delete(id)
    service.requested = 0
    for (const instance of [...service.running.values()])
      tookMs = Math.max(tookMs, this.#stop(service, instance, graceMs, 'Service deleted'))
    this.services.delete(id)
    this.#after(tookMs, () => {
      if (!this.services.has(id)) this.publish({ kind: 'service-removed', serviceId: id })
    })
    return tookMs
  }

  update(definition: ServiceDefinition): void {
    const service = this.services.get(definition.id)
    if (service === undefined) return
    service.definition = definition
    this.#publishService(service)
  }

  setStandby({ serviceId, instanceId }: InstanceRef, note: StandbyNote | null): boolean {
    const service = this.services.get(serviceId)
    const instance = service?.running.get(instanceId)
    if (service === undefined || instance === undefined) return false
    const { standby: _, ...rest } = instance
    const { standbyUse = ({ effective }) => ({ place: this.#host, memMb: effective.mem }) } = this.program
    const use = standbyUse(service.definition)
    if (note === null) this.report(rest)
    else if (use !== undefined) this.report({ ...rest, standby: { ...use, note } })
    return note === null || use !== undefined
  }

  // -- what happens by itself ---------------------------------------------------------------------------------------

  /** Simulates the crash of an instance, which is then replaced unless it was on standby. */
  fail(instance: InstanceRef, findings: Partial<InstanceRecord> = {}): void {
    const service = this.services.get(instance.serviceId)
    if (service?.running.get(instance.instanceId)?.standby !== undefined) service.requested -= 1
    if (this.become(instance, 'failed', findings))
      this.#after(this.#restartMs, () => this.reconcile(instance.serviceId))
  }

  /**
   * Moves an instance to another state, and copies the fields of `findings` into its record. Returns false if the
   * instance is not running.
   */
  become(instance: InstanceRef, state: InstanceState, findings: Partial<InstanceRecord> = {}): boolean {
    const before = this.services.get(instance.serviceId)?.running.get(instance.instanceId)
    if (before === undefined) return false
    const wallMs = this.#clock.wallMs()
    this.report({
      ...before,
      state,
      healthyAtMs: state === 'healthy' ? (before.healthyAtMs ?? wallMs) : before.healthyAtMs,
      endedAtMs: state === 'failed' || state === 'killed' ? wallMs : null,
      ...findings,
    })
    return true
  }

  /** Stores and publishes an instance's new record. */
  report(instance: InstanceRecord): void {
    const service = this.services.get(instance.serviceId)
    if (service === undefined) return
    if (instance.endedAtMs === null) service.running.set(instance.instanceId, instance)
    else {
      service.running.delete(instance.instanceId)
      service.ended = keepNewestEnded([...service.ended, instance])
    }
    this.publish({ kind: 'instance', instance })
    if (instance.endedAtMs !== null) for (const id of [...this.#refused.keys()]) this.reconcile(id)
  }

  /** Starts the instances that a service is missing. */
  reconcile(id: ServiceId): void {
    const service = this.services.get(id)
    if (service === undefined) return
    this.#publishService(service)
    const allowed = countAllowed({ ...service, ...this.#detailsOf(id) })
    for (let missing = allowed - service.running.size; missing > 0; missing--) {
      const noRoom = this.program.refuses?.(service.definition)
      if (noRoom !== undefined) {
        this.#refused.set(id, noRoom)
        this.#publishService(service)
        return
      }
      this.#start(service)
    }
    if (this.#refused.delete(id)) this.#publishService(service)
  }

  /** Counts the instances that are listed as killed, but still take their time to stop. */
  countStopping(id: ServiceId): number {
    return this.#stopping.get(id) ?? 0
  }

  #detailsOf(id: ServiceId): Pick<ServiceRecord, 'noRoom' | 'stopping'> {
    const noRoom = this.#refused.get(id)
    const stopping = this.countStopping(id)
    return { ...(noRoom && { noRoom }), ...(stopping > 0 && { stopping }) }
  }

  #start({ definition: { id } }: MemoryService): void {
    this.#started += 1
    const instanceId = `${id}.${this.#idPrefix}${this.#started}`
    const state = this.program.startsAs()
    const instance = createInstanceRecord(instanceId, id, state, this.#clock.wallMs(), this.#host)
    this.report(instance)
    this.program.started?.(instance)
  }

  #stop(service: MemoryService, instance: InstanceRecord, graceMs: number, message: string): number {
    const { id } = service.definition
    const tookMs = this.program.stopMs?.(service.definition, graceMs) ?? 0
    if (tookMs > 0) {
      this.#stopping.set(id, this.countStopping(id) + 1)
      this.#after(tookMs, () => {
        this.#stopping.set(id, this.countStopping(id) - 1)
        if (this.countStopping(id) === 0) this.#stopping.delete(id)
        this.reconcile(id)
      })
      this.#publishService(service)
    }
    this.become(instance, 'killed', { message })
    return tookMs
  }

  #after(delayMs: number, run: () => void): void {
    if (delayMs > 0) this.#clock.schedule(delayMs, run)
    else run()
  }

  #publishService({ definition, requested }: MemoryService): void {
    this.publish({ kind: 'service', definition, requested, ...this.#detailsOf(definition.id) })
  }
}
