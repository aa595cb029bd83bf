const BUFFER_BYTES = 128 * 1024
/** The spare buffers total 8 MiB, enough for as many streams as one core can serve. */
const SPARES_MAX = 64

/**
 * A pool of buffers for long bodies. Each new buffer costs 32 page faults, and every few hundred cost a garbage
 * collection.
 */
export class BulkBuffers {
  readonly #spares: Buffer[] = []

  take(): Buffer {
    return this.#spares.pop() ?? Buffer.allocUnsafeSlow(BUFFER_BYTES)
  }

  /** Takes back a buffer that is no longer read or written. */
  giveBack(buffer: Buffer): void {
    if (this.#spares.length < SPARES_MAX) this.#spares.push(buffer)
  }
}
