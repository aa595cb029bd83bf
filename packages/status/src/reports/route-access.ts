// The names of routes are users' data. Only those who may read a service's logs see them.
import { ENV_OWNER_VARIABLE, type Entitlements, mayInspect } from '@waiter/services'
import type { ServiceStatus } from './service-status.ts'

export function hasRouteNames({ facts }: ServiceStatus): boolean {
  return Boolean(facts?.capacity?.hold?.routes.length)
}

/** Returns true if a service has route names, and the requester may inspect it. Editors of its token are not covered. */
export function mayInspectRoutes(requester: string, service: ServiceStatus, entitlements: Entitlements): boolean {
  const { user, envOwners } = service
  if (envOwners === undefined) return false
  const env = envOwners.length === 0 ? {} : { [ENV_OWNER_VARIABLE]: envOwners.join() }
  return mayInspect(requester, { 'run-as-user': user, env }, entitlements)
}
