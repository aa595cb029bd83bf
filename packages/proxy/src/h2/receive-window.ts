/** How much the peer may still send, for one stream or the whole connection (RFC 9113 §5.2). */
export class ReceiveWindow {
  readonly #bytesMax: number
  #available: number
  #owed = 0

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax
    this.#available = bytesMax
  }

  /** Charges received bytes to the window. Returns false if the peer has exceeded it. */
  take(bytes: number): boolean {
    if (bytes > this.#available) return false
    this.#available -= bytes
    return true
  }

  /** Lets the peer send `bytes` more than the window's size. The caller announces them. */
  widen(bytes: number): void {
    this.#available += bytes
  }

  /** Marks octets as consumed. Returns the increment to announce, or 0 if it is still too small for a WINDOW_UPDATE. */
  credit(bytes: number): number {
    this.#owed += bytes
    if (this.#owed * 2 < this.#bytesMax) return 0
    const increment = this.#owed
    this.#owed = 0
    this.#available += increment
    return increment
  }
}
