/**
 * Counts the responses that the peer cannot have seen, because they are still buffered here.
 *
 * A transport may never be completely empty (TLS rarely is), so this uses marks. Responses before a mark are forgotten
 * once the octets up to the mark are sent. The count is at most the true count plus the responses since the mark.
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
