import type { Clock, InstanceId, ServiceId, WaiterError } from '@waiter/base'
import type { InstanceRecord, InstanceState } from '@waiter/schedulers'
import type { Obstacle, ServiceDefinition } from '@waiter/services'
import { MemoryMachine, type MemoryOrder, MemoryScheduler, type MemoryService } from '@waiter/testkit/memory-scheduler'

/** One call of the leader. */
export interface SchedulerCall extends MemoryOrder {
  readonly atMs: number
}

function refuseTimers(): never {
  throw new Error('everything happens at once here')
}

/** A scheduler in memory that remembers calls, and fails or dawdles when told to. */
export class FakeScheduler extends MemoryScheduler {
  readonly calls: SchedulerCall[] = []
  /** When it heard last that somebody uses a service. */
  readonly usedAtMs = new Map<ServiceId, number>()
  /** New instances are healthy at once; else `setState` decides. */
  isHealthyAtOnce = true
  /** What new instances end with instead: each is tried once, and then waits for `retry`. */
  startFailure: Partial<InstanceRecord> | undefined
  /** Called before a kill or delete is carried out: tests look here whether it is allowed. */
  onStop: (call: SchedulerCall) => void = () => undefined
  readonly #nowMs: () => number
  readonly #failures = new Map<MemoryOrder['name'], WaiterError[]>()
  readonly #held: (() => void)[] = []
  isHolding = false

  /** @param wallMs what its records tell @param schedule only tasks need it */
  constructor(nowMs: () => number, wallMs: () => number = nowMs, schedule: Clock['schedule'] = refuseTimers) {
    super(new MemoryMachine({ clock: { nowMs, wallMs, schedule } }))
    this.#nowMs = nowMs
    this.machine.program = {
      startsAs: () => (this.isHealthyAtOnce && this.startFailure === undefined ? 'healthy' : 'starting'),
      started: instance => {
        if (this.startFailure !== undefined) this.machine.become(instance, 'failed', this.startFailure)
      },
    }
  }

  protected override receive(order: MemoryOrder): Promise<void> | undefined {
    const call = { ...order, atMs: this.#nowMs() }
    if (order.name === 'kill' || order.name === 'delete') this.onStop(call)
    this.calls.push(call)
    const failure = this.#failures.get(order.name)?.shift()
    if (failure === undefined && !this.isHolding) return undefined
    const held = this.isHolding ? new Promise<void>(resolve => this.#held.push(resolve)) : Promise.resolve()
    return held.then(() => {
      if (failure !== undefined) throw failure
    })
  }

  isUnheard(): boolean {
    return true
  }

  noteUse(serviceId: ServiceId): void {
    this.usedAtMs.set(serviceId, this.#nowMs())
  }

  // -- what tests do ------------------------------------------------------------------------------------------------

  get services(): ReadonlyMap<ServiceId, MemoryService> {
    return this.machine.services
  }

  /** The next call of this name fails. */
  failNext(name: MemoryOrder['name'], error: WaiterError): void {
    this.#failures.set(name, [...(this.#failures.get(name) ?? []), error])
  }

  get heldCalls(): number {
    return this.#held.length
  }

  /** Lets a call that is held go on; by default the oldest one. */
  letGo(index = 0): void {
    this.#held.splice(index, 1)[0]?.()
  }

  count(name: MemoryOrder['name']): number {
    return this.calls.filter(call => call.name === name).length
  }

  running(serviceId: ServiceId): readonly InstanceRecord[] {
    return this.machine.running(serviceId)
  }

  /** Something that runs already when the leader comes. */
  add(definition: ServiceDefinition, count: number): void {
    this.machine.create(definition, count)
  }

  /** One more instance is wanted than can be started, and this is why; null: that is over. */
  setTrouble(serviceId: ServiceId, startTrouble: Obstacle | null): void {
    const service = this.services.get(serviceId)
    if (service === undefined) return
    const { definition, requested } = service
    this.machine.publish({ kind: 'service', definition, requested: requested + 1, startTrouble })
  }

  /** An instance changes; one that failed is replaced, as the port promises. */
  setState(instanceId: InstanceId, state: InstanceState, findings: Partial<InstanceRecord> = {}): void {
    const instance = this.#find(instanceId)
    if (state === 'failed') this.machine.fail(instance, findings)
    else this.machine.become(instance, state, findings)
  }

  /** The host of an instance does not answer, or does again; `counts`: what is requested now. */
  setContact(instanceId: InstanceId, hostContact: InstanceRecord['hostContact'], counts: number): void {
    const instance = this.#find(instanceId)
    const service = this.services.get(instance.serviceId)
    if (service === undefined) return
    service.requested = counts
    this.machine.publish({ kind: 'service', definition: service.definition, requested: counts })
    const { hostContact: _former, ...rest } = instance
    this.machine.report(hostContact === undefined ? rest : { ...rest, hostContact })
  }

  /** The host of an instance is about to stop, or stays after all. */
  setDrains(instanceId: InstanceId, drains: boolean): void {
    const { hostDrains: _former, ...rest } = this.#find(instanceId)
    this.machine.report(drains ? { ...rest, hostDrains: true } : rest)
  }

  /** The back-off of a service is over. */
  retry(serviceId: ServiceId): void {
    this.machine.reconcile(serviceId)
  }

  #find(instanceId: InstanceId): InstanceRecord {
    for (const { running } of this.services.values()) {
      const instance = running.get(instanceId)
      if (instance !== undefined) return instance
    }
    throw new Error(`no instance ${instanceId} runs`)
  }
}
