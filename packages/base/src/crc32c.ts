const POLYNOMIAL = 0x82f63b78
const WORD_BYTES = 4
const BLOCK_WORDS = 4
/**
 * Input shorter than this is checksummed byte by byte, because creating an `Int32Array` view to read four bytes at a
 * time would cost more than it saves.
 */
const WORDS_FROM_BYTES = 64

// The slicing-by-16 tables. `Tn[b]` is the CRC contribution of byte `b` when `n` more bytes follow it.
const [T0, T1, T2, T3, T4, T5, T6, T7, T8, T9, T10, T11, T12, T13, T14, T15] = buildTables() as unknown as readonly [
  ...[Int32Array, Int32Array, Int32Array, Int32Array, Int32Array, Int32Array, Int32Array, Int32Array],
  ...[Int32Array, Int32Array, Int32Array, Int32Array, Int32Array, Int32Array, Int32Array, Int32Array],
]

/**
 * CRC-32C (Castagnoli), the checksum of iSCSI and ext4, which detects torn and corrupt records. It processes sixteen
 * bytes at a time, because the checksum limits how fast a log is read.
 *
 * @param start the checksum of the preceding bytes, or 0 at the start
 * @example crc32c(Buffer.from('123456789')) // 0xe3069283
 */
export function crc32c(bytes: Uint8Array, start: number = 0): number {
  if (bytes.length < WORDS_FROM_BYTES) return ~addBytes(~start, bytes, 0, bytes.length) >>> 0
  const first = -bytes.byteOffset & (WORD_BYTES - 1)
  const words = new Int32Array(bytes.buffer, bytes.byteOffset + first, (bytes.length - first) >> 2)
  const end = words.length - (words.length % BLOCK_WORDS)
  const crc = addWords(addBytes(~start, bytes, 0, first), words, end)
  return ~addBytes(crc, bytes, first + end * WORD_BYTES, bytes.length) >>> 0
}

function addBytes(before: number, bytes: Uint8Array, from: number, to: number): number {
  let crc = before
  for (let at = from; at < to; at++) crc = T0[(crc ^ bytes[at]!) & 0xff]! ^ (crc >>> 8)
  return crc
}

/** Reads the words as little-endian, and so assumes a little-endian processor. */
function addWords(before: number, words: Int32Array, end: number): number {
  let crc = before
  for (let at = 0; at < end; at += BLOCK_WORDS) {
    const a = crc ^ words[at]!
    const b = words[at + 1]!
    const c = words[at + 2]!
    const d = words[at + 3]!
    crc =
      T15[a & 0xff]! ^
      T14[(a >>> 8) & 0xff]! ^
      T13[(a >>> 16) & 0xff]! ^
      T12[a >>> 24]! ^
      T11[b & 0xff]! ^
      T10[(b >>> 8) & 0xff]! ^
      T9[(b >>> 16) & 0xff]! ^
      T8[b >>> 24]! ^
      T7[c & 0xff]! ^
      T6[(c >>> 8) & 0xff]! ^
      T5[(c >>> 16) & 0xff]! ^
      T4[c >>> 24]! ^
      T3[d & 0xff]! ^
      T2[(d >>> 8) & 0xff]! ^
      T1[(d >>> 16) & 0xff]! ^
      T0[d >>> 24]!
  }
  return crc
}

function buildTables(): Int32Array[] {
  const first = new Int32Array(256).map((_, index) => {
    let value = index
    for (let bit = 0; bit < 8; bit++) value = value & 1 ? (value >>> 1) ^ POLYNOMIAL : value >>> 1
    return value
  })
  const tables = [first]
  while (tables.length < WORD_BYTES * BLOCK_WORDS) {
    const previous = tables[tables.length - 1]!
    tables.push(previous.map(value => first[value & 0xff]! ^ (value >>> 8)))
  }
  return tables
}
