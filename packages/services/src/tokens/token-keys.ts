import { nearestWord } from '@waiter/base'
import { findKey } from '../keys/key-table.ts'
import { type JsonObject, ownValue } from '../values/json.ts'
import { SYSTEM_METADATA } from './token-metadata.ts'
import { editableKeys } from './token-record.ts'

/** A problem with one key of a token body. */
export type TokenKeyProblem =
  | { readonly kind: 'unknown'; readonly key: string; readonly nearest: string | undefined }
  /** The key is system metadata, which only Waiter writes. */
  | { readonly kind: 'system'; readonly key: string }
  /** `message` is for the user. It has one sentence per line, each starting with the key. */
  | { readonly kind: 'invalid'; readonly key: string; readonly message: string }

/**
 * Validates each key of a token body separately. This needs no configuration, so a client can run it before it calls
 * Waiter. The server's `decideTokenPost` also checks cluster limits, profiles, combinations and permissions.
 */
export function findTokenKeyProblems(body: JsonObject): readonly TokenKeyProblem[] {
  const problems: TokenKeyProblem[] = []
  for (const key of Object.keys(body)) {
    const entry = findKey(key)
    if (SYSTEM_METADATA.includes(key)) problems.push({ kind: 'system', key })
    else if (entry === undefined) problems.push({ kind: 'unknown', key, nearest: nearestWord(key, editableKeys()) })
    else {
      const message = entry.check(ownValue(body, key), key)
      if (message !== undefined) problems.push({ kind: 'invalid', key, message })
    }
  }
  return problems
}
