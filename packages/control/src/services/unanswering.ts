import type { InstanceId } from '@waiter/base'
import type { InstanceRecord } from '@waiter/schedulers'
import type { ServiceLoadRow } from '../agent/leader-link.ts'

/**
 * Instances that fail at routers while their host is unreachable. They get no requests until the host is back. Other
 * instances of that host stay in use.
 */
export class Unanswering {
  readonly #ids = new Set<InstanceId>()

  /** What the scheduler says of it. */
  observe({ instanceId, hostContact, endedAtMs }: InstanceRecord): void {
    if (hostContact === undefined || endedAtMs !== null) this.#ids.delete(instanceId)
  }

  /** @param loads what routers reported last */
  has({ instanceId, hostContact }: InstanceRecord, loads: Iterable<ServiceLoadRow>): boolean {
    if (hostContact !== undefined && !this.#ids.has(instanceId) && isFailing(instanceId, loads))
      this.#ids.add(instanceId)
    return this.#ids.has(instanceId)
  }
}

function isFailing(instanceId: InstanceId, loads: Iterable<ServiceLoadRow>): boolean {
  for (const { instances } of loads)
    for (const one of instances) if (one.instanceId === instanceId && one.consecutiveFailures > 0) return true
  return false
}
