import { nearestWord } from '@waiter/base'
import { type JsonObject, ownValue } from '../values/json.ts'
import { findParameter } from '../description/parameters.ts'
import { SYSTEM_METADATA, USER_METADATA } from './token-metadata.ts'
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
    if (SYSTEM_METADATA.some(name => name === key)) problems.push({ kind: 'system', key })
    else if (!editableKeys().includes(key))
      problems.push({ kind: 'unknown', key, nearest: nearestWord(key, editableKeys()) })
    else {
      const message = findValueProblem(key, ownValue(body, key))
      if (message !== undefined) problems.push({ kind: 'invalid', key, message })
    }
  }
  return problems
}

function findValueProblem(key: string, value: unknown): string | undefined {
  const check = findParameter(key)?.check ?? USER_METADATA[key as keyof typeof USER_METADATA]
  return check(value, key)
}
