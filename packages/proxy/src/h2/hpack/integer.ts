/**
 * The largest HPACK integer that is decoded. No accepted length or index is larger, so a larger one is an attack or an
 * error.
 */
const INTEGER_MAX = 2 ** 28
/** The maximum number of octets after the prefix. RFC 7541 §5.1 allows this limit. */
const CONTINUATIONS_MAX = 5

/** Why `readInteger` returned a negative number. */
export const IntegerFault = { TRUNCATED: -1, TOO_LARGE: -2 } as const

/** Reads HPACK integers. The end offset is stored in a field, so that no result object is allocated. */
export class IntegerReader {
  /** The offset after the last integer that was read. */
  end = 0

  /** Reads the integer whose `prefixBits`-bit prefix is in `bytes[at]`. Returns the value or an `IntegerFault`. */
  read(bytes: Uint8Array, at: number, limit: number, prefixBits: number): number {
    if (at >= limit) return IntegerFault.TRUNCATED
    const mask = (1 << prefixBits) - 1
    let value = bytes[at]! & mask
    let pos = at + 1
    if (value < mask) {
      this.end = pos
      return value
    }
    for (let i = 0; i < CONTINUATIONS_MAX; i++) {
      if (pos >= limit) return IntegerFault.TRUNCATED
      const octet = bytes[pos++]!
      // Multiply instead of shifting, because a shift by 28 bits could overflow a 32-bit integer.
      value += (octet & 0x7f) * 2 ** (7 * i)
      if (value > INTEGER_MAX) return IntegerFault.TOO_LARGE
      if (octet < 0x80) {
        this.end = pos
        return value
      }
    }
    return IntegerFault.TOO_LARGE
  }
}

/** Writes an integer of at most 6 bytes, with `pattern` in the bits above the prefix. Returns the offset after it. */
export function writeInteger(out: Uint8Array, at: number, value: number, prefixBits: number, pattern: number): number {
  const mask = (1 << prefixBits) - 1
  if (value < mask) {
    out[at] = pattern | value
    return at + 1
  }
  out[at] = pattern | mask
  let pos = at + 1
  let rest = value - mask
  while (rest >= 0x80) {
    out[pos++] = (rest & 0x7f) | 0x80
    rest >>>= 7
  }
  out[pos++] = rest
  return pos
}
