import type { InstanceId, ServiceId } from '@waiter/base'
import type { InstanceRecord } from '@waiter/schedulers'
import type { MemoryMachine } from '@waiter/testkit/memory-scheduler'
import type { SimTime } from './sim-time.ts'

/** Instances run on these many hosts. Routers and control nodes run on others. */
export const INSTANCE_HOSTS = 3
const LOST_AFTER_MS = 2_000
const GIVEN_UP_AFTER_MS = 6_000

interface Silent {
  readonly record: InstanceRecord
  givenUpAtMs: number | undefined
  readonly onRepair: (() => void)[]
}

/** Instances whose hosts drop all packets. They are reported as `FleetScheduler` does: lost first, then given up. */
export class SilentHosts {
  readonly #time: SimTime
  readonly #machine: MemoryMachine
  readonly #silent = new Map<InstanceId, Silent>()
  readonly #returnedAtMs = new Map<InstanceId, number>()

  constructor(time: SimTime, machine: MemoryMachine) {
    this.#time = time
    this.#machine = machine
    // An instance may end before its host is reported as lost. Its connections are reset then.
    machine.subscribe(event => {
      if (event.kind === 'instance' && event.instance.endedAtMs !== null) this.#end(event.instance.instanceId)
    })
  }

  has(instanceId: InstanceId): boolean {
    return this.#silent.has(instanceId)
  }

  wouldHit({ instanceId, port }: InstanceRecord, host: number): boolean {
    return port % INSTANCE_HOSTS === host && !this.has(instanceId)
  }

  get isAnyGivenUp(): boolean {
    return [...this.#silent.values()].some(({ givenUpAtMs }) => givenUpAtMs !== undefined)
  }

  /** For how long the instance's host has been given up. 0 if it is not. */
  givenUpForMs(instanceId: InstanceId): number {
    const { nowMs } = this.#time
    return nowMs - (this.#silent.get(instanceId)?.givenUpAtMs ?? nowMs)
  }

  /** When the instance's host last came back after it had been given up. */
  returnedAtMs(instanceId: InstanceId): number | undefined {
    return this.#returnedAtMs.get(instanceId)
  }

  /** The instances of a service that were given up since a moment. The machine does not count them. */
  givenUp(serviceId: ServiceId, sinceMs: number): readonly InstanceRecord[] {
    return [...this.#silent.values()]
      .filter(({ record, givenUpAtMs = -1 }) => record.serviceId === serviceId && givenUpAtMs >= sinceMs)
      .map(({ record }) => ({ ...record, hostContact: 'given-up' }))
  }

  /** @returns what repairs the host */
  silence(records: readonly InstanceRecord[]): () => void {
    const all = records.map((record): Silent => ({ record, givenUpAtMs: undefined, onRepair: [] }))
    const forEach = (act: (silent: Silent) => void) => () => {
      for (const silent of all) if (this.#silent.get(silent.record.instanceId) === silent) act(silent)
    }
    for (const silent of all) this.#silent.set(silent.record.instanceId, silent)
    this.#time.after(
      LOST_AFTER_MS,
      forEach(({ record }) => this.#machine.report({ ...record, hostContact: 'lost' })),
    )
    this.#time.after(
      GIVEN_UP_AFTER_MS,
      forEach(silent => this.#giveUp(silent)),
    )
    return forEach(silent => this.#repair(silent))
  }

  /** Calls back when the host is repaired, which resets the connections that hung. */
  onRepair(instanceId: InstanceId, callback: () => void): void {
    this.#silent.get(instanceId)?.onRepair.push(callback)
  }

  repairAll(): void {
    for (const silent of [...this.#silent.values()]) this.#repair(silent)
  }

  /** The service is deleted. */
  forget(serviceId: ServiceId): void {
    for (const { instanceId } of this.givenUp(serviceId, 0)) this.#end(instanceId)
  }

  #giveUp(silent: Silent): void {
    const { record } = silent
    silent.givenUpAtMs = this.#time.nowMs
    this.#machine.services.get(record.serviceId)?.running.delete(record.instanceId)
    this.#count(record.serviceId, -1)
    this.#machine.publish({ kind: 'instance', instance: { ...record, hostContact: 'given-up' } })
  }

  #repair({ record, givenUpAtMs }: Silent): void {
    this.#end(record.instanceId)
    this.#machine.report(record)
    if (givenUpAtMs === undefined) return
    this.#returnedAtMs.set(record.instanceId, this.#time.nowMs)
    this.#count(record.serviceId, 1)
  }

  #count(serviceId: ServiceId, change: number): void {
    const service = this.#machine.services.get(serviceId)
    if (service === undefined) return
    service.requested += change
    this.#machine.publish({ kind: 'service', definition: service.definition, requested: service.requested })
  }

  #end(instanceId: InstanceId): void {
    for (const callback of this.#silent.get(instanceId)?.onRepair ?? []) this.#time.after(1, callback)
    this.#silent.delete(instanceId)
  }
}
