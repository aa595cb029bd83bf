/** What fair sharing needs to know about a service, whether the limit is configured or comes from a platform. */
import type { Millis } from '@waiter/base'
import type { NoRoom } from '@waiter/schedulers'
import type { ManagedService } from '../services/managed-service.ts'
import { isEnded } from '../services/tracked-instance.ts'

/** During a shortage, shares are computed this often. With many services the pause grows, to limit the CPU time. */
const REBALANCE_MS = 250
const REBALANCE_MS_PER_SERVICE = 0.2
/** A service without a request for this long gives way to all others. */
const IDLE_AFTER_MS = 10_000

/** How many instances a service may have now. */
export interface Grant {
  readonly count: number
  /** The reason why the service gets fewer instances than it wants, or null. */
  readonly shortage: string | null
}

export function rebalanceMsFor(services: number): number {
  return REBALANCE_MS + REBALANCE_MS_PER_SERVICE * services
}

export function priorityOf({ definition }: ManagedService): number {
  return definition.effective['scaling-priority'] ?? 1
}

export function isIdle(service: ManagedService, nowMs: Millis): boolean {
  if (service.scaler.isTakingOver || nowMs < service.scaler.expectsRequestUntilMs) return false
  return service.usage().outstanding === 0 && service.lastModifiedMs < nowMs - IDLE_AFTER_MS
}

/** An instance takes room until it has ended. */
export function countRunning({ instances }: ManagedService): number {
  let count = 0
  for (const record of instances.values()) if (!isEnded(record) && record.hostContact !== 'given-up') count += 1
  return count
}

/** A pod takes room while its image is pulled, before it is an instance. */
export function countPlaced(service: ManagedService): number {
  return Math.max(countRunning(service), service.placed)
}

/** A scheduler may go on reporting its last refusal when no instance is missing any more. */
export function noRoomOf(service: ManagedService): NoRoom | undefined {
  return service.noRoom !== undefined && countPlaced(service) < service.requested ? service.noRoom : undefined
}
