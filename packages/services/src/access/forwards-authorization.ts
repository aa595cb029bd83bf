import type { EffectiveDescription } from '../description/description.ts'
import type { Discovery } from '../request/descriptor.ts'
import { isOfFirstRelease } from '../tokens/token.ts'

/**
 * Does a service get the client's own `authorization`? Its tokens may say so. When they do not, it does, unless it checks
 * Waiter's credentials there: its health checks carry them, or one of its tokens is from a release that sent nothing else.
 *
 * @param header `x-waiter-forward-authorization`, of a service that has no token
 */
export function forwardsAuthorization(
  { metadata, records }: Pick<Discovery, 'metadata' | 'records'>,
  effective: EffectiveDescription,
  header?: string,
): boolean {
  const said = metadata['forward-authorization'] ?? (records.length === 0 && header === 'false' ? false : undefined)
  if (said !== undefined) return said
  return effective['health-check-authentication'] !== 'standard' && !records.some(one => isOfFirstRelease(one.record))
}
