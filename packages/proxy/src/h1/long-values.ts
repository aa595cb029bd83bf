/** Up to this length, it is faster to read a value byte by byte than to create a view of it. */
export const SHORT_VALUE_BYTES = 128

/**
 * Returns the offset of the first control character from `from` on, or `end` if there is none. It reads four bytes at a time,
 * because cookies and tokens can make up most of a head.
 */
export function findControl(bytes: Uint8Array, from: number, end: number): number {
  let pos = end - from > SHORT_VALUE_BYTES ? skipPlainWords(bytes, from, end) : from
  while (pos < end && bytes[pos]! >= 0x20 && bytes[pos] !== 0x7f) pos++
  return pos
}

function skipPlainWords(bytes: Uint8Array, from: number, end: number): number {
  const words = new DataView(bytes.buffer, bytes.byteOffset, end)
  let pos = from
  for (; pos + 4 <= end; pos += 4) {
    const word = words.getInt32(pos, true)
    // A subtraction sets the high bit of a byte that is less than what it subtracts. `| 0` keeps V8 in 32 bits.
    const belowSpace = (word - 0x20202020) | 0
    const del = ((word ^ 0x7f7f7f7f) - 0x01010101) | 0
    if (((belowSpace | del) & ~word & (0x80808080 | 0)) !== 0) break
  }
  return pos
}
