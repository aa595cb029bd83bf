import { crc32c, err, ok, type Result } from '@waiter/base'

/** One chunk of a snapshot transfer. */
export interface SnapshotChunk {
  /** The offset of these bytes in the snapshot. */
  readonly offset: number
  readonly bytes: Uint8Array
  /** CRC-32C of `bytes`. */
  readonly crc32c: number
  readonly totalBytes: number
}

/** Splits an encoded state into chunks of at most `maxChunkBytes`. An empty state yields one empty chunk. */
export function* cutSnapshot(bytes: Uint8Array, maxChunkBytes: number): Generator<SnapshotChunk> {
  let offset = 0
  do {
    const piece = bytes.subarray(offset, offset + maxChunkBytes)
    yield { offset, bytes: piece, crc32c: crc32c(piece), totalBytes: bytes.length }
    offset += piece.length
  } while (offset < bytes.length)
}

/** Reassembles a snapshot from chunks in order. Duplicates are ignored, and any other error aborts the transfer. */
export class SnapshotAssembler {
  readonly #maxBytes: number
  #buffer: Uint8Array | undefined
  #length = 0

  /** @param maxBytes larger snapshots are rejected before memory is allocated */
  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes
  }

  /** Adds one chunk. The result is the whole snapshot once it is complete, and undefined until then. */
  push(chunk: SnapshotChunk): Result<Uint8Array | undefined, string> {
    if (chunk.totalBytes > this.#maxBytes) {
      return err(`a snapshot of ${chunk.totalBytes} bytes exceeds the limit of ${this.#maxBytes}`)
    }
    this.#buffer ??= new Uint8Array(chunk.totalBytes)
    if (chunk.totalBytes !== this.#buffer.length) return err('a piece belongs to another snapshot')
    if (crc32c(chunk.bytes) !== chunk.crc32c) return err(`the piece at ${chunk.offset} is damaged`)
    if (chunk.offset + chunk.bytes.length <= this.#length && this.#length > 0) return ok(this.#whole())
    if (chunk.offset !== this.#length) return err(`a piece is missing: ${this.#length} expected, ${chunk.offset} came`)
    if (chunk.offset + chunk.bytes.length > this.#buffer.length) return err('a piece reaches beyond the end')
    this.#buffer.set(chunk.bytes, chunk.offset)
    this.#length += chunk.bytes.length
    return ok(this.#whole())
  }

  #whole(): Uint8Array | undefined {
    return this.#buffer !== undefined && this.#length === this.#buffer.length ? this.#buffer : undefined
  }
}
