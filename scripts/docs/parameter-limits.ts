import { TOKEN_KEYS } from '@waiter/services'
import type { ValueCheck } from '../../packages/services/src/values/value-checks.ts'

/** Each is a valid value of some parameter that takes free text; one that takes only certain words has none of them. */
const SOME_TEXTS = ['abcdef', '/abcdef']
const LONG_TEXT = 'x'.repeat(1_000_000)

/** What values may be, as the checks themselves say it: keys with the same rule share a row. */
export function listParameterLimits(): (readonly [parameters: string, rule: string])[] {
  const namesOfRule = new Map<string, string[]>()
  for (const { name, check } of TOKEN_KEYS) {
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
