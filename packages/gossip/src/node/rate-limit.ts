/**
 * The maximum number of source addresses that get their own packet counter. All further addresses share one counter.
 */
const SOURCES_MAX = 1_024

/** Limits the packets per second from each source address. It applies before all other checks. */
export class RateLimit {
  readonly #perSecondMax: number
  #second = 0
  #counts = new Map<string, number>()
  #shared = 0

  constructor(perSecondMax: number) {
    this.#perSecondMax = perSecondMax
  }

  admits(source: string, nowMs: number): boolean {
    const second = Math.floor(nowMs / 1_000)
    if (second !== this.#second) {
      this.#second = second
      this.#counts.clear()
      this.#shared = 0
    }
    const known = this.#counts.get(source)
    if (known === undefined && this.#counts.size >= SOURCES_MAX) return ++this.#shared <= this.#perSecondMax
    const count = (known ?? 0) + 1
    this.#counts.set(source, count)
    return count <= this.#perSecondMax
  }
}
