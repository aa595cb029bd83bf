import { NO_ENTRIES, withEntry, withoutEntry } from '@waiter/base'

/** The value that represents an unlimited timeout in load reports: 30 days. */
const SILENCE_MS_MAX = 30 * 86_400_000
/**
 * Up to this many timeout values stay in the map with a count of 0, so that a typical request only updates an entry
 * instead of inserting one.
 */
const UNUSED_MAX = 16

/**
 * Counts a service's open requests by their timeout: how long the request's token or headers allow the instance to send
 * nothing.
 */
export class AllowedSilences {
  #counts: ReadonlyMap<number, number> = NO_ENTRIES

  add(silenceMs: number): void {
    this.#counts = withEntry(this.#counts, silenceMs, (this.#counts.get(silenceMs) ?? 0) + 1)
  }

  remove(silenceMs: number): void {
    const count = (this.#counts.get(silenceMs) ?? 1) - 1
    if (count === 0 && this.#counts.size > UNUSED_MAX) this.#counts = withoutEntry(this.#counts, silenceMs)
    else this.#counts = withEntry(this.#counts, silenceMs, count)
  }

  /** The longest timeout of any open request, or 0 if there is none. */
  get longestMs(): number {
    let longestMs = 0
    for (const [silenceMs, count] of this.#counts) if (count > 0) longestMs = Math.max(longestMs, silenceMs)
    return Math.min(longestMs, SILENCE_MS_MAX)
  }
}
