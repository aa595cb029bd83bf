import type { StreamWriter } from '../contract/exchange.ts'

const NO_BODY = Buffer.alloc(0)

/** The destination of a streamed response: a connection or an HTTP/2 stream. */
export interface PieceSink {
  /** The number of octets that have not been sent to the client yet. */
  readonly writableLength: number
  /** @returns true if nothing remains buffered */
  writePiece(bytes: Buffer): boolean
  endPieces(): void
}

export interface PieceWriterOptions {
  readonly sink: PieceSink
  /** True for HEAD, 204 and 304, whose responses have no body. */
  readonly isBodyless: boolean
  readonly bufferBytesMax: number
  /** Called when the response has ended normally. */
  readonly onEnd: () => void
  /** Called if the client stops reading. */
  readonly onStalled: () => void
}

/** Implements `StreamWriter` for all client protocols. */
export class PieceWriter implements StreamWriter {
  onDrain: (() => void) | null = null
  onClosed: (() => void) | null = null
  readonly #options: PieceWriterOptions
  #isOver = false
  #needsDrain = false

  constructor(options: PieceWriterOptions) {
    this.#options = options
  }

  write(piece: string | Uint8Array): boolean {
    const { sink, isBodyless, bufferBytesMax, onStalled } = this.#options
    if (this.#isOver) return false
    const bytes = typeof piece === 'string' ? Buffer.from(piece, 'utf8') : Buffer.from(piece)
    if (bytes.length === 0 || isBodyless) return true
    const isTaken = sink.writePiece(bytes)
    if (sink.writableLength > bufferBytesMax) {
      // Too much is unsent: either the code that writes the response ignores back-pressure, or the client has stopped
      // reading. Treat the client as stalled, so that the buffer stops growing.
      onStalled()
      this.gone()
      return false
    }
    this.#needsDrain = !isTaken
    return isTaken
  }

  end(): void {
    if (this.#isOver) return
    this.#isOver = true
    this.#options.sink.endPieces()
    this.#options.onEnd()
  }

  /** Called when all buffered data has been sent. */
  drained(): void {
    if (!this.#needsDrain || this.#isOver) return
    this.#needsDrain = false
    this.onDrain?.()
  }

  /** Called when the client has disconnected. */
  gone(): void {
    if (this.#isOver) return
    this.#isOver = true
    this.onClosed?.()
  }
}

/** Returns the bytes of a body that is sent in one piece. */
export function toBytes(body: string | Uint8Array | undefined): Buffer {
  if (body === undefined) return NO_BODY
  return typeof body === 'string' ? Buffer.from(body, 'utf8') : Buffer.from(body.buffer, body.byteOffset, body.length)
}
