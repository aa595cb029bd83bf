/**
 * Counts the responses that the peer cannot have seen, because they are still buffered here.
 *
 * A transport's buffer may never be empty (with TLS it rarely is), so this class sets a mark at a byte offset.
 * Responses before the mark stop counting once all bytes up to it are sent. The count can be too high by the number of
 * responses since the mark.
 */
export class UnsentAnswers {
  #older = 0
  #newer = 0
  #markBytes = 0

  get count(): number {
    return this.#older + this.#newer
  }

  add(): void {
    this.#newer += 1
  }

  /**
   * @param takenBytes the total of octets that the transport has sent
   * @param givenBytes the total of octets that were written to the transport
   */
  settle(takenBytes: number, givenBytes: number): void {
    if (takenBytes < this.#markBytes) return
    this.#older = takenBytes === givenBytes ? 0 : this.#newer
    this.#newer = 0
    this.#markBytes = givenBytes
  }
}
