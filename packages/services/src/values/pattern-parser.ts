import { err, ok, type Result } from '@waiter/base'

/** The limit on the length of a pattern. */
export const PATTERN_CHARS_MAX = 256
const GROUP_DEPTH_MAX = 16
const REPEAT_MAX = 100
const STATES_MAX = 250

/** A translated part of a pattern. */
interface Part {
  /** The part in RE2's syntax. */
  readonly re2: string
  /** The size of the part as an automaton, with repetitions expanded. */
  readonly states: number
  /**
   * The number of automaton states at the part's end. They do not count towards the size limit if the pattern ends
   * there.
   */
  readonly closingStates: number
}

const EMPTY: Part = { re2: '', states: 0, closingStates: 0 }

class PatternProblem extends Error {}

/**
 * Checks a pattern and translates it to RE2's syntax. Stored patterns follow JavaScript's rules, which differ from
 * RE2's in `.`, `\s`, classes and escapes. Syntax that only RE2 knows is refused, because nodes of released versions
 * could not match it.
 *
 * @returns the translation, or the problem as the end of a sentence
 */
export function translatePattern(source: string): Result<string, string> {
  if (source.length > PATTERN_CHARS_MAX) return err(`must be at most ${PATTERN_CHARS_MAX} characters.`)
  const reader = { source, index: 0 }
  try {
    const { re2, states, closingStates } = readChoice(reader, 0)
    if (reader.index < source.length) return err('has a ) without (.')
    if (states - closingStates > STATES_MAX) return err(`is too large: it needs more than ${STATES_MAX} states.`)
    return ok(re2)
  } catch (problem) {
    if (problem instanceof PatternProblem) return err(problem.message)
    throw problem
  }
}

/**
 * Prepares a text for matching against a translated pattern. JavaScript patterns match UTF-16 code units, but RE2 would
 * read a surrogate pair as one character. So all code units from U+D800 upwards are shifted into the next Unicode
 * plane, here and in the pattern. The shift keeps their order.
 */
export function translateText(text: string): string {
  return text.replace(/[\ud800-\uffff]/g, unit => String.fromCodePoint(codePointOf(unit)))
}

function codePointOf(unit: string): number {
  const code = unit.charCodeAt(0)
  return code < 0xd800 ? code : code + 0x10000
}

function literal(unit: string): string {
  return `\\x{${codePointOf(unit).toString(16)}}`
}

function single(re2: string): Part {
  return { re2, states: 1, closingStates: 1 }
}

function join(items: readonly Part[], separator: string): Part {
  return {
    re2: items.map(item => item.re2).join(separator),
    states: items.reduce((sum, item) => sum + item.states, 0),
    closingStates: items.at(-1)?.closingStates ?? 0,
  }
}

interface Reader {
  readonly source: string
  index: number
}

function readChoice(reader: Reader, depth: number): Part {
  if (depth > GROUP_DEPTH_MAX) throw new PatternProblem(`has groups nested deeper than ${GROUP_DEPTH_MAX}.`)
  const items = [readSequence(reader, depth)]
  while (reader.source[reader.index] === '|') {
    reader.index++
    items.push(readSequence(reader, depth))
  }
  if (items.length === 1) return items[0]!
  const { re2, states, closingStates } = join(items, '|')
  return { re2: `(?:${re2})`, states: states + items.length + 1, closingStates: closingStates + 1 }
}

function readSequence(reader: Reader, depth: number): Part {
  const items: Part[] = []
  while (reader.index < reader.source.length) {
    const char = reader.source[reader.index]!
    if (char === '|' || char === ')') break
    items.push(readRepeat(reader, readAtom(reader, depth)))
  }
  return join(items, '')
}

function readAtom(reader: Reader, depth: number): Part {
  const char = reader.source[reader.index++]!
  switch (char) {
    case '(':
      return readGroup(reader, depth)
    case '[':
      return single(readClass(reader))
    case '.':
      return single('[^\\n\\r\\x{2028}\\x{2029}]')
    case '^':
      return single('^')
    case '$':
      return single('$')
    case '\\':
      return single(`[${toMember(readEscape(reader))}]`)
    case '*':
    case '+':
    case '?':
    case '{':
      throw new PatternProblem(`has a ${char} with nothing to repeat before it.`)
    default:
      return single(literal(char))
  }
}

function readGroup(reader: Reader, depth: number): Part {
  if (reader.source.startsWith('?:', reader.index)) reader.index += 2
  else if (reader.source[reader.index] === '?') {
    throw new PatternProblem('uses a (?…) group other than (?:…), which is not supported.')
  }
  const part = readChoice(reader, depth + 1)
  if (reader.source[reader.index] !== ')') throw new PatternProblem('has a ( without ).')
  reader.index++
  return part
}

function readRepeat(reader: Reader, item: Part): Part {
  const char = reader.source[reader.index]
  let range: readonly [number, number]
  if (char === '*') range = [0, Number.POSITIVE_INFINITY]
  else if (char === '+') range = [1, Number.POSITIVE_INFINITY]
  else if (char === '?') range = [0, 1]
  else if (char === '{') range = readBraces(reader)
  else return item
  reader.index++
  // Skip the `?` of a lazy repetition, because it matches the same whole texts as a greedy one.
  if (reader.source[reader.index] === '?') reader.index++
  if ('*+?{'.includes(reader.source[reader.index] ?? ' ')) throw new PatternProblem('repeats a repetition.')
  return repeat(item, ...range)
}

function repeat(item: Part, min: number, max: number): Part {
  const isOpen = max === Number.POSITIVE_INFINITY
  const states = min * item.states + (isOpen ? item.states + 2 : (max - min) * (item.states + 1))
  // Return the empty pattern for a repetition that can match only the empty string. If it were kept, RE2 would count it
  // towards its limit on nested repetitions.
  if (states === 0) return EMPTY
  return {
    re2: `(?:${item.re2}){${min},${isOpen ? '' : max}}`,
    states,
    closingStates: item.closingStates + (isOpen ? 1 : 0),
  }
}

function readBraces(reader: Reader): readonly [number, number] {
  const match = /^\{(\d{1,4})(,(\d{0,4}))?\}/.exec(reader.source.slice(reader.index))
  if (match === null) throw new PatternProblem('has a { that does not begin a repetition such as {2,5}.')
  reader.index += match[0].length - 1
  const min = Number(match[1])
  const isOpen = match[2] !== undefined && match[3] === ''
  const max = match[2] === undefined ? min : isOpen ? Number.POSITIVE_INFINITY : Number(match[3])
  if (min > REPEAT_MAX || (!isOpen && max > REPEAT_MAX) || min > max) {
    throw new PatternProblem(`has a repetition whose bounds are not ordered or exceed ${REPEAT_MAX}.`)
  }
  return [min, max]
}

/** A class such as `\d`, as the text between brackets in RE2's syntax. */
interface NamedClass {
  readonly members: string
}

/** JavaScript's white space and its complement. RE2's `\s` has only five ASCII characters. */
const SPACES = '\t-\r \xa0\u1680\u2000-\u200a\u2028\u2029\u202f\u205f\u3000\ufeff'
const NON_SPACES =
  '\0-\b\x0e-\x1f!-\x9f\xa1-\u167f\u1681-\u1fff\u200b-\u2027\u202a-\u202e\u2030-\u205e\u2060-\u2fff\u3001-\ufefe\uff00-\uffff'
const CLASS_BY_LETTER: Readonly<Record<string, string>> = {
  d: '\\d',
  D: '\\D',
  w: '\\w',
  W: '\\W',
  s: SPACES,
  S: NON_SPACES,
}
const CONTROL_BY_LETTER: Readonly<Record<string, string>> = { n: '\n', r: '\r', t: '\t' }

function readEscape(reader: Reader): string | NamedClass {
  const char = reader.source[reader.index++]
  if (char === undefined) throw new PatternProblem('ends with a single backslash.')
  if (Object.hasOwn(CLASS_BY_LETTER, char)) return { members: translateText(CLASS_BY_LETTER[char]!) }
  if (Object.hasOwn(CONTROL_BY_LETTER, char)) return CONTROL_BY_LETTER[char]!
  if (/[A-Za-z0-9]/.test(char)) throw new PatternProblem(`uses \\${char}, which is not supported.`)
  return char
}

function readClass(reader: Reader): string {
  const isNegated = reader.source[reader.index] === '^'
  if (isNegated) reader.index++
  const members: string[] = []
  while (reader.source[reader.index] !== ']') {
    if (reader.index >= reader.source.length) throw new PatternProblem('has a [ without ].')
    members.push(readMember(reader))
  }
  reader.index++
  if (members.length === 0) throw new PatternProblem('has an empty class [].')
  return `[${isNegated ? '^' : ''}${members.join('')}]`
}

function readMember(reader: Reader): string {
  const from = readMemberChar(reader)
  const isRange = reader.source[reader.index] === '-' && (reader.source[reader.index + 1] ?? ']') !== ']'
  if (typeof from !== 'string' || !isRange) return toMember(from)
  reader.index++
  const to = readMemberChar(reader)
  if (typeof to !== 'string' || to < from) throw new PatternProblem('has a class range that is not ordered.')
  return `${literal(from)}-${literal(to)}`
}

function readMemberChar(reader: Reader): string | NamedClass {
  const char = reader.source[reader.index++]!
  return char === '\\' ? readEscape(reader) : char
}

function toMember(member: string | NamedClass): string {
  return typeof member === 'string' ? literal(member) : member.members
}
