import type { TurnScheduler } from '../h2/index.ts'

/** The chores of one turn of the event loop have about this weight together. */
export const WEIGHT_PER_TURN = 64
/**
 * The end of an idle HTTP/1 connection takes several system calls, and a turn can end as many as two ports accept in it. A probe
 * often ends a request and its connection to the backend too. A body needs fresh memory.
 */
export const WEIGHTS: Readonly<Record<'stream' | 'connection' | 'probe' | 'bodyByte', number>> = {
  stream: 1,
  connection: 4,
  probe: 8,
  bodyByte: 1 / 1_024,
}

interface Chore {
  readonly weight: number
  run(): void
}

/**
 * Spreads work for which no client waits over turns of the event loop. A client that dies may leave thousands of connections
 * or streams to end, and hundreds of bodies may be due to be read ahead. All other requests would wait for that.
 * A connection has at most two chores for its end, one for a probe, and one for each request.
 */
export class Chores {
  readonly #turns: Pick<TurnScheduler, 'add'>
  readonly #waiting: Chore[] = []
  #done = 0

  constructor(turns: Pick<TurnScheduler, 'add'>) {
    this.#turns = turns
  }

  /** Calls `run` now, or in a later turn if this one has had its share. */
  add(weight: number, run: () => void): void {
    if (weight > 0 && this.#done >= WEIGHT_PER_TURN) this.#waiting.push({ weight, run })
    else this.#run({ weight, run })
  }

  flush(): void {
    this.#done = 0
    while (this.#done < WEIGHT_PER_TURN && this.#waiting.length > 0) this.#run(this.#waiting.shift()!)
  }

  #run({ weight, run }: Chore): void {
    if (this.#done === 0 && weight > 0) this.#turns.add(this)
    this.#done += weight
    run()
  }
}
