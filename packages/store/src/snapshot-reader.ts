import { attempt, crc32c, WaiterError } from '@waiter/base'
import { checkKey, checkValue, KEY_BYTES_MAX, VALUE_BYTES_MAX } from './limits.ts'
import {
  renderChecksum,
  SNAPSHOT_FORMAT,
  SNAPSHOT_KIND,
  type SnapshotEntry,
  type SnapshotHeader,
} from './snapshot-file.ts'

/** Matches the last line of a snapshot, such as `{"crc32c":"0a1b2c3d"}`. */
const TRAILER = /^\{"crc32c":"([0-9a-f]{8})"\}\n$/
const LINE_END = 0x0a
/** The maximum length of a line. JSON may escape a byte as six (`\u0001`), and 64 bytes cover the names and quotes. */
const LINE_BYTES_MAX = 6 * (KEY_BYTES_MAX + VALUE_BYTES_MAX) + 64

/**
 * Parses a snapshot file from chunks of any size. It keeps only one line and the keys in memory. Do not trust the
 * entries from `push` until `finish` has verified the whole file.
 */
export class SnapshotReader {
  /** The pieces of the current, incomplete line. */
  #parts: Buffer[] = []
  #partsBytes = 0
  /** The last complete line. It is the checksum trailer unless another line follows. */
  #last: Buffer | undefined
  #checksum = 0
  #head: Record<string, unknown> | undefined
  readonly #keys = new Set<string>()
  /**
   * The first error found in the file's content. It is reported only once the checksum has been verified, because if
   * the file is corrupt, the checksum mismatch is the more useful error.
   */
  #fault: unknown

  /**
   * @param bytes must not be modified afterwards
   * @returns the entries that these bytes complete
   * @throws WaiterError WTR_SNAPSHOT_CORRUPT if the file is not a snapshot; the caller can stop reading
   */
  push(bytes: Buffer): readonly SnapshotEntry[] {
    const entries: SnapshotEntry[] = []
    let from = 0
    for (let at = bytes.indexOf(LINE_END); at >= 0; at = bytes.indexOf(LINE_END, from)) {
      this.#endLine(bytes.subarray(from, at + 1), entries)
      from = at + 1
    }
    if (from < bytes.length) this.#addPart(bytes.subarray(from))
    return entries
  }

  /**
   * Checks that the file is complete and intact, and returns its header.
   *
   * @throws WaiterError WTR_SNAPSHOT_CORRUPT with the reason
   */
  finish(): SnapshotHeader {
    const checksum = this.#partsBytes > 0 ? undefined : TRAILER.exec(this.#last?.toString('latin1') ?? '')?.[1]
    if (checksum === undefined) throw corrupt('its last line is not a checksum: it is cut off, or no snapshot')
    if (checksum !== renderChecksum(this.#checksum))
      throw corrupt('its checksum does not fit: it was damaged or changed')
    if (this.#fault !== undefined) throw this.#fault
    const { cluster, release, created, entries } = this.#head ?? readHead({})
    if (entries !== this.#keys.size)
      throw corrupt(`it says that it has ${String(entries)} entries, but has ${this.#keys.size}`)
    return { cluster: String(cluster), release: String(release), created: String(created) }
  }

  /** The keys that have been read so far. */
  get keys(): ReadonlySet<string> {
    return this.#keys
  }

  #addPart(part: Buffer): void {
    this.#parts.push(part)
    this.#partsBytes += part.length
    if (this.#partsBytes > LINE_BYTES_MAX) throw corrupt('a line is longer than any entry: it is no snapshot')
  }

  #endLine(end: Buffer, entries: SnapshotEntry[]): void {
    this.#addPart(end)
    const line = this.#parts.length === 1 ? end : Buffer.concat(this.#parts)
    this.#parts = []
    this.#partsBytes = 0
    const before = this.#last
    this.#last = line
    if (before === undefined) return
    this.#checksum = crc32c(before, this.#checksum)
    if (this.#fault !== undefined) return
    try {
      this.#read(parseLine(before.toString('utf8')), entries)
    } catch (error) {
      this.#fault = error
    }
  }

  #read(line: Record<string, unknown>, entries: SnapshotEntry[]): void {
    if (this.#head === undefined) {
      this.#head = readHead(line)
      return
    }
    const entry = readEntry(line)
    if (this.#keys.has(entry.key)) throw corrupt('a key is in it twice')
    this.#keys.add(entry.key)
    entries.push(entry)
  }
}

function readHead(line: Record<string, unknown>): Record<string, unknown> {
  const { kind, format } = line
  if (kind !== SNAPSHOT_KIND) throw corrupt('it does not begin like a snapshot')
  if (format !== SNAPSHOT_FORMAT)
    throw corrupt(`its format is ${String(format)}, this Waiter reads ${SNAPSHOT_FORMAT}: use a newer one`)
  return line
}

function readEntry({ key, value }: Record<string, unknown>): SnapshotEntry {
  if (typeof key !== 'string' || typeof value !== 'string') throw corrupt('an entry has no key or no value')
  checkKey(key)
  checkValue(value)
  return { key, value }
}

function parseLine(line: string): Record<string, unknown> {
  // Invalid JSON gets the same error as JSON that is not an object.
  const parsed: unknown = attempt(() => JSON.parse(line))
  if (typeof parsed === 'object' && parsed !== null) return parsed as Record<string, unknown>
  throw corrupt('a line is not a JSON object')
}

function corrupt(why: string): WaiterError {
  return new WaiterError(`The snapshot cannot be used: ${why}.`, { code: 'WTR_SNAPSHOT_CORRUPT', status: 400 })
}
