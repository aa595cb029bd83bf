import { type JsonValue, parseMemory } from '@waiter/documents'
import { findTokenKeyProblems } from '@waiter/services'
import { cliError } from '../errors.ts'
import { isNo, isYes } from '../yes-or-no.ts'

/** Keys whose values are always strings, even if they look like numbers or booleans. */
const TEXT_KEYS: ReadonlySet<string> = new Set([
  'cmd',
  'cmd-type',
  'env',
  'metadata',
  'name',
  'owner',
  'token',
  'version',
])
const DECIMAL = /^[+-]?(?:\d+(?:\.\d*)?|\.\d+)(?:e[+-]?\d+)?$/i

/** Turns the text of a flag or a variable into a value. */
export type ReadScalar = (text: string) => JsonValue

/**
 * Builds the value of a token key from strings. They stay strings if the key accepts that (`--image 7`). Otherwise they
 * are converted to numbers and booleans where possible (`--cpus .5`). `mem` may have a unit, and commas
 * separate the entries of `hosts`, `wakes` and other lists of names.
 */
export function typeParameter(key: string, build: (read: ReadScalar) => JsonValue): JsonValue {
  if (key === 'mem') return build(text => parseMemory(text) ?? guessType(text))
  const asText = build(text => text)
  if (['hosts', 'wakes', 'migrate-under-tags', 'end-old-assets'].includes(key))
    return typeof asText === 'string' ? asText.split(/[\s,]+/).filter(name => name !== '') : asText
  return TEXT_KEYS.has(key) || findTokenKeyProblems({ [key]: asText }).length === 0 ? asText : build(guessType)
}

/**
 * Parses the text of a flag as a JSON list or map, as in `--no-wake '[{"path": "/robots.txt"}]'`. Returns undefined if
 * the text does not begin like one, or if the key accepts it as text.
 */
export function parseStructure(key: string, text: string): JsonValue | undefined {
  if (!/^\s*[[{]/.test(text) || TEXT_KEYS.has(key) || findTokenKeyProblems({ [key]: text }).length === 0)
    return undefined
  try {
    return JSON.parse(text) as JsonValue
  } catch {
    throw cliError(
      'usage',
      `--${key} is not valid JSON. Use double quotes inside the value, and single ones around it.`,
    )
  }
}

function guessType(text: string): JsonValue {
  if (DECIMAL.test(text) && Number.isFinite(Number(text))) return Number(text)
  if (isYes(text) || /^on$/i.test(text)) return true
  return isNo(text) || /^off$/i.test(text) ? false : text
}
