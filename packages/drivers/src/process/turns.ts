/**
 * The number of event loop iterations between the first two instance launches of a burst. That is about how many it
 * takes to report the first instance as healthy: connect, send the health check, read the response, review the service,
 * and notify the routers.
 */
const FIRST_GAP_TURNS = 8

/**
 * Spreads tasks over the turns of the event loop, in order, so that timers and sockets are served in between.
 *
 * The first tasks of a burst are several turns apart, so their results do not wait behind the next tasks. A turn without other
 * work takes microseconds. The gaps shrink, and later tasks share a turn, which takes less time in total.
 */
export class Turns {
  readonly #perTurnMax: number
  readonly #waiting: (() => void)[] = []
  #isRunning = false
  /** The number of event loop iterations that have run tasks since the current burst of tasks began. */
  #steps = 0
  #gapTurns = 0

  constructor(perTurnMax: number) {
    this.#perTurnMax = perTurnMax
  }

  /** Resolves in the event loop iteration in which the caller may run its task. */
  next(): Promise<void> {
    if (!this.#isRunning) setImmediate(this.#run)
    this.#isRunning = true
    return new Promise(resolve => this.#waiting.push(resolve))
  }

  readonly #run = (): void => {
    if (this.#gapTurns > 0) this.#gapTurns -= 1
    else if (this.#waiting.length > 0) this.#step()
    else {
      this.#isRunning = false
      this.#steps = 0
      return
    }
    setImmediate(this.#run)
  }

  #step(): void {
    const count = Math.min(Math.max(1, this.#steps - FIRST_GAP_TURNS), this.#perTurnMax)
    for (const resume of this.#waiting.splice(0, count)) resume()
    this.#gapTurns = Math.floor(FIRST_GAP_TURNS / 4 ** this.#steps)
    this.#steps += 1
  }
}
