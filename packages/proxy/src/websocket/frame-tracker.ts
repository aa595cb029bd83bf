const OPCODE_MASK = 0x0f
const LENGTH_MASK = 0x7f
const MASKED = 0x80
const CLOSE = 8
const LENGTH_IN_2_BYTES = 126
const LENGTH_IN_8_BYTES = 127
const MASK_BYTES = 4

/**
 * Tracks the frame boundaries in one direction of a WebSocket (RFC 6455 §5.2). It reads only lengths and skips
 * payloads, so it buffers nothing and works with any extension.
 */
export class FrameTracker {
  /** The bytes of the current frame's header that have arrived. */
  #headerBytes = 0
  /** The length of the current header, which is known after its first two bytes. */
  #headerLength = 2
  #lengthBytes = 0
  #opcode = 0
  #payload = 0
  /** The remaining payload bytes of the current frame. */
  #remaining = 0
  #isLost = false
  /** Whether a close frame has started. No frame may follow it. */
  hasClosed = false

  /** Whether the stream appears to be between two frames, so that a frame may be inserted. */
  get isAtBoundary(): boolean {
    return this.#headerBytes === 0 && this.#remaining === 0 && !this.#isLost
  }

  /**
   * Consumes the next bytes of the stream.
   *
   * @param stopsAtBoundary stop after the current frame
   * @returns the offset after the last consumed byte
   */
  advance(bytes: Uint8Array, start: number, end: number, stopsAtBoundary: boolean): number {
    let pos = start
    while (pos < end) {
      if (stopsAtBoundary && this.isAtBoundary) return pos
      if (this.#isLost) return end
      if (this.#remaining > 0) {
        const step = Math.min(this.#remaining, end - pos)
        this.#remaining -= step
        pos += step
      } else {
        this.#header(bytes[pos]!)
        pos += 1
      }
    }
    return pos
  }

  #header(byte: number): void {
    const index = this.#headerBytes
    this.#headerBytes = index + 1
    if (index === 0) {
      this.#opcode = byte & OPCODE_MASK
    } else if (index === 1) {
      const length = byte & LENGTH_MASK
      this.#lengthBytes = length === LENGTH_IN_2_BYTES ? 2 : length === LENGTH_IN_8_BYTES ? 8 : 0
      this.#payload = this.#lengthBytes === 0 ? length : 0
      this.#headerLength = 2 + this.#lengthBytes + ((byte & MASKED) === 0 ? 0 : MASK_BYTES)
    } else if (index < 2 + this.#lengthBytes) {
      this.#payload = this.#payload * 256 + byte
    }
    if (index > 0 && this.#headerBytes === this.#headerLength) this.#headerComplete()
  }

  #headerComplete(): void {
    this.#headerBytes = 0
    this.#remaining = this.#payload
    if (this.#opcode === CLOSE) this.hasClosed = true
    // No real frame has a payload this long, so these bytes are not valid WebSocket frames. Give up tracking the frame
    // boundaries.
    if (!Number.isSafeInteger(this.#payload)) this.#isLost = true
  }
}
