import type { TurnScheduler } from '../h2/index.ts'

/** About so many streams of clients that have gone are ended in one turn of the event loop. */
export const ENDED_PER_TURN = 256

interface Departure {
  readonly streamCount: number
  end(): void
}

/**
 * Spreads the end of many HTTP/2 connections over turns of the event loop. A client that dies may leave tens of thousands
 * of streams, and all other requests would wait while those end. A connection waits here at most twice.
 */
export class Departures {
  readonly #turns: Pick<TurnScheduler, 'add'>
  readonly #waiting: Departure[] = []
  #ended = 0

  constructor(turns: Pick<TurnScheduler, 'add'>) {
    this.#turns = turns
  }

  /** Calls `end` now, or in a later turn if this one has had its share. */
  add(streamCount: number, end: () => void): void {
    if (streamCount > 0 && this.#ended >= ENDED_PER_TURN) this.#waiting.push({ streamCount, end })
    else this.#run({ streamCount, end })
  }

  flush(): void {
    this.#ended = 0
    while (this.#ended < ENDED_PER_TURN && this.#waiting.length > 0) this.#run(this.#waiting.shift()!)
  }

  #run({ streamCount, end }: Departure): void {
    if (this.#ended === 0 && streamCount > 0) this.#turns.add(this)
    this.#ended += streamCount
    end()
  }
}
