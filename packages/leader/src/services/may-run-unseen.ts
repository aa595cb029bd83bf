import type { ServiceId } from '@waiter/base'
import type { Scheduler } from '@waiter/schedulers'

/** Returns true if an unreachable host may run the service. That includes any host that this leader has never reached. */
export function mayRunUnseen(scheduler: Scheduler, serviceId: ServiceId): boolean {
  const hosts = scheduler.findSilentHosts?.(({ id }) => id === serviceId) ?? []
  return hosts.some(({ instances }) => instances !== 'none')
}

/** Returns true if a host has never told this leader what it runs. */
export function isAnyHostUnheard(scheduler: Scheduler): boolean {
  return scheduler.findSilentHosts?.(() => false).some(({ instances }) => instances === 'unknown') === true
}
