const MASK = '***'
const LINE_FEED = 10
const SPACE = 32
/** Programs break base64 after 60, 64 or 76 characters. */
const WRAPPED_CHARS_MIN = 60
/** A shorter line of a value, such as the brace of a JSON key, says nothing, and would hide other output. */
const LINE_CHARS_MIN = 8

/**
 * Replaces secret values in a stream of bytes, however it is cut into pieces. Values that overlap or touch become one
 * mask. It holds back only an end that may be the beginning of a value.
 */
export class OutputMask {
  readonly #patterns: readonly Buffer[]
  readonly #encoded: readonly Buffer[]
  #held = Buffer.alloc(0)
  /** 1 for each held byte that belongs to a value. */
  #hidden = new Uint8Array(0)
  #isInMask = false
  /** The length of the word with which the released bytes end. */
  #wordLength = 0

  constructor(values: readonly string[]) {
    this.#patterns = [...new Set(values.flatMap(listForms))].filter(form => form !== '').map(form => Buffer.from(form))
    const long = values.flatMap(value => [value, value.trim()]).filter(value => value.length >= LINE_CHARS_MIN)
    this.#encoded = [...new Set(long.flatMap(listBase64Forms))].map(form => Buffer.from(form))
  }

  write(piece: Buffer): Buffer {
    if (this.#patterns.length === 0) return piece
    const bytes = Buffer.concat([this.#held, piece])
    const hidden = new Uint8Array(bytes.length)
    hidden.set(this.#hidden)
    let end = bytes.length
    // The program `base64` breaks its lines, also in the middle of a value.
    const { joined, places } = joinLines(bytes, this.#wordLength)
    for (const pattern of this.#encoded) {
      for (let at = joined.indexOf(pattern); at >= 0; at = joined.indexOf(pattern, at + 1))
        hidden.fill(1, places[at], places[at + pattern.length - 1]! + 1)
      end = Math.min(end, places[findBeginning(joined, pattern)]!)
    }
    for (const pattern of this.#patterns) {
      for (let at = bytes.indexOf(pattern); at >= 0; at = bytes.indexOf(pattern, at + 1))
        hidden.fill(1, at, at + pattern.length)
      end = Math.min(end, findBeginning(bytes, pattern))
    }
    this.#held = bytes
    this.#hidden = hidden
    return this.#release(end)
  }

  /** Returns what was held back. */
  end(): Buffer {
    return this.#release(this.#held.length)
  }

  #release(end: number): Buffer {
    const parts: Buffer[] = []
    for (let at = 0; at < end;) {
      const isHidden = this.#hidden[at] === 1
      const change = this.#hidden.indexOf(isHidden ? 0 : 1, at)
      const next = change < 0 ? end : Math.min(change, end)
      if (!isHidden) parts.push(this.#held.subarray(at, next))
      else if (!this.#isInMask) parts.push(Buffer.from(MASK))
      this.#isInMask = isHidden
      at = next
    }
    this.#wordLength = this.#held.subarray(0, end).reduce(extendWord, this.#wordLength)
    this.#held = this.#held.subarray(end)
    this.#hidden = this.#hidden.subarray(end)
    return Buffer.concat(parts)
  }
}

/** Lists the forms in which programs commonly print a value. */
function listForms(value: string): readonly string[] {
  const lines = value.split('\n').map(line => line.trim())
  return [
    value.trim(),
    ...lines.filter(line => line.length >= LINE_CHARS_MIN),
    JSON.stringify(value.trim()).slice(1, -1),
    encodeURIComponent(value.trim()),
  ]
}

/**
 * Base64 encodes three bytes at a time, so a value has three encodings, by its position in the text. A character at
 * either end may also depend on the neighbouring byte, and is then left out.
 */
function listBase64Forms(value: string): readonly string[] {
  return [0, 1, 2].flatMap(offset => {
    const bytes = Buffer.concat([Buffer.alloc(offset), Buffer.from(value)])
    const text = bytes.toString('base64')
    const start = Math.ceil((offset * 4) / 3)
    const inner = text.slice(start, Math.floor((bytes.length * 4) / 3))
    return [text.slice(start), inner, inner.replaceAll('+', '-').replaceAll('/', '_')]
  })
}

/** Returns where the longest end of `bytes` starts that is the beginning of the pattern, or else their length. */
function findBeginning(bytes: Buffer, pattern: Buffer): number {
  const first = pattern[0]!
  let at = bytes.indexOf(first, Math.max(0, bytes.length - pattern.length + 1))
  while (at >= 0 && pattern.compare(bytes, at, bytes.length, 0, bytes.length - at) !== 0)
    at = bytes.indexOf(first, at + 1)
  return at < 0 ? bytes.length : at
}

/** Removes the line ends after long words. `places` has each remaining byte's former position, and then the end. */
function joinLines(bytes: Buffer, wordLength: number): { readonly joined: Buffer; readonly places: Uint32Array } {
  const joined = Buffer.alloc(bytes.length)
  const places = new Uint32Array(bytes.length + 1)
  let length = 0
  for (let at = 0, word = wordLength; at < bytes.length; word = extendWord(word, bytes[at++]!)) {
    if (bytes[at] === LINE_FEED && word >= WRAPPED_CHARS_MIN) continue
    joined[length] = bytes[at]!
    places[length++] = at
  }
  places[length] = bytes.length
  return { joined: joined.subarray(0, length), places }
}

function extendWord(length: number, byte: number): number {
  return byte > SPACE ? length + 1 : 0
}
