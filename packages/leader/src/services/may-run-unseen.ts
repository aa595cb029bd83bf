import type { ServiceId } from '@waiter/base'
import type { Scheduler } from '@waiter/schedulers'

/** Returns true if an unreachable host may run the service. That includes any host that this leader has never reached. */
export function mayRunUnseen(scheduler: Scheduler, serviceId: ServiceId): boolean {
  const hosts = scheduler.findSilentHosts?.(({ id }) => id === serviceId) ?? []
  return hosts.some(({ instances }) => instances !== 'none')
}
