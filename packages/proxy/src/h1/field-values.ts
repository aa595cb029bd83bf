import { IS_HOST, IS_IPV6 } from './char-tables.ts'

/** The maximum length of a Content-Length value. A double represents 15 digits exactly. */
const CONTENT_LENGTH_DIGITS_MAX = 15
const PORT_DIGITS_MAX = 5

/** Parses a Content-Length value. Returns -1 unless it consists of 1 to 15 digits. */
export function parseContentLength(text: string, start: number, end: number): number {
  if (end === start || end - start > CONTENT_LENGTH_DIGITS_MAX) return -1
  let length = 0
  for (let i = start; i < end; i++) {
    const digit = text.charCodeAt(i) - 0x30
    if (digit < 0 || digit > 9) return -1
    length = length * 10 + digit
  }
  return length
}

/** Compares a range of `text` with a lower-case word, ignoring ASCII case. */
export function equalsLower(text: string, start: number, end: number, lowerWord: string): boolean {
  if (end - start !== lowerWord.length) return false
  for (let i = 0; i < lowerWord.length; i++) {
    let code = text.charCodeAt(start + i)
    if (code >= 0x41 && code <= 0x5a) code += 32
    if (code !== lowerWord.charCodeAt(i)) return false
  }
  return true
}

/**
 * Removes spaces and tabs around a value. `trim` would also remove the Latin-1 no-break space, which other parsers
 * keep. The pattern `[ \t]+$` would take quadratic time on a value with many inner spaces.
 */
export function trimBlanks(value: string): string {
  let start = 0
  let end = value.length
  while (start < end && isBlank(value.charCodeAt(start))) start++
  while (end > start && isBlank(value.charCodeAt(end - 1))) end--
  return value.slice(start, end)
}

function isBlank(code: number): boolean {
  return code === 0x20 || code === 0x09
}

/** Splits a comma-separated list into trimmed, lower-case members, and skips empty ones. */
export function listMembers(value: string): string[] {
  const members: string[] = []
  for (const part of value.split(',')) {
    const member = trimBlanks(part).toLowerCase()
    if (member !== '') members.push(member)
  }
  return members
}

/** The value of Expect. An `unknown` expectation cannot be met. */
export type Expectation = 'nothing' | 'continue' | 'unknown'

/** Parses an Expect value. An empty list means no expectation. */
export function readExpectation(value: string): Expectation {
  const members = listMembers(value)
  if (members.length === 0) return 'nothing'
  return members.every(member => member === '100-continue') ? 'continue' : 'unknown'
}

/** Whether two valid authorities name the same host and port. The scheme's default port may be omitted. */
export function isSameAuthority(one: string, other: string, isSecure: boolean): boolean {
  return one === other || normalizeAuthority(one, isSecure) === normalizeAuthority(other, isSecure)
}

function normalizeAuthority(authority: string, isSecure: boolean): string {
  return authority.replace(isSecure ? /:(?:0*443)?$/ : /:(?:0*80)?$/, '').toLowerCase()
}

/**
 * Returns the length of the host in `host[:port]`, or -1 if the authority is invalid (user info, whitespace, empty
 * host, bad port or illegal characters).
 */
export function hostLengthOf(authority: string): number {
  const end = authority.length
  let pos = 0
  if (authority.charCodeAt(0) === 0x5b) {
    pos = 1
    while (pos < end && IS_IPV6[authority.charCodeAt(pos)] === 1) pos++
    if (pos < 3 || authority.charCodeAt(pos) !== 0x5d) return -1
    pos += 1
  } else {
    while (pos < end && IS_HOST[authority.charCodeAt(pos)] === 1) pos++
  }
  const hostLength = pos
  if (hostLength === 0) return -1
  if (pos === end) return hostLength
  if (authority.charCodeAt(pos) !== 0x3a || end - pos - 1 > PORT_DIGITS_MAX) return -1
  for (pos += 1; pos < end; pos++) {
    const code = authority.charCodeAt(pos)
    if (code < 0x30 || code > 0x39) return -1
  }
  return hostLength
}

/**
 * Percent-encodes the non-ASCII bytes of a request target, as browsers do. The input is Latin-1, one character per
 * byte.
 */
export function encodeTarget(target: string): string {
  return target.replace(/[\x80-\xff]/g, char => `%${char.charCodeAt(0).toString(16).toUpperCase()}`)
}
