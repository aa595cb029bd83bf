import type { ServicesConfig } from '../config.ts'
import type { TokenError } from '../model/token.ts'
import { isOwnHostName } from '../tokens/host-token.ts'
import { tokenError } from '../tokens/token-name.ts'
import { foldHost, hostKey } from '../values/host-names.ts'

/** A live token's name and owner. */
export interface OwnedName {
  readonly token: string
  readonly owner: string
}

/**
 * Returns why a new token cannot have its name: its host would collide with Waiter's own, or with another user's token.
 * Returns undefined if there is no conflict.
 *
 * @param sameHost the live tokens with the same `hostKey`, and the objects that have it as their short DNS name
 */
export function findNameConflict(
  { token, owner }: OwnedName,
  sameHost: readonly OwnedName[],
  config: ServicesConfig,
): TokenError | undefined {
  if (isOwnHostName(token, config)) return tokenError(403, 'Token name is reserved', { token })
  const other = sameHost.find(one => one.owner !== owner)?.token
  if (other === undefined) return undefined
  return tokenError(
    403,
    `The name ${token} is taken: ${ruleOf(token, other)}, so it is the same as ${other}, which belongs to somebody else. ` +
      'Choose another name.',
    { token, 'taken-by': other },
  )
}

function ruleOf(token: string, other: string): string {
  if (token.toLowerCase() === other.toLowerCase()) return 'host names ignore capitals'
  if (foldHost(token) === foldHost(other)) return 'host names ignore a dot at their end'
  if (hostKey(token) === hostKey(other)) return 'NAME.localhost also reaches the token NAME'
  return 'pods may leave out their own namespace'
}
