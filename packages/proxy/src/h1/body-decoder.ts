import { HEX_VALUE } from './char-tables.ts'
import { type FieldTable, FieldTable as Table } from './field-table.ts'
import { HeadRepair } from './head-repair.ts'
import { type HeadLimits, HeadScanner, Scan } from './head-scanner.ts'

/** How the end of a body is delimited. */
export const Framing = { NONE: 0, LENGTH: 1, CHUNKED: 2, UNTIL_CLOSE: 3 } as const

const SIZE_FIRST = 0
const SIZE = 1
const EXTENSION = 2
const SIZE_LF = 3
const DATA = 4
const DATA_CR = 5
const DATA_LF = 6
const TRAILERS = 7
/** The parser state for whitespace after a chunk size, which is accepted only in responses. */
const BLANKS = 8

const CR = 0x0d
const LF = 0x0a
const SP = 0x20
const HTAB = 0x09
const SEMICOLON = 0x3b
const CHUNK_SIZE_DIGITS_MAX = 8
/** The digits of a chunk size in a response, including leading zeros. */
const RESPONSE_SIZE_DIGITS_MAX = 64
/** The largest chunk size to which another hex digit can be appended without losing precision. */
const RESPONSE_CHUNK_BYTES_MAX = 2 ** 48
/**
 * The limit on chunk extension bytes per body. Extensions are unused in practice, and could exhaust the proxy's CPU.
 */
const CHUNK_EXTENSION_BYTES_MAX = 4096
/** The limit on extension bytes per chunk of a response. */
const RESPONSE_EXTENSION_BYTES_MAX = 16 * 1024
const NO_BYTES = Buffer.alloc(0)
const CR_ALONE = Buffer.from([CR])
const EMPTY_TABLE: FieldTable = new Table([], [])

type RangeSink = (bytes: Buffer, start: number, end: number) => void
const NOBODY: RangeSink = () => undefined

/** The options of a decoder, apart from its limits. */
export interface BodyDecoderOptions {
  /** Receives the raw bytes that precede a dropped range, such as a chunk extension, within one `decode` call. */
  readonly relay?: RangeSink
  /** The field codes for trailers. It is set only for responses, which are parsed more leniently. */
  readonly responseTable?: FieldTable
}

/**
 * Finds the end of one message body and checks its chunk framing. `decode` accepts any segmentation.
 *
 * For raw relaying, the bytes from `rawStart` to `rawEnd` may be forwarded unchanged. In a chunked body they end with
 * the last-chunk line, and the trailers follow (see `forEachTrailer`). If there are no trailers and the final CRLF was
 * in the same call, it is part of the raw range and `hasRelayedEnd` is true.
 *
 * Chunk extensions are dropped: they are unused in practice, and recipients disagree about where a quoted one ends.
 * Requests are parsed strictly. Responses may have the flaws that nginx and HAProxy tolerate: zeros before a size,
 * spaces after it, control characters in an extension, and LF without CR. The spaces are dropped and the CRs are added,
 * so the client gets nothing ambiguous.
 */
export class BodyDecoder {
  readonly #trailerLimits: HeadLimits
  readonly #trailerTable: FieldTable
  readonly #relay: RangeSink
  readonly #isResponse: boolean
  #isRaw = false
  #framing: number = Framing.NONE
  #phase = SIZE_FIRST
  #remaining = 0
  #digits = 0
  #extensionBytes = 0
  #trailerBytes: Buffer = NO_BYTES
  #trailerScanner: HeadScanner | null = null
  #trailerRepair: HeadRepair | null = null
  isComplete = true
  hasRelayedEnd = false
  /** The range of the last `decode` call's input that may be relayed unchanged. */
  rawStart = 0
  rawEnd = 0
  /** Non-empty when the framing is broken; the body is then unusable. */
  error = ''

  constructor(trailerBytesMax: number, headFieldsMax: number, options: BodyDecoderOptions = {}) {
    this.#trailerLimits = { headBytesMax: trailerBytesMax, headFieldsMax, targetBytesMax: 0 }
    this.#trailerTable = options.responseTable ?? EMPTY_TABLE
    this.#relay = options.relay ?? NOBODY
    this.#isResponse = options.responseTable !== undefined
  }

  get framing(): number {
    return this.#framing
  }

  /** Whether the next input byte starts a chunk size. */
  get isBetweenChunks(): boolean {
    return this.#framing === Framing.CHUNKED && this.#phase === SIZE_FIRST && !this.isComplete
  }

  /** The remaining bytes of a body of known length. */
  get remaining(): number {
    return this.#remaining
  }

  reset(framing: number, length: number): void {
    this.#framing = framing
    this.#remaining = framing === Framing.LENGTH ? length : 0
    this.#phase = SIZE_FIRST
    this.#digits = 0
    this.#extensionBytes = 0
    if (this.#trailerScanner !== null) {
      this.#trailerScanner = null
      this.#trailerRepair = null
      this.#trailerBytes = NO_BYTES
    }
    this.hasRelayedEnd = false
    this.error = ''
    this.isComplete = framing === Framing.NONE || (framing === Framing.LENGTH && length === 0)
  }

  /** Handles the end of the connection. Returns true if that is a valid end of this body. */
  endOfInput(): boolean {
    if (this.#framing === Framing.UNTIL_CLOSE) this.isComplete = true
    return this.isComplete
  }

  /**
   * Consumes the bytes that belong to the body.
   *
   * @param onPayload called for each payload range; null for raw relaying
   * @returns the offset after the last byte consumed
   */
  decode(bytes: Buffer, start: number, end: number, onPayload: RangeSink | null): number {
    this.rawStart = start
    if (this.#framing === Framing.CHUNKED) return this.#decodeChunked(bytes, start, end, onPayload)
    let stop = end
    if (this.#framing === Framing.LENGTH) {
      stop = Math.min(end, start + this.#remaining)
      this.#remaining -= stop - start
      if (this.#remaining === 0) this.isComplete = true
    } else if (this.#framing === Framing.NONE) {
      stop = start
    }
    this.rawEnd = stop
    if (onPayload !== null && stop > start) onPayload(bytes, start, stop)
    return stop
  }

  /** Calls `callback` with the name, value and code of each trailer field. */
  forEachTrailer(callback: (name: string, value: string, code: number) => void): void {
    const scanner = this.#trailerScanner
    if (scanner === null) return
    const text = this.#trailerBytes.toString('latin1')
    for (let i = 0; i < scanner.fieldCount; i++) {
      const at = i * 4
      const name = text.slice(scanner.fields[at]!, scanner.fields[at + 1]!)
      callback(name, text.slice(scanner.fields[at + 2]!, scanner.fields[at + 3]!), scanner.codes[i]!)
    }
  }

  #decodeChunked(bytes: Buffer, start: number, end: number, onPayload: RangeSink | null): number {
    let pos = start
    this.#isRaw = onPayload === null
    while (pos < end && !this.isComplete && this.error === '') {
      if (this.#phase === DATA) {
        const stop = Math.min(end, pos + this.#remaining)
        if (onPayload !== null) onPayload(bytes, pos, stop)
        this.#remaining -= stop - pos
        pos = stop
        if (this.#remaining === 0) this.#phase = DATA_CR
      } else if (this.#phase === TRAILERS) {
        this.rawEnd = pos
        return this.#decodeTrailers(bytes, pos, end)
      } else {
        this.#framingByte(bytes, pos)
        pos += 1
      }
    }
    // The invalid byte is not relayed, so the receiver sees a truncated message and never a malformed one.
    this.rawEnd = this.error === '' ? pos : pos - 1
    if (this.#isOmitting()) this.rawStart = this.rawEnd
    return pos
  }

  /** Whether the parser is inside a chunk extension or the spaces after a chunk size. Neither is forwarded. */
  #isOmitting(): boolean {
    return this.#phase === BLANKS || this.#phase === EXTENSION
  }

  #framingByte(bytes: Buffer, pos: number): void {
    const byte = bytes[pos]!
    switch (this.#phase) {
      case SIZE_FIRST:
      case SIZE:
        this.#sizeByte(bytes, pos)
        return
      case BLANKS:
        if (byte === SEMICOLON) this.#phase = EXTENSION
        else if (byte !== SP && byte !== HTAB) this.#endSizeLine(bytes, pos)
        return
      case EXTENSION:
        this.#extensionByte(bytes, pos)
        return
      case SIZE_LF:
        if (byte === LF) this.#phase = this.#remaining === 0 ? TRAILERS : DATA
        else this.#fail('a chunk size line ends with CR but no LF')
        return
      case DATA_CR:
        if (byte === CR) this.#phase = DATA_LF
        else if (byte === LF && this.#isResponse) {
          this.#addCr(bytes, pos)
          this.#beginSize()
        } else this.#fail('chunk data is not followed by CRLF')
        return
      default:
        if (byte === LF) this.#beginSize()
        else this.#fail('chunk data is not followed by CRLF')
    }
  }

  #beginSize(): void {
    this.#phase = SIZE_FIRST
    this.#digits = 0
    if (this.#isResponse) this.#extensionBytes = 0
  }

  #sizeByte(bytes: Buffer, pos: number): void {
    const byte = bytes[pos]!
    const digit = HEX_VALUE[byte]!
    if (digit !== 255) {
      this.#sizeDigit(digit)
    } else if (this.#digits === 0) {
      this.#fail('a chunk size has no hexadecimal digit')
    } else if (byte === CR) {
      this.#phase = SIZE_LF
    } else if (byte === SEMICOLON || (this.#isResponse && (byte === SP || byte === HTAB))) {
      this.#relayUpTo(bytes, pos)
      this.#phase = byte === SEMICOLON ? EXTENSION : BLANKS
    } else {
      this.#endSizeLine(bytes, pos)
    }
  }

  #sizeDigit(digit: number): void {
    if (this.#isResponse) {
      if (this.#digits === RESPONSE_SIZE_DIGITS_MAX || this.#remaining > RESPONSE_CHUNK_BYTES_MAX) {
        this.#fail('a chunk size is too long')
        return
      }
    } else if (this.#digits === CHUNK_SIZE_DIGITS_MAX) {
      this.#fail('a chunk size has more than 8 digits')
      return
    } else if (this.#digits === 1 && this.#remaining === 0) {
      this.#fail('a chunk size begins with a superfluous zero')
      return
    }
    this.#remaining = this.#digits === 0 ? digit : this.#remaining * 16 + digit
    this.#digits += 1
    this.#phase = SIZE
  }

  #extensionByte(bytes: Buffer, pos: number): void {
    const byte = bytes[pos]!
    this.#extensionBytes += 1
    if (this.#extensionBytes > (this.#isResponse ? RESPONSE_EXTENSION_BYTES_MAX : CHUNK_EXTENSION_BYTES_MAX)) {
      this.#fail('the chunk extensions are too long')
    } else if (byte === CR || (byte === LF && this.#isResponse)) {
      this.#endSizeLine(bytes, pos)
    } else if (!this.#isResponse && (byte < 0x20 ? byte !== HTAB : byte >= 0x7f)) {
      this.#fail('a chunk extension holds a forbidden character')
    }
  }

  /** Handles the end of a chunk-size line. A response may omit the CR. */
  #endSizeLine(bytes: Buffer, pos: number): void {
    const byte = bytes[pos]!
    if (byte === CR) {
      this.rawStart = pos
      this.#phase = SIZE_LF
    } else if (byte === LF && this.#isResponse) {
      this.#addCr(bytes, pos)
      this.#phase = this.#remaining === 0 ? TRAILERS : DATA
    } else {
      this.#fail('a chunk size is followed by a forbidden character')
    }
  }

  #addCr(bytes: Buffer, pos: number): void {
    this.#relayUpTo(bytes, pos)
    if (this.#isRaw) this.#relay(CR_ALONE, 0, 1)
  }

  /** Relays the raw bytes up to `pos`, unless they are being omitted, and starts the next raw range at `pos`. */
  #relayUpTo(bytes: Buffer, pos: number): void {
    if (this.#isRaw && !this.#isOmitting() && pos > this.rawStart) this.#relay(bytes, this.rawStart, pos)
    this.rawStart = pos
  }

  #decodeTrailers(bytes: Buffer, pos: number, end: number): number {
    if (this.#trailerScanner === null) {
      if (end - pos >= 2 && bytes[pos] === CR && bytes[pos + 1] === LF) {
        this.rawEnd = pos + 2
        this.hasRelayedEnd = true
        this.isComplete = true
        return pos + 2
      }
      this.#trailerScanner = new HeadScanner('none', this.#trailerLimits, this.#trailerTable)
      if (this.#isResponse) this.#trailerRepair = new HeadRepair(false, this.#trailerLimits.headBytesMax)
    }
    const before = this.#trailerBytes.length
    this.#trailerBytes = Buffer.concat([this.#trailerBytes, bytes.subarray(pos, end)])
    const length = this.#scanTrailers(this.#trailerScanner, this.#trailerRepair)
    if (length === 0) return end
    this.isComplete = true
    return pos + length - before
  }

  /** Returns the length of the trailers, or 0 if they are incomplete or invalid. */
  #scanTrailers(scanner: HeadScanner, repair: HeadRepair | null): number {
    if (repair !== null) {
      const result = repair.read(this.#trailerBytes, 0, this.#trailerBytes.length)
      if (result === Scan.BAD) this.#fail(`trailers: ${repair.error}`)
      if (result !== Scan.DONE) return 0
      this.#trailerBytes = repair.render()
    }
    const result = scanner.scan(this.#trailerBytes, 0, this.#trailerBytes.length)
    if (result === Scan.BAD) this.#fail(`trailers: ${scanner.errorMessage}`)
    if (result !== Scan.DONE) return 0
    return repair?.length ?? scanner.headEnd
  }

  #fail(message: string): void {
    this.error = message
  }
}
