import { nearestWord } from '@waiter/base'
import { type JsonObject, ownValue } from '../values/json.ts'
import { findParameter } from '../description/parameters.ts'
import { SYSTEM_METADATA, USER_METADATA } from './token-metadata.ts'
import { editableKeys } from './token-record.ts'

/** What is wrong with one key of a token body. */
export type TokenKeyProblem =
  | { readonly kind: 'unknown'; readonly key: string; readonly nearest: string | undefined }
  /** Waiter writes it itself. */
  | { readonly kind: 'system'; readonly key: string }
  /** `message`: whole sentences for the user, one a line, which begin with the key. */
  | { readonly kind: 'invalid'; readonly key: string; readonly message: string }

/**
 * Judges each key of a token body by itself. Needs no configuration, so a client can tell before it asks a Waiter, whose
 * `decideTokenPost` knows more: limits of the deployment, profiles, combinations, and who may.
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
