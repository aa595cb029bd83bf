import type { InstanceId, ServiceId } from '@waiter/base'
import type { ServiceDefinition } from '@waiter/services'
import { createRecord } from '../platform/instance-records.ts'
import type { InstanceRecord, ServiceInUse } from '../scheduler.ts'
import type { HostFollower } from './host-follower.ts'

interface Entry {
  readonly definition: ServiceDefinition
  readonly instances: Map<InstanceId, InstanceRecord>
}

/**
 * The instances that a new leader knows only from routers, because their host has not answered it yet. They serve, but
 * count like those of a host that was declared dead. So they delay no replacement, and prove nothing to a lock.
 */
export class Hearsay {
  readonly #followers: ReadonlyMap<string, HostFollower>
  readonly #entries = new Map<ServiceId, Entry>()

  constructor(followers: ReadonlyMap<string, HostFollower>) {
    this.#followers = followers
  }

  get serviceIds(): Iterable<ServiceId> {
    return this.#entries.keys()
  }

  find(id: ServiceId): Entry | undefined {
    return this.#entries.get(id)
  }

  /** Adds the instances that no host has listed. @returns true if any is new */
  add({ definition, instances }: ServiceInUse): boolean {
    const serviceId = definition.id
    const entry = this.#entries.get(serviceId) ?? { definition, instances: new Map() }
    const unknown = instances.filter(
      ({ instanceId }) => !entry.instances.has(instanceId) && this.#mayRunUnlisted(serviceId, instanceId),
    )
    if (unknown.length === 0) return false
    for (const instance of unknown) entry.instances.set(instance.instanceId, recordOf(serviceId, instance))
    this.#entries.set(serviceId, entry)
    return true
  }

  forget(id: ServiceId): void {
    this.#entries.delete(id)
  }

  /** Drops what the hosts now know better. @returns true if it has dropped anything */
  review(): boolean {
    let isChanged = false
    for (const [serviceId, { instances }] of this.#entries) {
      for (const instanceId of instances.keys())
        if (!this.#mayRunUnlisted(serviceId, instanceId)) isChanged = instances.delete(instanceId)
      if (instances.size === 0) this.#entries.delete(serviceId)
    }
    return isChanged
  }

  #mayRunUnlisted(serviceId: ServiceId, instanceId: InstanceId): boolean {
    const hosts = [...this.#followers.values()]
    const isListed = hosts.some(({ mirror }) => mirror.instance({ serviceId, instanceId }) !== undefined)
    return !isListed && hosts.some(({ hasListed }) => !hasListed)
  }
}

function recordOf(serviceId: ServiceId, instance: ServiceInUse['instances'][number]): InstanceRecord {
  const { instanceId, host, port, extraPorts, startedAtMs, logDirectory } = instance
  const facts = { serviceId, instanceId, host, port, extraPorts, startedAtMs, logDirectory }
  const record = createRecord({ ...facts, healthyAtMs: startedAtMs, extra: {} })
  return { ...record, flags: ['has-connected', 'has-responded'], hostContact: 'given-up', isHearsay: true }
}
