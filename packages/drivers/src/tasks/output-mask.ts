const MASK = '***'
/** A shorter line of a value, such as the brace of a JSON key, says nothing, and would hide other output. */
const LINE_CHARS_MIN = 8

/**
 * Replaces secret values in a stream of bytes, however it is cut into pieces. Values that overlap or touch become one
 * mask. It holds back only an end that may be the beginning of a value.
 */
export class OutputMask {
  readonly #patterns: readonly Buffer[]
  #held = Buffer.alloc(0)
  /** 1 for each held byte that belongs to a value. */
  #hidden = new Uint8Array(0)
  #isInMask = false

  constructor(values: readonly string[]) {
    this.#patterns = [...new Set(values.flatMap(listForms))].filter(form => form !== '').map(form => Buffer.from(form))
  }

  write(piece: Buffer): Buffer {
    if (this.#patterns.length === 0) return piece
    const bytes = Buffer.concat([this.#held, piece])
    const hidden = new Uint8Array(bytes.length)
    hidden.set(this.#hidden)
    let end = bytes.length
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
    for (let at = 0; at < end; ) {
      const isHidden = this.#hidden[at] === 1
      const change = this.#hidden.indexOf(isHidden ? 0 : 1, at)
      const next = change < 0 ? end : Math.min(change, end)
      if (!isHidden) parts.push(this.#held.subarray(at, next))
      else if (!this.#isInMask) parts.push(Buffer.from(MASK))
      this.#isInMask = isHidden
      at = next
    }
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
    ...(value.length >= LINE_CHARS_MIN ? [Buffer.from(value).toString('base64')] : []),
  ]
}

/** Returns where the longest end of `bytes` starts that is the beginning of the pattern, or else their length. */
function findBeginning(bytes: Buffer, pattern: Buffer): number {
  const first = pattern[0]!
  let at = bytes.indexOf(first, Math.max(0, bytes.length - pattern.length + 1))
  while (at >= 0 && pattern.compare(bytes, at, bytes.length, 0, bytes.length - at) !== 0)
    at = bytes.indexOf(first, at + 1)
  return at < 0 ? bytes.length : at
}
