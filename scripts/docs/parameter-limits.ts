import { PARAMETERS } from '@waiter/services'
import { USER_METADATA } from '../../packages/services/src/tokens/token-metadata.ts'
import type { ValueCheck } from '../../packages/services/src/values/value-checks.ts'

/** Each is a valid value of some parameter that takes free text; one that takes only certain words has none of them. */
const SOME_TEXTS = ['abcdef', '/abcdef']
const LONG_TEXT = 'x'.repeat(1_000_000)

/** What values may be, as the checks themselves say it: parameters with the same rule share a row. */
export function listParameterLimits(): (readonly [parameters: string, rule: string])[] {
  const checks = [
    ...PARAMETERS.map(({ name, check }): [string, ValueCheck] => [name, check]),
    ...Object.entries(USER_METADATA),
  ]
  const namesOfRule = new Map<string, string[]>()
  for (const [name, check] of checks) {
    const rule = findRule(check)
    if (rule !== undefined) namesOfRule.set(rule, [...(namesOfRule.get(rule) ?? []), `\`${name}\``])
  }
  return [...namesOfRule].map(([rule, names]) => [names.join(', '), rule])
}

/** Undefined: the check knows no number. */
function findRule(check: ValueCheck): string | undefined {
  const isText = SOME_TEXTS.some(text => check(text, '') === undefined)
  const sentence = check(isText ? LONG_TEXT : -1, '')
  return sentence !== undefined && /\b\d/.test(sentence)
    ? sentence
        .trim()
        .replace(/^must be /, '')
        .replace(/\.$/, '')
    : undefined
}
