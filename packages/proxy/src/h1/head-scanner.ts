import type { Writable } from '@waiter/base'
import type { ProxyLimits } from '../contract/limits.ts'
import { HEX_VALUE, IS_TARGET, IS_TOKEN, IS_VALUE } from './char-tables.ts'
import type { FieldTable } from './field-table.ts'
import { findControl, SHORT_VALUE_BYTES } from './long-values.ts'

/** The result of a scan. */
export const Scan = { MORE: 0, DONE: 1, BAD: 2 } as const

/** The kind of line that a scanner expects before the fields. */
export type StartLine = 'request' | 'response' | 'none'

/** The size limits of a message head. */
export type HeadLimits = Pick<ProxyLimits, 'headBytesMax' | 'headFieldsMax' | 'targetBytesMax'>

const START = 0
const METHOD = 1
const TARGET = 2
const VERSION = 3
const STATUS = 4
const REASON = 5
const LINE_START = 6
const NAME = 7
const BLANKS = 8
const VALUE = 9
const LINE_END = 10
const FINAL_LF = 11
const START_LF = 12

const CR = 0x0d
const LF = 0x0a
const SP = 0x20
const HTAB = 0x09
const COLON = 0x3a
const DEL = 0x7f
const METHOD_BYTES_MAX = 32
/**
 * The number of empty lines skipped before a request (RFC 9112 §2.2 asks for one). Some clients send them after a body.
 */
const EMPTY_LINES_MAX = 8
const REQUEST_VERSION = [...'HTTP/1.x\r\n'].map(char => char.charCodeAt(0))
const RESPONSE_VERSION = [...'HTTP/1.x '].map(char => char.charCodeAt(0))
/** The offset of the minor version digit in `HTTP/1.x`. */
const MINOR_AT = 7

/** Maps a field name to one of 32 bits by its first letter, in either case, and its length. */
export function nameBit(firstChar: number, length: number): number {
  return 1 << ((firstChar * 5 + length) & 31)
}

/**
 * Strict, resumable scanner of one message head (RFC 9112 §2–5). It reads each byte at most twice, so it takes linear
 * time. The result does not depend on how the input is split.
 *
 * `scan` is called with the same first byte (`base`) and a growing end. All results are offsets from `base`; they are
 * overwritten by the next head.
 */
export class HeadScanner {
  readonly #startLine: StartLine
  readonly #limits: HeadLimits
  readonly #table: FieldTable
  #phase: number = START
  #pos = 0
  #mark = 0
  /** Four offsets per field: name start, name end, value start and value end. Only `fieldCount` fields are valid. */
  readonly fields: number[] = []
  /** `FieldCode` of each field. */
  readonly codes: number[] = []
  readonly fieldCount: number = 0
  /** The `nameBit` of every field name. A lookup uses them to rule out most absent headers without a search. */
  readonly nameBits: number = 0
  /** The offset after the blank line. */
  readonly headEnd: number = 0
  /** The offset of the start line, after any empty lines. */
  readonly startOffset: number = 0
  /** Whether the request target contains non-ASCII bytes. */
  readonly isTargetRaw: boolean = false
  /** Whether a value has a leading or trailing tab, which nginx treats as part of the value. */
  readonly hasOuterTabs: boolean = false
  readonly methodEnd: number = 0
  readonly targetEnd: number = 0
  readonly minorVersion: number = 1
  readonly status: number = 0
  readonly reasonStart: number = 0
  readonly reasonEnd: number = 0
  /** The HTTP status and the message with which an invalid head is rejected. */
  readonly errorStatus: number = 0
  readonly errorMessage: string = ''

  constructor(startLine: StartLine, limits: HeadLimits, table: FieldTable) {
    this.#startLine = startLine
    this.#limits = limits
    this.#table = table
    this.reset()
  }

  get #own(): Writable<HeadScanner> {
    return this
  }

  /** True once a byte of a start line was seen and the head is not complete. */
  get isInside(): boolean {
    return this.#phase !== START && this.#phase !== START_LF
  }

  reset(): void {
    this.#phase = this.#startLine === 'none' ? LINE_START : START
    this.#pos = 0
    this.#mark = 0
    this.#own.fieldCount = 0
    this.#own.nameBits = 0
    this.#own.startOffset = 0
    this.#own.isTargetRaw = false
    this.#own.hasOuterTabs = false
  }

  scan(bytes: Uint8Array, base: number, end: number): number {
    const limit = Math.min(end - base, this.#limits.headBytesMax)
    let result: number = Scan.MORE
    while (result === Scan.MORE && this.#pos < limit) {
      result = this.#step(bytes, base, limit)
    }
    if (result !== Scan.MORE) return result
    if (this.#pos >= this.#limits.headBytesMax) {
      return this.#bad(431, `the head is longer than ${this.#limits.headBytesMax} bytes`)
    }
    return Scan.MORE
  }

  /** Runs one phase of the grammar. At least one byte must be available. */
  #step(bytes: Uint8Array, base: number, limit: number): number {
    switch (this.#phase) {
      case NAME:
        return this.#name(bytes, base, limit)
      case BLANKS:
        return this.#blanks(bytes, base, limit)
      case VALUE:
        return this.#value(bytes, base, limit)
      case LINE_END:
        if (bytes[base + this.#pos] !== LF) return this.#bad(400, 'a line ends with CR but no LF')
        return this.#go(LINE_START)
      case LINE_START:
        if (this.#wholeFields(bytes, base, limit)) return Scan.MORE
        return this.#lineStart(bytes[base + this.#pos]!)
      case FINAL_LF:
        if (bytes[base + this.#pos] !== LF) return this.#bad(400, 'the head ends with CR but no LF')
        this.#own.headEnd = this.#pos + 1
        return Scan.DONE
      case START:
        return this.#start(bytes[base + this.#pos]!)
      case START_LF:
        if (bytes[base + this.#pos] !== LF) return this.#bad(400, 'a bare CR before the request line')
        this.#own.startOffset = this.#pos + 1
        return this.#go(START)
      case METHOD:
        return this.#method(bytes, base, limit)
      case TARGET:
        return this.#target(bytes, base, limit)
      case VERSION:
        return this.#version(bytes, base, limit)
      case STATUS:
        return this.#statusCode(bytes, base, limit)
      default:
        return this.#reason(bytes, base, limit)
    }
  }

  #bad(status: number, message: string): number {
    this.#own.errorStatus = status
    this.#own.errorMessage = message
    return Scan.BAD
  }

  /** Skips the current delimiter byte and switches the parser to `phase`, whose text starts at the next byte. */
  #go(phase: number): number {
    this.#pos += 1
    this.#mark = this.#pos
    this.#phase = phase
    return Scan.MORE
  }

  #start(byte: number): number {
    if (this.#startLine === 'response') {
      this.#phase = VERSION
      return Scan.MORE
    }
    if (byte === CR && this.startOffset < EMPTY_LINES_MAX * 2) return this.#go(START_LF)
    this.#phase = METHOD
    return Scan.MORE
  }

  #method(bytes: Uint8Array, base: number, limit: number): number {
    let pos = this.#pos
    while (pos < limit && IS_TOKEN[bytes[base + pos]!] === 1) pos++
    this.#pos = pos
    if (pos - this.#mark > METHOD_BYTES_MAX) return this.#bad(400, 'the method is too long')
    if (pos === limit) return Scan.MORE
    if (bytes[base + pos] !== SP || pos === this.#mark) return this.#bad(400, 'the request line has no valid method')
    this.#own.methodEnd = pos
    return this.#go(TARGET)
  }

  #target(bytes: Uint8Array, base: number, limit: number): number {
    const cap = Math.min(limit, this.#mark + this.#limits.targetBytesMax + 1)
    let pos = this.#pos
    while (pos < cap && IS_TARGET[bytes[base + pos]!] === 1) pos++
    while (pos < cap && (IS_TARGET[bytes[base + pos]!] === 1 || bytes[base + pos]! > DEL)) {
      this.#own.isTargetRaw = true
      pos++
    }
    this.#pos = pos
    if (pos - this.#mark > this.#limits.targetBytesMax) {
      return this.#bad(414, `the request target is longer than ${this.#limits.targetBytesMax} bytes`)
    }
    if (pos === limit) return Scan.MORE
    if (bytes[base + pos] !== SP || pos === this.#mark) return this.#bad(400, 'the request line has no valid target')
    this.#own.targetEnd = pos
    return this.#go(VERSION)
  }

  #version(bytes: Uint8Array, base: number, limit: number): number {
    const isRequest = this.#startLine === 'request'
    const template = isRequest ? REQUEST_VERSION : RESPONSE_VERSION
    const mark = this.#mark
    const count = Math.min(template.length, limit - mark)
    for (let index = this.#pos - mark; index < count; index++) {
      const byte = bytes[base + mark + index]!
      if (index === MINOR_AT) {
        if (byte !== 0x30 && byte !== 0x31)
          return this.#bad(isRequest ? 505 : 400, 'the version is not HTTP/1.0 or 1.1')
        this.#own.minorVersion = byte - 0x30
      } else if (byte !== template[index]) {
        return this.#bad(400, 'the start line has no valid version, or blanks where none may be')
      }
    }
    this.#pos = mark + count
    if (count < template.length) return Scan.MORE
    this.#mark = this.#pos
    this.#phase = isRequest ? LINE_START : STATUS
    return Scan.MORE
  }

  #statusCode(bytes: Uint8Array, base: number, limit: number): number {
    while (this.#pos < limit) {
      const index = this.#pos - this.#mark
      const byte = bytes[base + this.#pos]!
      if (index < 3) {
        const digit = HEX_VALUE[byte]!
        if (digit > 9) return this.#bad(400, 'the status is not three digits')
        this.#own.status = index === 0 ? digit : this.status * 10 + digit
        this.#pos += 1
        continue
      }
      // RFC 9110 §15: 600 to 999 are invalid, but applications use them and clients treat them as errors.
      if (this.status < 100) return this.#bad(400, 'a status below 100')
      if (byte === SP) {
        this.#own.reasonStart = this.#pos + 1
        return this.#go(REASON)
      }
      // Accept a status line such as `HTTP/1.1 200`, which lacks the space before its empty reason phrase. That is
      // common, and harmless because the proxy writes a new status line for the client.
      if (byte !== CR) return this.#bad(400, 'the status is not three digits')
      this.#own.reasonStart = this.#pos
      this.#own.reasonEnd = this.#pos
      return this.#go(LINE_END)
    }
    return Scan.MORE
  }

  #reason(bytes: Uint8Array, base: number, limit: number): number {
    let pos = this.#pos
    while (pos < limit && IS_VALUE[bytes[base + pos]!] === 1) pos++
    this.#pos = pos
    if (pos === limit) return Scan.MORE
    if (bytes[base + pos] !== CR) return this.#bad(400, 'the reason holds a control character or a bare LF')
    this.#own.reasonEnd = pos
    return this.#go(LINE_END)
  }

  #lineStart(byte: number): number {
    if (byte === CR) return this.#go(FINAL_LF)
    if (byte === SP || byte === HTAB) return this.#bad(400, 'a folded line or a blank before a field name')
    if (this.fieldCount === this.#limits.headFieldsMax) {
      return this.#bad(431, `more than ${this.#limits.headFieldsMax} header fields`)
    }
    this.#mark = this.#pos
    this.#phase = NAME
    return Scan.MORE
  }

  /**
   * Fast path for complete field lines in the usual form. All other input is left to `#step`, which diagnoses errors.
   * Returns true if it made progress.
   */
  #wholeFields(bytes: Uint8Array, base: number, limit: number): boolean {
    const { fields, codes } = this
    const end = base + limit
    const countMax = this.#limits.headFieldsMax
    const firstLine = base + this.#pos
    let lineStart = firstLine
    let count = this.fieldCount
    while (count < countMax) {
      let pos = lineStart
      while (pos < end && IS_TOKEN[bytes[pos]!] === 1) pos++
      const nameEnd = pos
      if (nameEnd === lineStart || nameEnd + 2 >= end || bytes[nameEnd] !== COLON) break
      pos = bytes[nameEnd + 1] === SP ? nameEnd + 2 : nameEnd + 1
      const valueStart = pos
      const shortEnd = Math.min(end, pos + SHORT_VALUE_BYTES)
      // This loop covers most bytes of a head, and comparisons take half the time of a table lookup.
      while (pos < shortEnd && bytes[pos]! >= SP && bytes[pos] !== DEL) pos++
      if (pos === shortEnd) pos = findControl(bytes, pos, end)
      if (pos + 1 >= end || bytes[pos] !== CR || bytes[pos + 1] !== LF) break
      if (valueStart < pos && (bytes[valueStart] === SP || bytes[pos - 1] === SP)) break
      const at = count * 4
      fields[at] = lineStart - base
      fields[at + 1] = nameEnd - base
      fields[at + 2] = valueStart - base
      fields[at + 3] = pos - base
      codes[count] = this.#table.codeOf(bytes, lineStart, nameEnd)
      this.#own.nameBits |= nameBit(bytes[lineStart]!, nameEnd - lineStart)
      count += 1
      lineStart = pos + 2
    }
    this.#own.fieldCount = count
    this.#pos = lineStart - base
    return lineStart > firstLine
  }

  #name(bytes: Uint8Array, base: number, limit: number): number {
    let pos = this.#pos
    while (pos < limit && IS_TOKEN[bytes[base + pos]!] === 1) pos++
    this.#pos = pos
    if (pos === limit) return Scan.MORE
    if (bytes[base + pos] !== COLON || pos === this.#mark) return this.#bad(400, 'a field name is empty or not a token')
    const at = this.fieldCount * 4
    this.fields[at] = this.#mark
    this.fields[at + 1] = pos
    this.#own.nameBits |= nameBit(bytes[base + this.#mark]!, pos - this.#mark)
    this.codes[this.fieldCount] = this.#table.codeOf(bytes, base + this.#mark, base + pos)
    return this.#go(BLANKS)
  }

  #blanks(bytes: Uint8Array, base: number, limit: number): number {
    let pos = this.#pos
    while (pos < limit && this.#isBlank(bytes[base + pos]!)) pos++
    this.#pos = pos
    if (pos === limit) return Scan.MORE
    this.#mark = pos
    this.#phase = VALUE
    return Scan.MORE
  }

  /** Whether an octet counts as whitespace around a value. */
  #isBlank(byte: number): boolean {
    if (byte === HTAB) this.#own.hasOuterTabs = true
    return byte === SP || byte === HTAB
  }

  #value(bytes: Uint8Array, base: number, limit: number): number {
    let pos = findControl(bytes, base + this.#pos, base + limit) - base
    while (pos < limit && IS_VALUE[bytes[base + pos]!] === 1) pos++
    this.#pos = pos
    if (pos === limit) return Scan.MORE
    if (bytes[base + pos] !== CR) return this.#bad(400, 'a field value holds a control character or a bare LF')
    let end = pos
    while (end > this.#mark && this.#isBlank(bytes[base + end - 1]!)) end--
    const at = this.fieldCount * 4
    this.fields[at + 2] = this.#mark
    this.fields[at + 3] = end
    this.#own.fieldCount += 1
    return this.#go(LINE_END)
  }
}
