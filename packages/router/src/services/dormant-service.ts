import type { ServiceLeases } from '@waiter/protocol'
import type { ServiceRuntime } from './service-runtime.ts'

/**
 * All that a router keeps of a service that has no instance and has had no request here. Its counters would all be
 * zero, so an equal runtime can be made from this record at any time.
 */
export interface DormantService extends Pick<ServiceLeases, 'definition' | 'summary'> {
  readonly routeOrders: ServiceLeases['routeOrders']
}

/** Checks whether a service has no instance and has had no request here, so that a new leader need not hear of it. */
export function isUnused({ summary, leases, isInUse, counts }: ServiceRuntime): boolean {
  return summary?.requested === 0 && summary.healthy === 0 && leases.size === 0 && counts.total === 0 && !isInUse
}

/** Returns the record that can replace a runtime after this assignment, or undefined if something would be lost. */
export function toDormant(runtime: ServiceRuntime, assigned: ServiceLeases): DormantService | undefined {
  const { definition, summary, routeOrders, waitingElsewhere } = assigned
  if (runtime.isOpenedHere || runtime.sessions !== undefined || !isUnused(runtime)) return undefined
  if (runtime.fallbacks.source > 0 || runtime.machine.waitingForeign > 0 || waitingElsewhere) return undefined
  if (summary.problem || summary.startTrouble || summary.successions.length > 0) return undefined
  return { definition, summary, routeOrders }
}
