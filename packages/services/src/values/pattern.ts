import { ok, type Result } from '@waiter/base'
import { RE2JS } from 're2js'
import { PATTERN_CHARS_MAX, translatePattern, translateText } from './pattern-parser.ts'

/** A compiled pattern. */
export interface Pattern {
  /** Returns true if the pattern matches the whole text. It takes linear time in the text's length for any pattern. */
  matches(text: string): boolean
}

/** Longest text that a pattern looks at; a longer one does not match. */
export const PATTERN_TEXT_CHARS_MAX = 2048
const COMPILED_MAX = 1000
const compiled = new Map<string, Result<Pattern, string>>()

/**
 * Compiles a regular expression that a *user* wrote (CORS rules, token filters). Backtracking engines can be made to
 * run for years by such a pattern; RE2 cannot. A pattern may have literals, `.`, classes, groups,
 * `|`, `* + ? {n,m}`, `\d \w \s` and their opposites, `^ $`; no look-around and no back-references.
 *
 * Recently compiled patterns are cached.
 *
 * @returns the pattern, or what is wrong with it as the end of a sentence
 */
export function compilePattern(source: string): Result<Pattern, string> {
  const known = compiled.get(source)
  if (known !== undefined) return known
  const translated = translatePattern(source)
  const result = translated.ok ? ok(createPattern(translated.value)) : translated
  if (source.length > PATTERN_CHARS_MAX) return result
  if (compiled.size >= COMPILED_MAX) compiled.clear()
  compiled.set(source, result)
  return result
}

function createPattern(re2: string): Pattern {
  const expression = RE2JS.compile(re2)
  return {
    // Use a matcher, which caches nothing, instead of the faster `testExact`, which caches up to 8 MiB of automaton
    // states for each pattern.
    matches: text => text.length <= PATTERN_TEXT_CHARS_MAX && expression.matcher(translateText(text)).matches(),
  }
}
