/** A chunk has at most this size, so a longer line is split. */
export const CHUNK_BYTES_MAX: number = 16 * 1024
const LINE_FEED = 0x0a
const CHARACTER_BYTES_MAX = 4

/** One or more complete lines of output (`text`), and the byte offset at which the next line begins (`end`). */
export interface Lines {
  readonly text: string
  readonly end: number
}

/** Splits output at line feeds. An unfinished last line is included only if `isComplete`. */
export function* splitLines(bytes: Buffer, from: number, isComplete: boolean): Iterable<Lines> {
  for (let start = from; start < bytes.length;) {
    const feed = bytes.subarray(start, start + CHUNK_BYTES_MAX).lastIndexOf(LINE_FEED)
    const isLong = bytes.length - start > CHUNK_BYTES_MAX
    if (feed < 0 && !isLong && !isComplete) return
    const textEnd = feed >= 0 ? start + feed : findCharacterStart(bytes, start + CHUNK_BYTES_MAX)
    const end = bytes[textEnd] === LINE_FEED ? textEnd + 1 : textEnd
    yield { text: bytes.toString('utf8', start, textEnd), end }
    start = end
  }
}

/** Returns the offset of the first complete line in bytes that were read from the middle of a file. */
export function findLineStart(bytes: Buffer): number {
  return bytes.subarray(0, CHUNK_BYTES_MAX).indexOf(LINE_FEED) + 1
}

function findCharacterStart(bytes: Buffer, offset: number): number {
  if (offset >= bytes.length) return bytes.length
  for (let at = offset; at > offset - CHARACTER_BYTES_MAX; at--) if (((bytes[at] ?? 0) & 0xc0) !== 0x80) return at
  return offset
}
