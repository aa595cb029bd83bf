import { md5 } from '@waiter/base'
import type { PreviousToken, TokenRecord } from '../model/token.ts'
import { isJsonObject } from '../values/json.ts'
import { oncePerObject } from '../values/once-per-object.ts'

/**
 * Computes a token's etag: `E-` plus the MD5 of all keys except `previous` and `version-tags` in sorted order, each followed by its value.
 * Strings are written unchanged, numbers and booleans as in JSON, and nested values as `{"a" "b", "c" 1}` and `["a"
 * "b"]`.
 */
export const tokenEtag: (record: TokenRecord | PreviousToken) => string = oncePerObject(record => {
  let text = ''
  for (const key of Object.keys(record).sort()) {
    const value: unknown = record[key as keyof typeof record]
    if (key !== 'previous' && key !== 'version-tags' && value !== undefined) text += key + topLevelText(value)
  }
  return `E-${md5(text)}`
})

/** Returns the token's etag, or undefined if the token is deleted or absent. */
export function tokenVersion(record: TokenRecord | undefined): string | undefined {
  return record === undefined || record.deleted === true ? undefined : tokenEtag(record)
}

function topLevelText(value: unknown): string {
  if (typeof value === 'string') return value
  return value === null ? '' : nestedText(value)
}

function nestedText(value: unknown): string {
  if (value === null) return 'nil'
  if (Array.isArray(value)) return `[${value.map(nestedText).join(' ')}]`
  if (!isJsonObject(value)) return JSON.stringify(value)
  const entries = Object.entries(value).map(([key, item]) => `${JSON.stringify(key)} ${nestedText(item)}`)
  return `{${entries.join(', ')}}`
}
