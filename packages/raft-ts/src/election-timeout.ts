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

  /** For how long a leader or its majority may be silent (rule E16). */
  get silenceTicks(): number {
    return Math.max(this.#ticks, this.#settings.silenceTicks ?? 0)
  }

  /** Counts a tick with a leader. Returns true if that has changed the timeout. */
  tickWithLeader(): boolean {
    this.#ledTicks++
    const { electionTicks, electionBackoff: backoff } = this.#settings
    if (backoff === undefined) return false
    const extraTicks = Math.max(0, Math.floor(backoff.extraTicks?.() || 0))
    const least = Math.min(electionTicks + extraTicks, backoff.electionTicksMax)
    return this.#set(this.#ledTicks < backoff.longTermTicks ? Math.max(this.#ticks, least) : least)
  }

  /** Takes note that the leader's process has exited. Returns true if that has shortened the timeout. */
  noteExit(): boolean {
    this.excuseTerm()
    return this.#set(this.#settings.electionTicks)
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

  #set(ticks: number): boolean {
    const isChanged = ticks !== this.#ticks
    this.#ticks = ticks
    return isChanged
  }
}
