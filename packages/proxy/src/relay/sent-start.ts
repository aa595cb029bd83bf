import type { HeaderField } from '../h2/index.ts'

/**
 * How many bytes of a request body are kept, until the response begins, for a retry on an HTTP/2 backend. A retry
 * rarely needs more: a backend that has not processed the request has not enlarged the stream's flow-control window,
 * which is 64 KiB by default.
 */
const KEPT_BYTES_MAX = 65_536

/**
 * The start of a request as it was sent. It is kept for a retry, in case the backend reports that it did not process
 * it.
 */
export class SentStart {
  #pieces: Buffer[] = []
  #bytes = 0
  #hasEnded = false
  #trailers: readonly HeaderField[] | null = null
  #isWhole = true

  /** Whether everything that was sent is still buffered. */
  get isWhole(): boolean {
    return this.#isWhole
  }

  keep(bytes: Buffer, start: number, end: number): void {
    if (!this.#isWhole) return
    this.#bytes += end - start
    if (this.#bytes > KEPT_BYTES_MAX) this.forget()
    else this.#pieces.push(Buffer.from(bytes.subarray(start, end)))
  }

  keepEnd(trailers: readonly HeaderField[] | null): void {
    this.#hasEnded = true
    this.#trailers = trailers
  }

  /** Frees the buffer once the request can no longer be retried. */
  forget(): void {
    this.#isWhole = false
    this.#pieces = []
  }

  sendTo(sink: { sendBody(piece: Buffer): void; sendEnd(trailers: readonly HeaderField[] | null): void }): void {
    for (const piece of this.#pieces) sink.sendBody(piece)
    if (this.#hasEnded) sink.sendEnd(this.#trailers)
  }
}
