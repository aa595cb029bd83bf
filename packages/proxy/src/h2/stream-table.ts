import type { Http2Stream } from './stream.ts'

const INITIAL_SLOTS = 16

/**
 * A hash table of a connection's streams, keyed by id, with open addressing.
 *
 * A `Map` is too slow here. With this much churn, its discarded backing tables stay linked and keep closed streams
 * alive through minor garbage collections. That was measured at a third of the CPU time.
 */
export class StreamTable {
  #slots: (Http2Stream | null)[] = new Array<Http2Stream | null>(INITIAL_SLOTS).fill(null)
  #mask = INITIAL_SLOTS - 1
  #count = 0

  get size(): number {
    return this.#count
  }

  get(id: number): Http2Stream | undefined {
    for (let slot = this.#homeOf(id); ; slot = (slot + 1) & this.#mask) {
      const stream = this.#slots[slot]!
      if (stream === null) return undefined
      if (stream.id === id) return stream
    }
  }

  /** Adds a stream whose id is not yet in the table. */
  add(stream: Http2Stream): void {
    // Keep the table at most half full, so that probe sequences are short and always end at a free slot.
    if (this.#count * 2 > this.#mask) this.#grow()
    this.#put(stream)
    this.#count += 1
  }

  /** Removes a stream. Returns false if it was not in the table. */
  delete(id: number): boolean {
    let slot = this.#homeOf(id)
    while (this.#slots[slot] !== null && this.#slots[slot]!.id !== id) slot = (slot + 1) & this.#mask
    if (this.#slots[slot] === null) return false
    this.#count -= 1
    this.#slots[slot] = null
    this.#closeGap(slot)
    return true
  }

  /** Returns a copy of the streams, so the table may change during iteration. */
  snapshot(): Http2Stream[] {
    return this.#slots.filter(stream => stream !== null)
  }

  /**
   * Returns the hash table slot at which the search for a stream id starts. Stream ids increase by two, so every other
   * slot stays free, which keeps searches short.
   */
  #homeOf(id: number): number {
    return id & this.#mask
  }

  #put(stream: Http2Stream): void {
    let slot = this.#homeOf(stream.id)
    while (this.#slots[slot] !== null) slot = (slot + 1) & this.#mask
    this.#slots[slot] = stream
  }

  /** Shifts displaced entries back into the gap, so that no probe sequence is broken. */
  #closeGap(gap: number): void {
    let free = gap
    for (let slot = (gap + 1) & this.#mask; this.#slots[slot] !== null; slot = (slot + 1) & this.#mask) {
      const stream = this.#slots[slot]!
      const distanceFromHome = (slot - this.#homeOf(stream.id)) & this.#mask
      const distanceFromFree = (slot - free) & this.#mask
      if (distanceFromHome < distanceFromFree) continue
      this.#slots[free] = stream
      this.#slots[slot] = null
      free = slot
    }
  }

  #grow(): void {
    const streams = this.snapshot()
    const length = this.#slots.length * 2
    this.#slots = new Array<Http2Stream | null>(length).fill(null)
    this.#mask = length - 1
    for (const stream of streams) this.#put(stream)
  }
}
