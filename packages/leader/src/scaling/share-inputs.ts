/** The per-service inputs for fair sharing, both of configured capacity and of full platforms. */

import type { Millis } from '@waiter/base'
import type { NoRoom } from '@waiter/schedulers'
import type { ManagedService } from '../services/managed-service.ts'
import type { Shortage } from '../services/service-obstacles.ts'
import { isEnded } from '../services/tracked-instance.ts'

/** The interval for recomputing shares during a shortage. It grows with the number of services to limit CPU use. */
const REBALANCE_MS = 250
const URGENT_REBALANCE_MS = 20
const REBALANCE_MS_PER_SERVICE = 0.2
/** On a full platform, a service that has had no request for this long yields its room to all other services. */
const IDLE_AFTER_MS = 10_000

/** How many instances a service may have now. */
export interface Grant {
  readonly count: number
  /** The reason why the service gets fewer instances than it wants, or null. */
  readonly shortage: Shortage | null
}

export function rebalanceMsFor(services: number): number {
  return REBALANCE_MS + REBALANCE_MS_PER_SERVICE * services
}

/** The shortest interval between two computations of shares, which applies while a request waits for the result. */
export function urgentRebalanceMsFor(services: number): number {
  return URGENT_REBALANCE_MS + REBALANCE_MS_PER_SERVICE * services
}

export function priorityOf({ definition }: ManagedService): number {
  return definition.effective['scaling-priority'] ?? 1
}

export function isIdle(service: ManagedService, nowMs: Millis): boolean {
  const { needs, isInUse, lastModifiedMs } = service
  const isUnused = lastModifiedMs < nowMs - IDLE_AFTER_MS || (needs.heldBy !== undefined && !isInUse)
  return !needs.isTakingOver && !service.isAskedFor(nowMs) && isUnused
}

/** Counts the instances that use capacity: those that have not ended and whose host has not been declared dead. */
export function countRunning({ instances }: ManagedService): number {
  let count = 0
  for (const record of instances.values())
    if (!isEnded(record) && record.reported.hostContact !== 'given-up') count += 1
  return count
}

/** Counts the instances that no longer count as requested, but whose processes still use capacity. */
export function countStopping({ removals, instances, stopping }: ManagedService): number {
  let ordered = 0
  for (const [instanceId, { isStopping }] of removals)
    if (isStopping && instances.get(instanceId)?.reported.hostContact !== 'given-up') ordered += 1
  // The scheduler also knows of the stops that an earlier leader has ordered.
  return Math.max(ordered, stopping)
}

/** Counts the instances that are sure to stop once their requests have ended. A rise of the load starts others beside them. */
export function countDraining({ removals, instances, lingering }: ManagedService): number {
  let count = 0
  for (const [instanceId, removal] of removals) {
    if (!removal.isFinal || removal.isStopping || instances.get(instanceId)?.reported.hostContact === 'given-up')
      continue
    if (!lingering.some(one => one.removal === removal)) count += 1
  }
  return count
}

/** Counts the instances that use capacity, or will do so without another order. A failed one is replaced, for example. */
export function countClaimed(service: ManagedService): number {
  return Math.max(service.requested + countStopping(service), countRunning(service))
}

/** Counts the instances that use platform capacity, including pods that are still pulling their image. */
export function countPlaced(service: ManagedService): number {
  return Math.max(countRunning(service), service.placed)
}

/**
 * Returns the scheduler's report of which resources the platform lacks for this service. Returns undefined once all
 * requested instances are placed, because the report is then out of date.
 */
export function noRoomOf(service: ManagedService): NoRoom | undefined {
  const { noRoom } = service.obstacles
  return noRoom !== undefined && countPlaced(service) < service.requested ? noRoom : undefined
}
