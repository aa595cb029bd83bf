import type { Descriptor } from '@waiter/services'
import type { ServiceTable } from '../services/service-table.ts'

/**
 * Decides whether a request that names a version goes to that version's other service, which still runs. A deployment
 * gives a version another service, and its callers must not wait for that start.
 *
 * @param mayStart true if the request is a reason to start the version's own service meanwhile
 */
export function usesStandIn(
  { serviceId, definition, reference, standIn, discovery, effective }: Descriptor,
  table: Pick<ServiceTable, 'get' | 'announce'>,
  mayStart: boolean,
): boolean {
  const other = standIn && table.get(standIn.serviceId)
  if (!other?.summary?.healthy || other.suspension !== undefined) return false
  const own = table.get(serviceId)
  if (!own?.summary?.healthy) {
    if (mayStart) table.announce(definition, reference)
    return true
  }
  // A pinned service begins with one instance. Those who wait there make it grow, and the others need not join them.
  // A session that began on the former service would keep that running.
  return own.machine.waiting > 0 && discovery.version?.found?.isLatest === false && effective.affinity === undefined
}
