/** The first texts of a packer make up its dictionary, until it has this size. */
const DICTIONARY_BYTES = 16_384
/** The dictionary and the text lie in one window, whose positions fit into two bytes. */
const WINDOW_BYTES = 65_536
const TEXT_BYTES_MAX = WINDOW_BYTES - DICTIONARY_BYTES
const RUN_BYTES_MAX = 255
/** The lengths and the position in one step. */
const STEP_BYTES = 4
const MATCH_BYTES_MIN = 8
/** The search skips this far where nothing matches. A match is then extended backwards. */
const STRIDE_BYTES = 4
const HASH_BITS = 12

/**
 * Compresses similar texts one by one, so that each can be read alone. It replaces what repeats the dictionary or an
 * earlier part of the text (LZ77). `node:zlib` would set up a new stream for each text, which is too slow for a listing.
 *
 * A packed text is a series of steps: a count, that many literal bytes, and the length and position of the bytes to
 * copy. Only a packer with the same dictionary can read it. Processes of different releases exchange packed texts, so
 * this format must not change.
 */
export class TextPacker {
  /** The dictionary, the current text, and from `WINDOW_BYTES` on its packed form. */
  readonly #bytes = Buffer.alloc(2 * WINDOW_BYTES)
  readonly #view = new DataView(this.#bytes.buffer, this.#bytes.byteOffset, this.#bytes.length)
  /** Positions by the hash of the bytes there. They are only hints, so those of earlier texts do no harm. */
  readonly #inDictionary = new Uint16Array(2 ** HASH_BITS)
  readonly #inText = new Uint16Array(2 ** HASH_BITS)
  #learnedBytes = 0

  /** @param dictionary that of another packer, whose texts this one can then read */
  constructor(dictionary?: string) {
    if (dictionary !== undefined) this.#learn(dictionary, 'base64')
  }

  /** The dictionary in Base64. It is final once a text has been packed. */
  get dictionary(): string {
    return this.#bytes.toString('base64', 0, DICTIONARY_BYTES)
  }

  /**
   * Returns the packed bytes as a string, which is smaller than a buffer. Returns undefined if the text goes into the
   * dictionary, is too long, is not well-formed, or would not shrink by a quarter.
   */
  pack(text: string): string | undefined {
    if (Buffer.byteLength(text) > TEXT_BYTES_MAX || !text.isWellFormed()) return undefined
    if (this.#learnedBytes < DICTIONARY_BYTES) {
      this.#learn(text)
      return undefined
    }
    const length = this.#bytes.write(text, DICTIONARY_BYTES)
    const end = this.#compress(DICTIONARY_BYTES + length)
    return end - WINDOW_BYTES > length * 0.75 ? undefined : this.#bytes.toString('latin1', WINDOW_BYTES, end)
  }

  unpack(packed: string): string {
    const bytes = this.#bytes
    const end = WINDOW_BYTES + bytes.write(packed, WINDOW_BYTES, 'latin1')
    let to = DICTIONARY_BYTES
    for (let at = WINDOW_BYTES; at < end; at += STEP_BYTES - 1) {
      for (let left = bytes[at++]!; left > 0; left--) bytes[to++] = bytes[at++]!
      const length = bytes[at]!
      const from = this.#view.getUint16(at + 1)
      bytes.copyWithin(to, from, from + length)
      to += length
    }
    return bytes.toString('utf8', DICTIONARY_BYTES, to)
  }

  #learn(text: string, encoding: BufferEncoding = 'utf8'): void {
    this.#learnedBytes += this.#bytes.write(text, this.#learnedBytes, encoding)
    if (this.#learnedBytes < DICTIONARY_BYTES) return
    for (let at = DICTIONARY_BYTES - MATCH_BYTES_MIN; at >= 0; at--) this.#inDictionary[this.#hash(at)] = at
  }

  /** Packs the text that ends at `end`. @returns the end of its packed form */
  #compress(end: number): number {
    const bytes = this.#bytes
    let to = WINDOW_BYTES
    let done = DICTIONARY_BYTES
    for (let at = done; at < end;) {
      const hash = this.#hash(at)
      let from = this.#inText[hash]!
      this.#inText[hash] = at
      if (from >= at || bytes[from] !== bytes[at]) from = this.#inDictionary[hash]!
      let length = bytes[from] === bytes[at] ? this.#match(from, at, end) : 0
      if (length < MATCH_BYTES_MIN) {
        at += STRIDE_BYTES
        continue
      }
      const most = Math.min(RUN_BYTES_MAX, at - from)
      for (; at > done && from > 0 && length < most && bytes[from - 1] === bytes[at - 1]; at--, from--) length++
      to = this.#writeLiterals(done, at, to)
      bytes[to - 3] = length
      this.#view.setUint16(to - 2, from)
      at += length
      done = at
    }
    return done < end ? this.#writeLiterals(done, end, to) : to
  }

  /** Writes one or more steps that copy nothing. @returns their end */
  #writeLiterals(start: number, end: number, target: number): number {
    const bytes = this.#bytes
    let at = start
    let to = target
    do {
      let left = Math.min(RUN_BYTES_MAX, end - at)
      for (bytes[to++] = left; left > 0; left--) bytes[to++] = bytes[at++]!
      bytes[to] = 0
      // The position is not read, but it must not keep two bytes of an earlier text.
      this.#view.setUint16(to + 1, 0)
      to += STEP_BYTES - 1
    } while (at < end)
    return to
  }

  /** Counts the equal bytes. The source must end before `at`, because a reader has nothing beyond that yet. */
  #match(from: number, at: number, end: number): number {
    const view = this.#view
    const most = Math.min(RUN_BYTES_MAX, end - at, at - from)
    let length = 0
    while (length + 4 <= most && view.getInt32(from + length, true) === view.getInt32(at + length, true)) length += 4
    while (length < most && view.getUint8(from + length) === view.getUint8(at + length)) length++
    return length
  }

  #hash(at: number): number {
    const first = Math.imul(this.#view.getInt32(at, true), 0x85ebca6b)
    return Math.imul(first ^ this.#view.getInt32(at + 4, true), 0x9e3779b1) >>> (32 - HASH_BITS)
  }
}

/** The parts of a packer's dictionary that some of its texts copy. The other parts may stem from deleted texts. */
export class UsedDictionary {
  readonly #packer: TextPacker
  /** The length of the longest copy from each position. */
  readonly #lengths = new Uint8Array(DICTIONARY_BYTES)

  constructor(packer: TextPacker) {
    this.#packer = packer
  }

  add(packed: string): void {
    for (let at = 0; at < packed.length; at += STEP_BYTES) {
      at += packed.charCodeAt(at)
      const length = packed.charCodeAt(at + 1)
      const from = (packed.charCodeAt(at + 2) << 8) | packed.charCodeAt(at + 3)
      if (from < DICTIONARY_BYTES && length > this.#lengths[from]!) this.#lengths[from] = length
    }
  }

  /** Returns the dictionary in Base64, with zeros in place of all bytes that no added text copies. */
  render(): string {
    const bytes = Buffer.from(this.#packer.dictionary, 'base64')
    for (let at = 0, usedUntil = 0; at < DICTIONARY_BYTES; at++) {
      usedUntil = Math.max(usedUntil, at + this.#lengths[at]!)
      if (at >= usedUntil) bytes[at] = 0
    }
    return bytes.toString('base64')
  }
}
