import { findFormerDefaults } from '../migrations/first-release.ts'
import type { EffectiveDescription } from '../model/description.ts'
import type { Discovery } from '../tokens/discovery.ts'

/**
 * Whose credentials a service receives in `authorization`: Waiter's, the client's, or the client's with Waiter's as the
 * fallback.
 */
export type AuthorizationMode = 'waiter' | 'client' | 'client-or-waiter'

/**
 * Chooses which credentials a service receives in `authorization` (rule V1).
 *
 * @param header `x-waiter-forward-authorization`, which applies only to a service without tokens
 */
export function chooseAuthorizationMode(
  { metadata, records }: Pick<Discovery, 'metadata' | 'records'>,
  effective: EffectiveDescription,
  header?: string,
): AuthorizationMode {
  const hasTokens = records.length > 0
  const isSetByHeader = !hasTokens && (header === 'true' || header === 'false')
  const isForwarded = isSetByHeader ? header === 'true' : metadata['forward-authorization']
  if (isForwarded !== undefined) return isForwarded ? 'client' : 'waiter'
  if (effective['health-check-authentication'] === 'standard') return 'waiter'
  if (!hasTokens) return 'client-or-waiter'
  return findFormerDefaults(records.map(({ record }) => record)).authorizationMode ?? 'client'
}
