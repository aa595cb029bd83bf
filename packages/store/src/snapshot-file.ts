import { crc32c } from '@waiter/base'
import type { Key } from './key-value-store.ts'

export const SNAPSHOT_FORMAT = 1
export const SNAPSHOT_KIND = 'waiter-snapshot'

/** The metadata of a snapshot file. */
export interface SnapshotHeader {
  /** The name of the cluster that the snapshot was taken from. */
  readonly cluster: string
  /** The release that took the snapshot. */
  readonly release: string
  /** The creation time, in ISO 8601. */
  readonly created: string
}

export interface SnapshotEntry {
  readonly key: Key
  readonly value: string
}

/** Renders one entry as a line of a snapshot file. */
export function renderSnapshotEntry({ key, value }: SnapshotEntry): string {
  return `${JSON.stringify({ key, value })}\n`
}

/**
 * Writes a snapshot as JSON lines: a header with the number of entries, the entries, and a CRC-32C of all that.
 *
 * @param lines the output of `renderSnapshotEntry`, in chunks of any size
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
