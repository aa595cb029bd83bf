import { storeLimit } from './errors.ts'
import type { Key, Write } from './key-value-store.ts'

/** The longest key, in bytes of UTF-8. */
export const KEY_BYTES_MAX = 512

/** The largest value, in bytes of UTF-8. */
export const VALUE_BYTES_MAX: number = 2 ** 20

/** The limit on changes queued for a watcher. Exceeding it ends the watch. */
export const WATCH_QUEUE_CHANGES_MAX = 10_000

/** The limit on bytes queued for a watcher. Exceeding it ends the watch, unless only one change is queued. */
export const WATCH_QUEUE_BYTES_MAX: number = 64 * 2 ** 20

/** @throws {WaiterError} `WTR_STORE_LIMIT` unless the key is 1–512 bytes of UTF-8 */
export function checkKey(key: Key): void {
  const bytes = Buffer.byteLength(key)
  if (bytes === 0 || bytes > KEY_BYTES_MAX) {
    throw storeLimit(`A key must have 1 to ${KEY_BYTES_MAX} bytes; this one has ${bytes}.`)
  }
  if (!key.isWellFormed()) throw storeLimit('A key must be well-formed Unicode: this one has half a surrogate pair.')
}

/** @throws {WaiterError} `WTR_STORE_LIMIT` unless the value is at most 1 MiB of UTF-8 */
export function checkValue(value: string): void {
  const bytes = Buffer.byteLength(value)
  if (bytes > VALUE_BYTES_MAX) throw storeLimit(`A value has at most ${VALUE_BYTES_MAX} bytes; this one has ${bytes}.`)
  if (!value.isWellFormed())
    throw storeLimit('A value must be well-formed Unicode: this one has half a surrogate pair.')
}

/** The limit on the keys and values of one atomic write, in bytes of UTF-8. They must fit into one log entry. */
export const WRITES_BYTES_MAX: number = 12 * 2 ** 20

/** @throws {WaiterError} `WTR_STORE_LIMIT` if any write, or their total, exceeds its limit */
export function checkWrites(writes: readonly Write[]): void {
  for (const { key, value } of writes) {
    checkKey(key)
    if (value !== undefined) checkValue(value)
  }
  const bytes = bytesOf(writes)
  if (writes.length === 0 || new Set(writes.map(({ key }) => key)).size < writes.length)
    throw storeLimit('Writes that belong together are at least one, and of each key one.')
  if (bytes > WRITES_BYTES_MAX)
    throw storeLimit(`Writes that belong together have at most ${WRITES_BYTES_MAX} bytes; these have ${bytes}.`)
}

/** Returns the total size of the keys and values. */
export function bytesOf(writes: readonly Pick<Write, 'key' | 'value'>[]): number {
  const WRITE_HEAD_BYTES = 32
  return writes.reduce(
    (sum, { key, value = '' }) => sum + WRITE_HEAD_BYTES + Buffer.byteLength(key) + Buffer.byteLength(value),
    0,
  )
}

/** Splits writes into batches of at most `bytesMax`. A larger write gets a batch of its own. */
export function divideWrites(writes: readonly Write[], bytesMax: number): readonly (readonly Write[])[] {
  const pieces: Write[][] = []
  let bytes = Number.POSITIVE_INFINITY
  for (const write of writes) {
    bytes += bytesOf([write])
    if (bytes > bytesMax) {
      pieces.push([])
      bytes = bytesOf([write])
    }
    pieces.at(-1)?.push(write)
  }
  return pieces
}

/** The limit on writes waiting for a disk or for other nodes. Further writes are rejected immediately. */
export const WRITES_QUEUED_MAX = 10_000
