import type { ServiceView } from '@waiter/protocol'
import { findVersion, mayInspect, mayOperate, pinnedVersionOf, type ServiceDefinition } from '@waiter/services'
import type { ApiParts } from '../api-context.ts'
import { tokenSetsOf } from './render-versions.ts'

/** Limits the work for a service that many tokens share. */
const TOKENS_MAX = 16

/** Keeps the services whose output the viewer may read, as their user or as the editor of one of the tokens. */
export async function keepReadable(
  parts: ApiParts,
  viewer: string,
  services: readonly ServiceDefinition[],
  tokens: readonly string[],
): Promise<readonly ServiceDefinition[]> {
  const isOwn = ({ effective }: ServiceDefinition): boolean => mayInspect(viewer, effective, parts.options.entitlements)
  if (services.every(isOwn)) return services
  const inspector = new (await import('../status/token-inspector.ts')).TokenInspector(parts)
  const findOperated = async (token: string): Promise<readonly string[]> => {
    const record = await parts.tokenService.readLive(token)
    if (record === undefined) return []
    const isOperated = ({ core }: ServiceDefinition): boolean => {
      const pinned = pinnedVersionOf(core)
      const isOfToken = pinned?.token === token && findVersion(record, pinned.id) !== undefined
      return (
        isOfToken &&
        core['run-as-user'] === record['run-as-user'] &&
        mayOperate(viewer, record, parts.options.entitlements)
      )
    }
    return [...inspector.operatedBy(viewer, { token, record }), ...services.filter(isOperated).map(({ id }) => id)]
  }
  const operated = (await Promise.all([...new Set(tokens)].slice(0, TOKENS_MAX).map(findOperated))).flat()
  return services.filter(service => isOwn(service) || operated.includes(service.id))
}

/** Lists the tokens that have led to a service by themselves, or the token of a pinned service. */
export function ownTokensOf(service: ServiceView): readonly string[] {
  const pinned = pinnedVersionOf(service.definition.core)
  if (pinned !== undefined) return [pinned.token]
  return tokenSetsOf(service).flatMap(set => (set.length === 1 ? set.map(({ token }) => token) : []))
}
