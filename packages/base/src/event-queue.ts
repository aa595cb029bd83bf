import { Heap } from './heap.ts'

/** An event that is scheduled at a virtual time. */
export interface QueuedEvent {
  readonly atMs: number
  readonly sequence: number
  readonly run: () => void
}

/** A queue of simulator events, ordered by virtual time and then by the order in which they were scheduled. */
export class EventQueue {
  readonly #heap = new Heap(isBefore)
  #sequence = 0

  get size(): number {
    return this.#heap.size
  }

  push(atMs: number, run: () => void): void {
    this.#heap.push({ atMs, sequence: this.#sequence++, run })
  }

  pop(): QueuedEvent | undefined {
    return this.#heap.pop()
  }
}

function isBefore(a: QueuedEvent, b: QueuedEvent): boolean {
  return a.atMs < b.atMs || (a.atMs === b.atMs && a.sequence < b.sequence)
}
