/** Stands for "no limit" in load reports: 30 days. */
const SILENCE_MS_MAX = 30 * 86_400_000
/** Up to this many time-outs keep their entry without a request, so that a request inserts nothing. */
const UNUSED_MAX = 16

/** Counts the open requests of a service by the silence that their token or their headers allow an instance. */
export class AllowedSilences {
  readonly #counts = new Map<number, number>()

  add(silenceMs: number): void {
    this.#counts.set(silenceMs, (this.#counts.get(silenceMs) ?? 0) + 1)
  }

  remove(silenceMs: number): void {
    const count = (this.#counts.get(silenceMs) ?? 1) - 1
    if (count === 0 && this.#counts.size > UNUSED_MAX) this.#counts.delete(silenceMs)
    else this.#counts.set(silenceMs, count)
  }

  /** 0 if no open request has such a time-out. */
  get longestMs(): number {
    let longestMs = 0
    for (const [silenceMs, count] of this.#counts) if (count > 0) longestMs = Math.max(longestMs, silenceMs)
    return Math.min(longestMs, SILENCE_MS_MAX)
  }
}
