/** A stream of messages. */
export interface Source {
  pause(): unknown
  resume(): unknown
}

/** After this many pauses in one burst, each stream may deliver one more message per event loop iteration. */
const PAUSES_PER_STEP = 4

/**
 * Pauses a source that delivers a burst of work until the next event loop turn, so that timers and other sockets are
 * served in between. The limit grows with the length of the burst and the number of its sources, because fewer turns
 * take less total time.
 */
export class TurnLimit {
  readonly #first: number
  readonly #counts = new Map<Source, number>()
  #paused: Source[] = []
  #pauses = 0

  constructor(first: number) {
    this.#first = first
  }

  /** Counts a message that causes work. */
  count(source: Source): void {
    if (this.#counts.size === 0) setImmediate(() => this.#endTurn())
    const count = (this.#counts.get(source) ?? 0) + 1
    this.#counts.set(source, count)
    if (count < this.#first + Math.floor(this.#pauses / PAUSES_PER_STEP)) return
    source.pause()
    this.#paused.push(source)
  }

  #endTurn(): void {
    const paused = this.#paused
    this.#paused = []
    this.#pauses = paused.length === 0 ? 0 : this.#pauses + paused.length
    this.#counts.clear()
    for (const source of paused) source.resume()
  }
}
