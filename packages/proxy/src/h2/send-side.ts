import type { HeaderField } from './header-field.ts'

/** Callbacks from a sending side to its stream. */
export interface SendSideOwner {
  /** Called when END_STREAM has been queued for sending. */
  onSendEnded(): void
  /** Called when all queued data has been sent. */
  onSendDrained(): void
}

/** The sending half of one stream: its window and its queued data. */
export class SendSide {
  readonly streamId: number
  readonly owner: SendSideOwner
  /** The send window. It may become negative if the peer shrinks its initial window size (RFC 9113 §6.9.2). */
  window: number
  /** The number of queued octets. */
  bytes = 0
  /** Whether the stream ends after the queued data, so that no more may be queued. */
  isEnding = false
  trailers: readonly HeaderField[] | null = null
  isOver = false
  /** Whether the stream is in the connection's send queue. */
  isListed = false
  /** Whether the writer was told to pause and is waiting for `onSendDrained`. */
  owesDrain = false
  /** The total of bytes sent, and that total at the last stall check (-1 while nothing is queued). */
  sentBytes = 0
  watchedBytes = -1
  /** The queued data. The list is created on demand, because most streams never queue any. */
  #chunks: Buffer[] | null = null
  #firstOffset = 0

  constructor(owner: SendSideOwner, streamId: number, window: number) {
    this.owner = owner
    this.streamId = streamId
    this.window = window
  }

  /** Queues a copy of the range, because the caller may reuse it. */
  push(bytes: Buffer, start: number, end: number): void {
    if (this.#chunks === null) this.#chunks = []
    this.#chunks.push(Buffer.from(bytes.subarray(start, end)))
    this.bytes += end - start
  }

  /** Hands at most `limit` octets of the first chunk to `write`; returns how many. */
  shift(limit: number, write: (bytes: Buffer, start: number, end: number) => void): number {
    const chunks = this.#chunks!
    const chunk = chunks[0]!
    const start = this.#firstOffset
    const end = Math.min(chunk.length, start + limit)
    write(chunk, start, end)
    this.bytes -= end - start
    if (end === chunk.length) {
      chunks.shift()
      this.#firstOffset = 0
    } else {
      this.#firstOffset = end
    }
    return end - start
  }

  /** Drops the queued data. Nothing more is sent. */
  close(): void {
    this.isOver = true
    this.#chunks = null
    this.bytes = 0
    this.trailers = null
  }
}
