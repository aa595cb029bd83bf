import { attempt } from '@waiter/base'
import { applyPattern } from './patterns.ts'

/** Thrown for an instruction that Waiter does not build. `atLine` turns it into a `DockerfileProblem`. */
export class Refusal extends Error {
  line: number | undefined
  /** Whether a value for an `ARG` could remove the problem. */
  needsValue = false
}

export interface Variables {
  get(name: string): string | undefined
}

export const ELSEWHERE = 'or build the image yourself and use waiter deploy --image'
export const TOO_LONG = 'With its values and here-documents, the Dockerfile is too long. Move text into files.'
const VALUE_CHARS_MAX = 1024 * 1024
const NESTING_MAX = 16
const SHOWN_CHARS_MAX = 60
const VARIABLE = /\$(?:(\w+)|\{(\w+)(\}|:?[-+?]|##?|%%?|\/\/?))/y

/**
 * Counts the characters that variables add to one Dockerfile. A short word can stand for a long value, and a router
 * checks a Dockerfile between its requests, so they are counted before any line is made of them.
 */
export class Budget {
  #chars = 0

  readonly spend = (chars: number): void => {
    this.#chars += chars
    if (this.#chars > VALUE_CHARS_MAX) throw new Refusal(TOO_LONG)
  }
}

/** Gives the refusals of `work` a line, unless they have one. */
export function atLine<T>(line: number, work: () => T): T {
  try {
    return work()
  } catch (error) {
    if (error instanceof Refusal) error.line ??= line
    throw error
  }
}

/** Splits at the spaces that are neither quoted nor escaped. The words keep their quotes. */
export function splitWords(text: string, escapeChar: string): string[] {
  const words = ['']
  let quote = ''
  for (let at = 0; at < text.length; at++) {
    let piece = text[at]!
    if (piece === escapeChar && quote !== "'") piece += text[++at] ?? ''
    else if (piece === quote) quote = ''
    else if (quote === '' && (piece === '"' || piece === "'")) quote = piece
    if (quote === '' && /^\s$/.test(piece)) words.push('')
    else words[words.length - 1] += piece
  }
  return words.filter(word => word !== '')
}

export interface Expansion {
  readonly variables: Variables
  readonly escapeChar: string
  readonly budget: Budget
  /** In a here-document, quotes are ordinary characters. */
  readonly keepsQuotes?: boolean
}

/** Replaces variables, and removes quotes and escapes. */
export function expand(word: string, { variables, escapeChar, budget, keepsQuotes = false }: Expansion): string {
  let at = 0
  const readVariable = (depth: number): string => {
    VARIABLE.lastIndex = at - 1
    const [whole, bare, braced = '', operator = '}'] = VARIABLE.exec(word) ?? []
    if (whole === undefined || depth > NESTING_MAX) return '$'
    at += whole.length - 1
    const value = variables.get(bare ?? braced)
    budget.spend(value?.length ?? 0)
    if (operator === '}') return value ?? ''
    const other = readUntil('}', depth + 1)
    return /^[#%/]/.test(operator)
      ? applyPattern(value ?? '', operator, other, budget.spend)
      : choose(value, operator, other)
  }
  const readPiece = (char: string, end: string, depth: number): string => {
    if (end === "'") return char
    if (char === '$') return readVariable(depth)
    if (char === escapeChar) return end === '"' && !`"$${escapeChar}`.includes(word[at] ?? '') ? char : readEscaped()
    return !keepsQuotes && end !== '"' && (char === '"' || char === "'") ? readUntil(char, depth) : char
  }
  const readEscaped = (): string => word[at++] ?? ''
  const readUntil = (end: string, depth: number): string => {
    let text = ''
    for (let char = word[at++]; char !== undefined && char !== end; char = word[at++])
      text += readPiece(char, end, depth)
    return text
  }
  return readUntil('', 0)
}

function choose(value: string | undefined, operator: string, other: string): string {
  const isSet = value !== undefined && (value !== '' || !operator.startsWith(':'))
  if (operator.endsWith('+')) return isSet ? other : ''
  if (isSet) return value
  return operator.endsWith('-') ? other : ''
}

/** Escapes a value, so that the engine's own expansion gives it back. */
export function protect(value: string, escapeChar: string): string {
  return value.replaceAll(/[$"'\\`]/g, char => (`$"'${escapeChar}`.includes(char) ? escapeChar + char : char))
}

/** Splits `NAME=VALUE`. A word without `=` has no value. */
export function splitAssignment(word: string): readonly [string, string | undefined] {
  const at = word.indexOf('=')
  return at < 0 ? [word, undefined] : [word.slice(0, at), word.slice(at + 1)]
}

export function parseList(text: string): readonly string[] | undefined {
  const list: unknown = attempt(() => JSON.parse(text))
  return Array.isArray(list) && list.every(item => typeof item === 'string') ? list : undefined
}

/** Writes a JSON list in which no engine finds a here-document or the end of a line. */
export function renderList(words: readonly string[]): string {
  return JSON.stringify(words).replaceAll(/[<\x7f-\xa0]/g, char => `\\u00${char.charCodeAt(0).toString(16)}`)
}

/** Returns the names in a path, as if it began at the root. */
export function splitPath(path: string): readonly string[] {
  const names: string[] = []
  for (const name of path.split('/')) {
    if (name === '..') names.pop()
    else if (name !== '' && name !== '.') names.push(name)
  }
  return names
}

export function show(text: string): string {
  return JSON.stringify(text.slice(0, SHOWN_CHARS_MAX))
}
