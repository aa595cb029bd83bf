/** An object that buffers its output until the end of the event loop turn. */
export interface Flushable {
  flush(): void
}

/** The size of a pooled output buffer (slab). It holds four full DATA frames and some small ones. */
export const SLAB_BYTES: number = 68 * 1024
const SPARE_SLABS_MAX = 64

/**
 * Collects the output of all connections during one turn of the event loop. After the turn's reads, each connection
 * sends its output in one write. The scheduler also lends the memory: a connection holds a slab only while it has
 * unsent data.
 */
export class TurnScheduler {
  readonly #defer: (run: () => void) => void
  #waiting: Flushable[] = []
  #isScheduled = false
  readonly #spareSlabs: Buffer[] = []

  /** @param defer runs a function once the input of this event loop iteration is handled (`setImmediate`) */
  constructor(defer: (run: () => void) => void = run => void setImmediate(run)) {
    this.#defer = defer
  }

  /** Flushes `flushable` at the end of this event loop iteration. Add each object only once per iteration. */
  add(flushable: Flushable): void {
    this.#waiting.push(flushable)
    if (this.#isScheduled) return
    this.#isScheduled = true
    this.#defer(this.#run)
  }

  takeSlab(): Buffer {
    return this.#spareSlabs.pop() ?? Buffer.allocUnsafeSlow(SLAB_BYTES)
  }

  /** Returns unused slabs to the pool. */
  giveSlabs(slabs: readonly Buffer[]): void {
    for (const slab of slabs) if (this.#spareSlabs.length < SPARE_SLABS_MAX) this.#spareSlabs.push(slab)
  }

  readonly #run = (): void => {
    const waiting = this.#waiting
    this.#waiting = []
    this.#isScheduled = false
    let done = 0
    try {
      while (done < waiting.length) waiting[done++]!.flush()
    } finally {
      // If a callback threw, the remaining connections must still be flushed.
      while (done < waiting.length) this.add(waiting[done++]!)
    }
  }
}
