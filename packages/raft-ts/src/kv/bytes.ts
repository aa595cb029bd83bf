import { assert } from '@waiter/base'

// These globals exist in every JavaScript runtime. They are declared here because pure packages have no platform types.
declare const TextEncoder: new () => {
  encode(text: string): Uint8Array
  encodeInto(text: string, target: Uint8Array): { readonly read: number; readonly written: number }
}
declare const TextDecoder: new (label: string, options: { fatal: boolean }) => { decode(bytes: Uint8Array): string }

const encoder = new TextEncoder()
const decoder = new TextDecoder('utf-8', { fatal: true })
const INITIAL_BYTES = 128
/** Short texts are encoded here, so that each does not need a buffer of its own. */
const scratch = new Uint8Array(32 * 1024)

/** Encodes text as UTF-8. */
export function encodeText(text: string): Uint8Array {
  return encoder.encode(text)
}

/** Writes varints, texts and byte strings one after another into a growing buffer. */
export class ByteWriter {
  #buffer: Uint8Array
  #length = 0

  constructor(initialBytes: number = INITIAL_BYTES) {
    this.#buffer = new Uint8Array(initialBytes)
  }

  get length(): number {
    return this.#length
  }

  /** Writes a non-negative safe integer in base 128, least significant group first. */
  varint(value: number): this {
    assert(Number.isSafeInteger(value) && value >= 0, `not an unsigned safe integer: ${value}`)
    this.#reserve(8)
    let rest = value
    while (rest >= 128) {
      this.#buffer[this.#length++] = (rest % 128) | 128
      rest = Math.floor(rest / 128)
    }
    this.#buffer[this.#length++] = rest
    return this
  }

  /** Writes the length, then the bytes. */
  bytes(bytes: Uint8Array): this {
    return this.varint(bytes.length).raw(bytes)
  }

  /** Writes the bytes without a length. */
  raw(bytes: Uint8Array): this {
    this.#reserve(bytes.length)
    this.#buffer.set(bytes, this.#length)
    this.#length += bytes.length
    return this
  }

  /** Writes the length in bytes, then the text as UTF-8. */
  text(text: string): this {
    const { read, written } = encoder.encodeInto(text, scratch)
    return this.bytes(read === text.length ? scratch.subarray(0, written) : encoder.encode(text))
  }

  /** Returns the bytes written so far. */
  finish(): Uint8Array {
    // A completely full buffer can be returned without a copy: a later write would move to a new, larger buffer, and so
    // cannot alter the returned bytes.
    return this.#length === this.#buffer.length ? this.#buffer : this.#buffer.slice(0, this.#length)
  }

  /** Returns a copy of the bytes written so far, and starts again in the same buffer. */
  take(): Uint8Array {
    const bytes = this.#buffer.slice(0, this.#length)
    this.#length = 0
    // `finish` may have handed out a full buffer.
    if (bytes.length === this.#buffer.length) this.#buffer = new Uint8Array(bytes.length)
    return bytes
  }

  #reserve(bytes: number): void {
    const needed = this.#length + bytes
    if (needed <= this.#buffer.length) return
    // Double the buffer, or grow it to the exact size if that is larger. A long value is often the last one, and an
    // exactly full buffer saves `finish` a copy.
    const larger = new Uint8Array(Math.max(needed, this.#buffer.length * 2))
    larger.set(this.#buffer.subarray(0, this.#length))
    this.#buffer = larger
  }
}

/** The error for bytes that cannot be decoded. Its message includes the offset. */
export class MalformedBytes extends Error {
  override readonly name: string = 'MalformedBytes'
}

/** The error for truncated input, which more bytes may complete. */
export class BytesCutOff extends MalformedBytes {}

/** Reads the output of a `ByteWriter`, with bounds checks. */
export class ByteReader {
  readonly #bytes: Uint8Array
  #at = 0

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes
  }

  get isAtEnd(): boolean {
    return this.#at === this.#bytes.length
  }

  /** Bytes read so far. */
  get position(): number {
    return this.#at
  }

  /** @throws {MalformedBytes} if the number is truncated or is not a safe integer */
  varint(): number {
    let value = 0
    let unit = 1
    for (;;) {
      const byte = this.#bytes[this.#at++]
      if (byte === undefined) throw new BytesCutOff(`number cut off at byte ${this.#at - 1}`)
      value += (byte & 127) * unit
      if (!Number.isSafeInteger(value)) throw new MalformedBytes(`number too large at byte ${this.#at - 1}`)
      if (byte < 128) return value
      unit *= 128
    }
  }

  /** @throws {MalformedBytes} if fewer bytes remain than the length prefix declares */
  bytes(): Uint8Array {
    const length = this.varint()
    const end = this.#at + length
    if (end > this.#bytes.length) throw new BytesCutOff(`${length} bytes announced at ${this.#at}, fewer are left`)
    const bytes = this.#bytes.subarray(this.#at, end)
    this.#at = end
    return bytes
  }

  /** @throws {MalformedBytes} if the text is not valid UTF-8 */
  text(): string {
    const bytes = this.bytes()
    try {
      return decoder.decode(bytes)
    } catch {
      throw new MalformedBytes(`text before byte ${this.#at} is not UTF-8`)
    }
  }
}
