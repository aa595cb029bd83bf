import { BoundedMap, type InstanceId, type ServiceId } from '@waiter/base'
import type { LeaderApi } from '@waiter/protocol'
import type { ServiceDefinition } from '@waiter/services'
import type { ServiceTable } from '../services/service-table.ts'

/**
 * How long an instance's address, fetched from the leader, is cached. The time is short because another instance may
 * reuse the port later.
 */
const REMEMBERED_MS = 5_000
const REMEMBERED_MAX = 10_000

/** An instance's address, with data about its service. */
export interface InstancePlace {
  readonly host: string
  readonly port: number
  readonly definition: ServiceDefinition
}

export interface InstanceAddressesOptions {
  readonly table: ServiceTable
  readonly leader: () => Pick<LeaderApi, 'viewServices'>
  readonly nowMs: () => number
}

/** Looks up the addresses of instances, including those on which this router has no slots. */
export class InstanceAddresses {
  readonly #options: InstanceAddressesOptions
  readonly #seen = new BoundedMap<InstanceId, { readonly place: InstancePlace; readonly untilMs: number }>(
    REMEMBERED_MAX,
  )

  constructor(options: InstanceAddressesOptions) {
    this.#options = options
  }

  /**
   * Returns the instance's address, or undefined if it has ended.
   *
   * @throws if the address must be fetched from the leader, and the leader is unreachable
   */
  async find(serviceId: ServiceId, instanceId: InstanceId): Promise<InstancePlace | undefined> {
    const { table, leader, nowMs } = this.#options
    const runtime = table.get(serviceId)
    const lease = runtime?.leases.get(instanceId)
    if (runtime !== undefined && lease !== undefined)
      return { host: lease.host, port: lease.port, definition: runtime.definition }
    const seen = this.#seen.get(instanceId)
    if (seen !== undefined && nowMs() < seen.untilMs) return seen.place
    const [service] = (await leader().viewServices(serviceId)).services
    const record = service?.instances.find(candidate => candidate.instanceId === instanceId)
    if (service === undefined || record === undefined || record.endedAtMs !== null) return undefined
    const place = { host: record.host, port: record.port, definition: service.definition }
    this.#seen.set(instanceId, { place, untilMs: nowMs() + REMEMBERED_MS })
    return place
  }
}
