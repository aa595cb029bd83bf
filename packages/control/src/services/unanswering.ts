import { type InstanceId, NO_MEMBERS, withMember, withoutMember } from '@waiter/base'
import type { InstanceRecord } from '@waiter/schedulers'
import type { ServiceLoads } from './service-loads.ts'

/**
 * Instances that fail at routers while their host is unreachable. They get no requests until the host is back. Other
 * instances of that host stay in use.
 */
export class Unanswering {
  #ids: ReadonlySet<InstanceId> = NO_MEMBERS

  /** What the scheduler says of it. */
  observe({ instanceId, hostContact, endedAtMs }: InstanceRecord): void {
    if (hostContact === undefined || endedAtMs !== null) this.#ids = withoutMember(this.#ids, instanceId)
  }

  /** @param loads what routers reported last */
  has({ instanceId, hostContact }: InstanceRecord, loads: ServiceLoads): boolean {
    if (hostContact !== undefined && !this.#ids.has(instanceId) && isFailing(instanceId, loads))
      this.#ids = withMember(this.#ids, instanceId)
    return this.#ids.has(instanceId)
  }
}

function isFailing(instanceId: InstanceId, loads: ServiceLoads): boolean {
  for (const { instances } of loads.rows())
    for (const one of instances) if (one.instanceId === instanceId && one.consecutiveFailures > 0) return true
  return false
}
