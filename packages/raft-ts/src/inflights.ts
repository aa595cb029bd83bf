import { assert } from '@waiter/base'
import type { LogIndex } from './types.ts'

/**
 * Tracks the unacknowledged append messages to one follower, in a ring buffer limited by count and bytes (rule P4).
 * Only the last index of each message is kept, in increasing order.
 */
export class Inflights {
  readonly maxMessages: number
  /** The byte limit. With Infinity, only the count is limited. */
  readonly maxBytes: number
  #lastIndexes: LogIndex[] = []
  #sizes: number[] = []
  #start = 0
  #count = 0
  #bytes = 0

  constructor(maxMessages: number, maxBytes: number) {
    this.maxMessages = maxMessages
    this.maxBytes = maxBytes
  }

  get count(): number {
    return this.#count
  }

  get bytes(): number {
    return this.#bytes
  }

  get isFull(): boolean {
    return this.#count === this.maxMessages || this.#bytes >= this.maxBytes
  }

  /** Records a message that ends at `lastIndex`. The caller must check `isFull` first. */
  add(lastIndex: LogIndex, bytes: number): void {
    assert(!this.isFull, `more than ${this.maxMessages} append messages in flight`)
    const capacity = this.#lastIndexes.length
    if (this.#count === capacity) this.#grow()
    const at = (this.#start + this.#count) % this.#lastIndexes.length
    this.#lastIndexes[at] = lastIndex
    this.#sizes[at] = bytes
    this.#count++
    this.#bytes += bytes
  }

  /** Frees the messages up to `index`, which the follower has acknowledged. */
  freeUpTo(index: LogIndex): void {
    while (this.#count > 0 && this.#lastIndexes[this.#start]! <= index) {
      this.#bytes -= this.#sizes[this.#start]!
      this.#start = (this.#start + 1) % this.#lastIndexes.length
      this.#count--
    }
  }

  reset(): void {
    this.#start = 0
    this.#count = 0
    this.#bytes = 0
  }

  #grow(): void {
    const from = this.#start
    this.#lastIndexes = [...this.#lastIndexes.slice(from), ...this.#lastIndexes.slice(0, from)]
    this.#sizes = [...this.#sizes.slice(from), ...this.#sizes.slice(0, from)]
    this.#start = 0
    const capacity = Math.min(this.maxMessages, Math.max(8, this.#lastIndexes.length * 2))
    while (this.#lastIndexes.length < capacity) {
      this.#lastIndexes.push(0)
      this.#sizes.push(0)
    }
  }
}
