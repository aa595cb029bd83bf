/**
 * Counts replies to the HTTP/2 peer, such as acknowledgements, resets and stream ends, that the peer cannot have seen
 * because they are still in our write buffer.
 *
 * The count cannot simply be reset when that buffer is empty, because it may never be (with TLS it rarely is). So this
 * class marks a byte offset, and replies before the mark stop counting once all bytes up to it are sent. The count can
 * be too high by the number of replies since the mark.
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
