import { crc32c } from '@waiter/base'
import type { Key } from './key-value-store.ts'

export const SNAPSHOT_FORMAT = 1
export const SNAPSHOT_KIND = 'waiter-snapshot'

/** The metadata of a snapshot file. */
export interface SnapshotHeader {
  /** Name of the cluster it was taken of. */
  readonly cluster: string
  /** The release that took the snapshot. */
  readonly release: string
  /** ISO 8601. */
  readonly created: string
}

export interface SnapshotEntry {
  readonly key: Key
  readonly value: string
}

/** One line of a snapshot file. */
export function renderSnapshotEntry({ key, value }: SnapshotEntry): string {
  return `${JSON.stringify({ key, value })}\n`
}

/**
 * A copy of what a cluster keeps, as a file of lines of JSON: a header that says how many entries follow, the entries, and
 * the CRC-32C of everything before.
 *
 * @param lines the entries by `renderSnapshotEntry`, cut anywhere
 */
export async function* frameSnapshot(
  header: SnapshotHeader & { readonly entries: number },
  lines: Iterable<Uint8Array> | AsyncIterable<Uint8Array>,
): AsyncGenerator<Uint8Array> {
  const head = Buffer.from(`${JSON.stringify({ kind: SNAPSHOT_KIND, format: SNAPSHOT_FORMAT, ...header })}\n`)
  let checksum = crc32c(head)
  yield head
  for await (const piece of lines) {
    checksum = crc32c(piece, checksum)
    yield piece
  }
  yield Buffer.from(`{"crc32c":"${renderChecksum(checksum)}"}\n`)
}

/** Formats a checksum for the last line of a file. */
export function renderChecksum(checksum: number): string {
  return checksum.toString(16).padStart(8, '0')
}
