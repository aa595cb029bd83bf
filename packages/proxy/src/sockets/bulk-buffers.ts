const BUFFER_BYTES = 128 * 1024
/**
 * The number of free buffers that the pool keeps. They total 8 MiB, enough for as many streams as one core can serve.
 */
const SPARES_MAX = 64

/**
 * A pool of buffers for large bodies. They are reused because allocating is expensive: each new buffer costs 32 page
 * faults, and a few hundred new buffers trigger a garbage collection.
 */
export class BulkBuffers {
  readonly #spares: Buffer[] = []

  take(): Buffer {
    return this.#spares.pop() ?? Buffer.allocUnsafeSlow(BUFFER_BYTES)
  }

  /** Returns a buffer to the pool. No read or write may still be using it. */
  giveBack(buffer: Buffer): void {
    if (this.#spares.length < SPARES_MAX) this.#spares.push(buffer)
  }
}
