import type { EffectiveDescription } from '../model/description.ts'
import { datesFromFirstRelease, isOfFirstRelease } from '../model/token.ts'
import type { Discovery } from '../tokens/discovery.ts'

/**
 * Whose credentials a service receives in `authorization`: Waiter's, the client's, or the client's with Waiter's as the
 * fallback.
 */
export type AuthorizationMode = 'waiter' | 'client' | 'client-or-waiter'

/**
 * Chooses which credentials a service receives in `authorization` (rule V1). Release 0.1.0 always sent Waiter's
 * credentials there, so a service that may have been written for it still gets them in place of a missing header.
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
  if (records.some(({ record }) => isOfFirstRelease(record))) return 'waiter'
  return !hasTokens || records.some(({ record }) => datesFromFirstRelease(record)) ? 'client-or-waiter' : 'client'
}
