import type { Settings } from './settings.ts'

/** The minimum election timeout T of one node. It doubles after a short term, and is normal again after a long one (rule E12). */
export class ElectionTimeout {
  readonly #settings: Settings
  #ticks: number
  /** For how many ticks this node has had a leader in the current term. */
  #ledTicks = 0

  constructor(settings: Settings) {
    this.#settings = settings
    this.#ticks = settings.electionTicks
  }

  get ticks(): number {
    return this.#ticks
  }

  /** Counts a tick with a leader. Returns true if that has shortened the timeout. */
  tickWithLeader(): boolean {
    this.#ledTicks++
    return this.#ledTicks === this.#settings.electionBackoff?.longTermTicks && this.#normalize()
  }

  /** Takes note that the leader's process has exited. Returns true if that has shortened the timeout. */
  noteExit(): boolean {
    this.excuseTerm()
    return this.#normalize()
  }

  /** Takes note that the term ends for a reason that a longer timeout would not have prevented. */
  excuseTerm(): void {
    this.#ledTicks = 0
  }

  endTerm(): void {
    const backoff = this.#settings.electionBackoff
    if (backoff !== undefined && this.#ledTicks > 0 && this.#ledTicks < backoff.longTermTicks)
      this.#ticks = Math.min(2 * this.#ticks, backoff.electionTicksMax)
    this.#ledTicks = 0
  }

  #normalize(): boolean {
    const wasLonger = this.#ticks > this.#settings.electionTicks
    this.#ticks = this.#settings.electionTicks
    return wasLonger
  }
}
