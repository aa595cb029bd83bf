import type { Millis } from '@waiter/base'
import type { PreviousToken } from '@waiter/services'

/**
 * Returns who owned a token when one of its processes ran. Undefined if its history does not reach back so far.
 *
 * @param user the user of the process. Any service can name a token in its `env`, so the token must have run as this user.
 */
export function findOwnerAt(record: PreviousToken | undefined, atMs: Millis, user?: string): string | undefined {
  const versions: PreviousToken[] = []
  for (let version = record; version?.owner !== undefined; version = version.previous) versions.push(version)
  if (user !== undefined && !versions.some(one => ['*', user].includes(one['run-as-user'] ?? '*'))) return undefined
  return versions.find(one => (one['last-update-time'] ?? Number.POSITIVE_INFINITY) <= atMs)?.owner
}
