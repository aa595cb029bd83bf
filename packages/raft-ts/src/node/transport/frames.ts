import { RaftNodeError } from '../errors.ts'

/**
 * A connection carries frames: [payload length u32][type u8][payload], little-endian. The first frame is a hello. TCP
 * provides ordering and integrity.
 */

const HEAD_BYTES = 5

/** The frame types. Their numbers must never change. */
export const FRAME = {
  hello: 1,
  messages: 2,
  /** A keep-alive from the receiver of messages. */
  alive: 3,
  snapshotHead: 4,
  snapshotPiece: 5,
  snapshotEnd: 6,
  /** The receiver has accepted a snapshot. */
  accepted: 7,
  /** The receiver has rejected a snapshot. The payload gives the reason. */
  refused: 8,
} as const

/** A received frame. */
export interface Frame {
  readonly type: number
  readonly payload: Buffer
}

/** Encodes the header of a frame. */
export function frameHead(type: number, payloadBytes: number): Buffer {
  const head = Buffer.allocUnsafe(HEAD_BYTES)
  head.writeUInt32LE(payloadBytes, 0)
  head[4] = type
  return head
}

/** Splits a byte stream into frames. */
export class FrameReader {
  #maxBytes: number
  #parts: Buffer[] = []
  #bytes = 0
  /** The number of buffered bytes that the next parsing attempt needs. */
  #needed = HEAD_BYTES

  /** @param maxBytes longer frames end the connection */
  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes
  }

  /** Sets the frame limit. A peer may send longer frames after its hello. */
  allow(maxBytes: number): void {
    this.#maxBytes = maxBytes
  }

  /**
   * Buffers a chunk and delivers the complete frames one at a time, because each may change the size limit.
   *
   * @throws {RaftNodeError} `RAFT_BAD_PEER` when a frame is too long
   */
  push(chunk: Buffer, onFrame: (frame: Frame) => void): void {
    this.#parts.push(chunk)
    this.#bytes += chunk.length
    if (this.#bytes < this.#needed) return
    const bytes = this.#parts.length === 1 ? chunk : Buffer.concat(this.#parts, this.#bytes)
    let at = 0
    this.#needed = HEAD_BYTES
    while (at + HEAD_BYTES <= bytes.length) {
      const length = bytes.readUInt32LE(at)
      if (length > this.#maxBytes) throw tooLong(length, this.#maxBytes)
      const end = at + HEAD_BYTES + length
      if (end > bytes.length) {
        this.#needed = HEAD_BYTES + length
        break
      }
      onFrame({ type: bytes[at + 4]!, payload: bytes.subarray(at + HEAD_BYTES, end) })
      at = end
    }
    this.#parts = at === bytes.length ? [] : [bytes.subarray(at)]
    this.#bytes = bytes.length - at
  }
}

function tooLong(length: number, maxBytes: number): RaftNodeError {
  const message = `A peer announced a frame of ${length} bytes, more than ${maxBytes}: is it a raft node at all?`
  return new RaftNodeError(message, { code: 'RAFT_BAD_PEER' })
}
