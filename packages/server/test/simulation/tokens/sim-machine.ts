import type { ServiceId, Term } from '@waiter/base'
import {
  type InstanceRef,
  type KillRequest,
  type KillResult,
  type SchedulerEvent,
  type StandbyNote,
  schedulerError,
} from '@waiter/schedulers'
import { SECRETS_REVISION_FIELD, type ServiceDefinition, secretsRefOf } from '@waiter/services'
import { createInstanceRecord, MemoryTasks } from '@waiter/testkit/memory-scheduler'
import {
  applyEnded,
  applyFailure,
  countActive,
  countMissing,
  createServiceState,
  describeRequest,
  describeService,
  type ServiceState,
  staysDown,
} from '../../../../drivers/src/process/service-state.ts'
import { SimProcess } from '../sim-time.ts'
import { MEM_MB } from './mix.ts'
import { SimInstance } from './sim-instance.ts'
import type { TokenWorld } from './token-world.ts'

const START_MS_MAX = 2_500
const STOP_MS_MAX = 3_000
const LAUNCH_RETRY_MS = 1_000

type Service = Omit<ServiceState, 'running'> & ServiceState & { readonly running: Map<string, SimInstance> }

/**
 * The scheduler of one host, without real processes. It enforces no limit of its own: the process scheduler's pure
 * functions decide how many instances start, and when. Instances take time to start and to stop.
 */
export class SimMachine {
  readonly name: string
  readonly process: SimProcess
  readonly services = new Map<ServiceId, Service>()
  readonly tasks: MemoryTasks
  readonly #world: TokenWorld
  readonly #watchers = new Map<(event: SchedulerEvent) => void, { readonly term: Term; end(): void }>()
  #term: Term = 0

  constructor(world: TokenWorld, name: string) {
    this.#world = world
    this.name = name
    this.process = new SimProcess(world.time, `${name}-scheduler`, world.host(name))
    this.tasks = new MemoryTasks(name, this.process.clock)
    this.tasks.onBegin = (id, order) => world.checks.steps.began(this, id, order)
  }

  /** Rejects a leader of an earlier term, and ends the watches of such leaders. */
  admit(term: Term): void {
    if (term < this.#term) throw schedulerError('WTR_FENCED', `A leader of term ${this.#term} has acted already.`)
    this.#term = term
    for (const watcher of [...this.#watchers.values()]) if (watcher.term < term) watcher.end()
  }

  /** Sends a listing, then every event. @returns a function that ends the watch */
  watch(term: Term, send: (event: SchedulerEvent) => void, onEnd: () => void): () => void {
    this.admit(term)
    const end = (): void => {
      if (this.#watchers.delete(send)) onEnd()
    }
    this.#watchers.set(send, { term, end })
    send({ kind: 'listing', services: [...this.services.values()].map(describeService) })
    return end
  }

  endWatches(): void {
    for (const watcher of [...this.#watchers.values()]) watcher.end()
  }

  async create(definition: ServiceDefinition, count: number): Promise<void> {
    const deletion = this.services.get(definition.id)?.deletion
    if (deletion !== undefined) {
      const term = this.#term
      await deletion
      this.admit(term)
    }
    if (this.services.has(definition.id)) return
    const service = createServiceState(definition, count, this.#nowMs) as Service
    this.services.set(definition.id, service)
    this.#request(service, count)
  }

  scale(id: ServiceId, to: number): void {
    const service = this.#find(id)
    if (service === undefined) throw schedulerError('WTR_NO_SUCH_SERVICE', `No service ${id} is known.`)
    if (to <= service.requested) return
    service.usedAtMs = this.#nowMs
    this.#request(service, to)
  }

  lower(id: ServiceId, to: number): boolean {
    const service = this.#find(id)
    if (service === undefined || Math.max(to, countActive(service)) >= service.requested) return false
    this.#request(service, Math.max(to, countActive(service)))
    return true
  }

  async kill({ serviceId, instanceId, graceMs }: KillRequest): Promise<KillResult> {
    const service = this.services.get(serviceId)
    const instance = service?.running.get(instanceId)
    if (service === undefined || instance === undefined) return { kind: 'no-such-instance' }
    const hasEnded = instance.record.endedAtMs !== null
    if (instance.isActive) {
      this.#world.checks.stays.stopping(instance)
      this.#stop(service, instance, 'killed', graceMs)
      this.#request(service, Math.max(0, service.requested - 1))
    }
    await instance.exited.promise
    return { kind: hasEnded ? 'no-such-instance' : 'killed' }
  }

  async delete(id: ServiceId): Promise<void> {
    const service = this.services.get(id)
    if (service === undefined) return
    for (const instance of service.running.values()) this.#world.checks.stays.stopping(instance as SimInstance)
    await this.#discard(service)
  }

  update(definition: ServiceDefinition): void {
    const service = this.#find(definition.id)
    if (service === undefined) return
    service.definition = definition
    if (secretsRefOf(definition.core) !== undefined) service.startsFromMs = this.#nowMs
    this.#request(service, service.requested)
  }

  setStandby({ serviceId, instanceId }: InstanceRef, note: StandbyNote | null): boolean {
    const instance = this.services.get(serviceId)?.running.get(instanceId)
    if (!instance?.isActive) return false
    instance.wasOfferedStandby = true
    const { standby: _, ...record } = instance.record
    const memMb = MEM_MB - this.#world.random.below(MEM_MB / 2)
    instance.record = note === null ? record : { ...record, standby: { note, place: 'this host', memMb } }
    this.#world.note(`${note === null ? 'resume' : 'standby'} ${instance}`)
    this.#publish({ kind: 'instance', instance: instance.record })
    return true
  }

  noteUse(id: ServiceId): void {
    const service = this.services.get(id)
    if (service === undefined) return
    const wasDown = staysDown(service, this.#nowMs)
    service.usedAtMs = this.#nowMs
    if (!wasDown) return
    service.startsFromMs = this.#nowMs
    this.#reconcile(service)
  }

  /** Makes an instance fail. After a crash, its child processes may take time to stop. */
  fail(instance: SimInstance, how: 'crashes' | 'hangs' | 'leaves children'): void {
    const service = this.services.get(instance.record.serviceId)
    if (service === undefined || !instance.isActive) return
    if (!instance.isListening) this.#world.checks.startEnded(instance, 'failed')
    this.#stop(service, instance, 'failed', how === 'crashes' ? 0 : STOP_MS_MAX)
    this.#publish({ kind: 'service', ...describeRequest(service) })
    if (how !== 'hangs') this.#reportEnd(service, instance)
    // An instance that ends on standby is not replaced.
    if (instance.record.standby !== undefined) this.#request(service, Math.max(0, service.requested - 1))
    else applyFailure(service, instance as never, this.#nowMs)
    this.#reconcile(service)
  }

  /** Stops all instances and forgets all services, as Waiter does when it is shut down. */
  async stopAll(): Promise<void> {
    this.endWatches()
    this.#world.checks.steps.lost(this)
    await Promise.all([...this.services.values()].map(service => this.#discard(service)))
  }

  get #nowMs(): number {
    return this.process.clock.nowMs()
  }

  #find(id: ServiceId): Service | undefined {
    const service = this.services.get(id)
    return service?.deletion === undefined ? service : undefined
  }

  #request(service: Service, requested: number): void {
    service.requested = requested
    this.#publish({ kind: 'service', ...describeRequest(service) })
    this.#reconcile(service)
  }

  #discard(service: Service): Promise<void> {
    service.deletion ??= this.#remove(service)
    return service.deletion
  }

  async #remove(service: Service): Promise<void> {
    service.cancelRetry?.()
    const instances = [...service.running.values()] as SimInstance[]
    for (const instance of instances) if (instance.isActive) this.#stop(service, instance, 'killed', STOP_MS_MAX)
    this.#request(service, 0)
    await Promise.all(instances.map(({ exited }) => exited.promise))
    this.services.delete(service.definition.id)
    this.#publish({ kind: 'service-removed', serviceId: service.definition.id })
  }

  #reconcile(service: Service): void {
    const missing = service.deletion === undefined ? countMissing(service, this.#world.machines.length === 1) : 0
    if (missing === 0) return
    const waitMs = service.startsFromMs - this.#nowMs
    if (waitMs > 0) {
      service.cancelRetry?.()
      service.cancelRetry = this.process.clock.schedule(waitMs, () => this.#reconcile(service))
    } else if (!staysDown(service, this.#nowMs)) this.#launch(service, missing)
  }

  /** Starts instances with the present secrets of their token, unless those were removed. */
  #launch(service: Service, count: number): void {
    const ref = secretsRefOf(service.definition.core)
    const revision = ref && this.#world.checks.tokens.revisionOf(ref)
    if (ref === undefined || revision !== undefined) {
      const extra = revision === undefined ? {} : { [SECRETS_REVISION_FIELD]: revision }
      for (let started = 0; started < count; started++) this.#start(service, extra)
      return
    }
    service.problem = schedulerError('WTR_SECRETS_UNAVAILABLE', 'The secrets of this version were removed.')
    service.startsFromMs = this.#nowMs + LAUNCH_RETRY_MS
    this.#request(service, service.requested)
  }

  #start(service: Service, extra: Record<string, number>): void {
    const { clock } = this.process
    const { id } = service.definition
    const port = this.#world.nextPort()
    const record = { ...createInstanceRecord(`${id}.${port}`, id, 'starting', clock.wallMs(), this.name), port, extra }
    const instance = new SimInstance(this, service, record, this.#world.time.nowMs)
    service.running.set(record.instanceId, instance as never)
    this.#world.started(instance)
    this.#publish({ kind: 'instance', instance: record })
    clock.schedule(50 + this.#world.random.below(START_MS_MAX), () => {
      if (!instance.isActive) return
      if (instance.program.behaviour === 'broken') return this.fail(instance, 'crashes')
      this.#world.checks.startEnded(instance, 'healthy')
      instance.healthySinceMs = clock.nowMs()
      instance.healthyAtMs = this.#world.time.nowMs
      const flags = ['has-connected', 'has-responded'] as const
      instance.record = { ...record, state: 'healthy', healthyAtMs: clock.wallMs(), healthCheckStatus: 200, flags }
      this.#publish({ kind: 'instance', instance: instance.record })
    })
  }

  #stop(service: Service, instance: SimInstance, state: 'killed' | 'failed', graceMs: number): void {
    const { clock } = this.process
    instance.ending = state
    const finish = (): void => {
      this.#reportEnd(service, instance)
      service.running.delete(instance.record.instanceId)
      this.#request(service, service.requested)
      instance.exited.resolve()
    }
    const isHasty = this.#world.mutant?.confirmsEndAtSignal === true
    if (isHasty) clock.soon(finish)
    clock.schedule(Math.min(graceMs, this.#world.random.below(STOP_MS_MAX)), () => {
      this.#world.ended(instance)
      if (!isHasty) finish()
    })
  }

  #reportEnd(service: Service, instance: SimInstance): void {
    const { record, ending: state = 'failed' } = instance
    if (record.endedAtMs !== null) return
    const failure = state === 'failed' && { exitCode: 1, message: 'Exited with code 1' }
    instance.record = { ...record, state, endedAtMs: this.process.clock.wallMs(), ...failure }
    applyEnded(service, instance.record)
    this.#publish({ kind: 'instance', instance: instance.record })
  }

  #publish(event: SchedulerEvent): void {
    for (const send of this.#watchers.keys()) send(event)
  }
}
