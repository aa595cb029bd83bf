import type { Clocks } from '@waiter/base'
import type { ManagedService } from './managed-service.ts'

/**
 * Returns true if a service has no instance and nobody waits for one. A leader may know thousands of these, so work on
 * them comes after the work on all others.
 */
export function isDormant(service: ManagedService, clocks: Clocks): boolean {
  if (service.requested + service.stopping > 0 || !service.isCreated || service.deletion !== undefined) return false
  return (
    service.successions.size + service.removals.size + service.staying().length === 0 &&
    !service.isAskedFor(clocks.nowMs())
  )
}
