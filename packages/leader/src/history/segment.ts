/**
 * The content of a history file. Numbers of fixed size have four bytes, and are little-endian.
 *
 * - The head: the length of the index in bytes, and the index's CRC-32C.
 * - The index: for each key of each series the key's hash, and the series' offset and length.
 * - Each series: the CRC-32C of the rest, the length of the label, the label, and the rows.
 *
 * So the rows of one service can be read and checked without the rest of the file.
 */
import { crc32c } from '@waiter/base'
import { hashText } from '@waiter/slots'
import { ByteWriter } from './bytes.ts'
import { keysOf } from './series.ts'

export const HEAD_BYTES = 8
const ENTRY_BYTES = 12

export class DamagedFile extends Error {
  constructor() {
    super('a file of the statistics does not match its checksum')
  }
}

/** A series whose label and rows are still encoded. */
export interface StoredSeries {
  readonly labelJson: string
  readonly rows: Uint8Array
}

export interface Extent {
  readonly offset: number
  readonly length: number
}

/** Collects the series of a new file. */
export class SegmentBuilder {
  readonly #rowsByLabel = new Map<string, ByteWriter>()

  /** Returns the writer to which the rows of a series are appended. */
  rowsOf(labelJson: string): ByteWriter {
    return this.#rowsByLabel.getOrInsertComputed(labelJson, () => new ByteWriter())
  }

  /** @param pause is awaited after each series, so that the caller can let other work run */
  async build(pause: () => Promise<void> | undefined): Promise<Buffer> {
    const parts: { labelJson: string; rows: ByteWriter; length: number; keys: string[] }[] = []
    for (const [labelJson, rows] of this.#rowsByLabel) {
      const length = HEAD_BYTES + Buffer.byteLength(labelJson) + rows.bytes.length
      parts.push({ labelJson, rows, length, keys: keysOf(JSON.parse(labelJson)) })
      await pause()
    }
    const indexEnd = parts.reduce((sum, { keys }) => sum + keys.length * ENTRY_BYTES, HEAD_BYTES)
    const file = Buffer.allocUnsafeSlow(parts.reduce((sum, { length }) => sum + length, indexEnd))
    let [at, offset] = [HEAD_BYTES, indexEnd]
    for (const { labelJson, rows, length, keys } of parts) {
      for (const key of keys) for (const value of [hashText(key), offset, length]) at = file.writeUInt32LE(value, at)
      const series = file.subarray(offset, offset + length)
      const labelBytes = series.write(labelJson, HEAD_BYTES)
      series.set(rows.bytes, HEAD_BYTES + labelBytes)
      series.writeUInt32LE(labelBytes, 4)
      series.writeUInt32LE(crc32c(series.subarray(4)), 0)
      offset += length
      await pause()
    }
    file.writeUInt32LE(indexEnd - HEAD_BYTES, 0)
    file.writeUInt32LE(crc32c(file.subarray(HEAD_BYTES, indexEnd)), 4)
    return file
  }
}

/** Returns the length of head and index together, from a file's first bytes. @throws DamagedFile */
export function indexEndOf(start: Buffer, fileBytes: number): number {
  const end = start.length < HEAD_BYTES ? Number.POSITIVE_INFINITY : HEAD_BYTES + start.readUInt32LE(0)
  if (end > fileBytes || end === HEAD_BYTES) throw new DamagedFile()
  return end
}

/** Checks the index at the start of a file, and returns it. @throws DamagedFile */
export function readIndex(start: Buffer): Buffer {
  const index = start.subarray(HEAD_BYTES, indexEndOf(start, start.length))
  if (crc32c(index) !== start.readUInt32LE(4)) throw new DamagedFile()
  return index
}

/** Returns where the series with one of these hashes are, each once. Without hashes it returns all. */
export function findExtents(index: Buffer, hashes?: ReadonlySet<number>): Extent[] {
  const extents: Extent[] = []
  for (let at = 0; at < index.length; at += ENTRY_BYTES) {
    if (hashes?.has(index.readUInt32LE(at)) === false) continue
    const offset = index.readUInt32LE(at + 4)
    if (offset !== extents.at(-1)?.offset) extents.push({ offset, length: index.readUInt32LE(at + 8) })
  }
  return extents
}

/** @throws DamagedFile */
export function readSeries(bytes: Buffer): StoredSeries {
  if (bytes.length <= HEAD_BYTES || crc32c(bytes.subarray(4)) !== bytes.readUInt32LE(0)) throw new DamagedFile()
  const rowsAt = HEAD_BYTES + bytes.readUInt32LE(4)
  return { labelJson: bytes.toString('utf8', HEAD_BYTES, rowsAt), rows: bytes.subarray(rowsAt) }
}

/** Checks and yields the series of a whole file, one at a time. @throws DamagedFile */
export function* readSegment(file: Buffer): Generator<StoredSeries> {
  for (const { offset, length } of findExtents(readIndex(file)))
    yield readSeries(file.subarray(offset, offset + length))
}
