/** A stream of messages. */
export interface Source {
  pause(): unknown
  resume(): unknown
}

/**
 * Each time the streams have been paused this many times during one burst, the limit on messages per stream and event
 * loop iteration rises by one.
 */
const PAUSES_PER_STEP = 4

/**
 * Limits how many messages each stream delivers per event loop iteration, by pausing the stream until the next one, so
 * that timers and other sockets are served in between. The limit grows with the length of a burst and the number of its
 * streams, because handling the burst in fewer iterations takes less total time.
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
