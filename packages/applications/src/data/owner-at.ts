import type { Millis } from '@waiter/base'
import type { PreviousToken } from '@waiter/services'

/** Returns who owned a token at some time. Undefined if its history does not reach back so far. */
export function findOwnerAt(record: PreviousToken | undefined, atMs: Millis): string | undefined {
  for (let version = record; version !== undefined; version = version.previous)
    if ((version['last-update-time'] ?? Number.POSITIVE_INFINITY) <= atMs) return version.owner
  return undefined
}
