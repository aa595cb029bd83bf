import { isDeepStrictEqual } from 'node:util'
import { type Clock, Conditions, type InstanceId, type Millis, type ServiceId } from '@waiter/base'
import type { ServiceDefinition } from '@waiter/services'
import { keepNewestEnded } from '../ended-records.ts'
import { schedulerError } from '../errors.ts'
import { EventHub } from '../event-hub.ts'
import { isResting, noteServiceUse } from '../health/resting.ts'
import type { InstanceRecord, InstanceRef, SchedulerEvent, ServiceRecord } from '../scheduler.ts'
import { createRecord, type Ending, endRecord, type InstanceFacts } from './instance-records.ts'
import { type InstanceHooks, RemoteInstance } from './remote-instance.ts'

export interface InventoryOptions {
  readonly clock: Clock
  /** Ends watches, waits and health checks. The instances keep running. */
  readonly signal: AbortSignal
  /** The password that authenticated health checks send. */
  passwordFor(id: ServiceId): string
}

export interface InventoryService {
  definition: ServiceDefinition
  requested: number
  /** Why instances do not start. */
  trouble: Omit<ServiceRecord, 'definition' | 'requested' | 'instances'>
  readonly running: Map<InstanceId, RemoteInstance>
  /** The most recently ended instances, sorted by end time. */
  ended: readonly InstanceRecord[]
  usedAtMs: Millis
}

/**
 * The services and instances on one platform, as reported by its driver. The inventory checks the health of running
 * instances and notifies watchers of every change.
 */
export class Inventory {
  readonly #options: InventoryOptions
  readonly #services = new Map<ServiceId, InventoryService>()
  readonly #hub = new EventHub(() => this.list(), { isReady: false })
  readonly #conditions: Conditions
  /** The ids of running and of starting instances. They are counted to slow down health checks when there are many. */
  readonly #running = new Set<InstanceId>()
  readonly #starting = new Set<InstanceId>()
  #isListed = false

  constructor(options: InventoryOptions) {
    this.#options = options
    this.#conditions = new Conditions(options.clock, options.signal)
    if (options.signal.aborted) this.#close()
    else options.signal.addEventListener('abort', () => this.#close(), { once: true })
  }

  get services(): ReadonlyMap<ServiceId, Readonly<InventoryService>> {
    return this.#services
  }

  get isListed(): boolean {
    return this.#isListed
  }

  /** Marks the driver's initial listing as complete, and sends watchers their first listing. */
  endListing(): void {
    this.#isListed = true
    this.#hub.setReady()
    this.wake()
  }

  /**
   * Sends watchers the full list of services again. The leader needs such a list to notice that a service was deleted
   * on the platform by someone else.
   */
  relist(): void {
    if (this.#isListed) this.#hub.relist()
  }

  watch(signal: AbortSignal): AsyncIterable<SchedulerEvent> {
    return this.#hub.watch(signal)
  }

  list(): readonly ServiceRecord[] {
    return Array.from(this.#services.values(), ({ definition, requested, trouble, running, ended }) => {
      const instances = [...Array.from(running.values(), ({ record }) => record), ...ended]
      return { definition, requested, ...trouble, instances }
    })
  }

  /** Adds or updates a service. Watchers are notified only if something has changed. */
  setService({ definition, requested, ...rest }: Omit<ServiceRecord, 'instances'>): void {
    const trouble = { startTrouble: null, ...rest }
    const known = this.#services.get(definition.id)
    const isSame = known?.requested === requested && isDeepStrictEqual(known.trouble, trouble)
    if (isSame && isDeepStrictEqual(known.definition, definition)) return
    const service = known ?? { running: new Map(), ended: [], usedAtMs: this.#options.clock.nowMs() }
    this.#services.set(definition.id, Object.assign(service, { definition, requested, trouble }))
    this.#publish({ kind: 'service', definition, requested, ...trouble })
  }

  /** Removes a service. Instances that are still running are reported as stopped first. */
  removeService(serviceId: ServiceId): void {
    const service = this.#services.get(serviceId)
    if (service === undefined) return
    for (const instance of service.running.values()) instance.stop('The service was deleted')
    this.#services.delete(serviceId)
    this.#publish({ kind: 'service-removed', serviceId })
  }

  /** @throws WaiterError `WTR_NO_SUCH_SERVICE` */
  requireService(id: ServiceId): InventoryService {
    const service = this.#services.get(id)
    if (service === undefined) throw schedulerError('WTR_NO_SUCH_SERVICE', `No service ${id} is known.`)
    return service
  }

  /** Starts health checks for an instance of a known service. Returns the existing object if it is already tracked. */
  addRunning(facts: InstanceFacts, hooks: InstanceHooks): RemoteInstance {
    const { clock, signal, passwordFor } = this.#options
    const service = this.requireService(facts.serviceId)
    const known = service.running.get(facts.instanceId)
    if (known !== undefined) return known
    const instance = new RemoteInstance(facts, {
      clock,
      hooks,
      password: passwordFor(facts.serviceId),
      place: this.#isListed ? undefined : this.#running.size,
      definition: () => service.definition,
      runningCount: () => this.#running.size,
      startingCount: () => this.#starting.size,
      isResting: () => isResting(service, clock.nowMs()),
      onChange: record => this.#record(service, record),
    })
    if (signal.aborted) instance.detach()
    service.running.set(facts.instanceId, instance)
    this.#running.add(facts.instanceId)
    this.#record(service, instance.record)
    return instance
  }

  /** Reports the end of an instance, even one that was never seen running. A repeated report is ignored. */
  addEnded(facts: InstanceFacts, ending: Ending): void {
    const service = this.requireService(facts.serviceId)
    if (this.findRecord(facts) !== undefined) this.findRunning(facts)?.end(ending)
    else this.#record(service, endRecord(createRecord(facts), ending, this.#options.clock.wallMs()))
  }

  findRunning({ serviceId, instanceId }: InstanceRef): RemoteInstance | undefined {
    return this.#services.get(serviceId)?.running.get(instanceId)
  }

  /** Finds a running instance, or one that ended recently. */
  findRecord(ref: InstanceRef): InstanceRecord | undefined {
    const ended = this.#services.get(ref.serviceId)?.ended
    return this.findRunning(ref)?.record ?? ended?.find(({ instanceId }) => instanceId === ref.instanceId)
  }

  noteUse(id: ServiceId): void {
    const service = this.#services.get(id)
    if (service !== undefined) noteServiceUse(service, this.#options.clock.nowMs())
  }

  /** Returns the time since the service was last used. */
  unusedMs(id: ServiceId): number {
    return this.#options.clock.nowMs() - (this.#services.get(id)?.usedAtMs ?? Number.NEGATIVE_INFINITY)
  }

  noteBusy(ref: InstanceRef, forMs: number): void {
    this.findRunning(ref)?.noteBusy(forMs)
  }

  /** Checks `isTrue` after every change. Resolves with false after `timeoutMs` or when the signal aborts. */
  until(isTrue: () => boolean, timeoutMs: number): Promise<boolean> {
    return this.#conditions.until(isTrue, timeoutMs)
  }

  /** Makes pending `until` calls recheck their conditions. A driver calls this after its own state has changed. */
  wake(): void {
    this.#conditions.wake()
  }

  #record(service: InventoryService, record: InstanceRecord): void {
    if (record.state === 'starting') this.#starting.add(record.instanceId)
    else this.#starting.delete(record.instanceId)
    if (record.endedAtMs !== null) {
      this.#running.delete(record.instanceId)
      service.running.delete(record.instanceId)
      service.ended = keepNewestEnded([...service.ended, record])
    }
    this.#publish({ kind: 'instance', instance: record })
  }

  #publish(event: SchedulerEvent): void {
    this.#hub.publish(event)
    this.wake()
  }

  #close(): void {
    this.#hub.close()
    for (const { running } of this.#services.values()) for (const instance of running.values()) instance.detach()
  }
}
