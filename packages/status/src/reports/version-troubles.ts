import type { TokenContext } from '../diagnosis/facts.ts'
import { findTroubles } from '../diagnosis/find-troubles.ts'
import type { Trouble } from '../diagnosis/trouble.ts'
import type { ServiceStatus } from './service-status.ts'
import type { TokenStanding, VersionStanding } from './token-standing.ts'

/** Finds the troubles of a service. */
export function troublesOf(service: ServiceStatus, context?: TokenContext): readonly Trouble[] {
  const { facts, needsAttention, reason, state } = service
  if (facts === undefined)
    return needsAttention ? [{ cause: 'unknown', reason, remedy: null, command: null, isUrgent: true, weight: 0 }] : []
  const troubles = findTroubles({ ...service, facts }, context)
  // The sentence of a stopped service also says that the trouble belongs to its last start.
  return state === 'idle' && facts.isHopeless ? troubles.slice(0, 1).map(one => ({ ...one, reason })) : troubles
}

/** Finds the troubles of one version of a token, with remedies that name the token. */
export function troublesOfVersion(
  { token, record, latest, timeouts, justRaised, showsRoutesOf }: TokenStanding,
  { service, serviceId }: VersionStanding,
): readonly Trouble[] {
  const isObject = record['kubernetes-object'] !== undefined
  const isUpdatable = serviceId === latest.serviceId && !isObject
  if (service === undefined) return []
  return troublesOf(
    { ...service, showsRoutes: showsRoutesOf?.includes(service.id) },
    { token, isUpdatable, isObject, timeouts, justRaised },
  )
}
