/** A rate limiter that allows bursts of `burst` events and an average of `perSecond`. The caller supplies the time. */
export class TokenBucket {
  readonly #burst: number
  readonly #perMs: number
  #tokens: number
  #filledAtMs = 0

  constructor(burst: number, perSecond: number) {
    this.#burst = burst
    this.#perMs = perSecond / 1000
    this.#tokens = burst
  }

  /** Takes one token. Returns false if the bucket is empty. */
  take(nowMs: number): boolean {
    if (this.#tokens < 1) this.#refill(nowMs)
    if (this.#tokens < 1) return false
    if (this.#tokens === this.#burst) this.#filledAtMs = nowMs
    this.#tokens -= 1
    return true
  }

  /**
   * Adds the tokens that have accrued since the last refill. It runs only when the bucket is empty, so it costs nothing
   * for peers that stay within the burst limit.
   */
  #refill(nowMs: number): void {
    const gained = Math.max(0, nowMs - this.#filledAtMs) * this.#perMs
    this.#tokens = Math.min(this.#burst, this.#tokens + gained)
    this.#filledAtMs = nowMs
  }
}
