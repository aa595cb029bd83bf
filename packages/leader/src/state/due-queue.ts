import { Heap } from '@waiter/base'

/**
 * Tracks the next due time of many keys. It is a binary heap with lazy removal, so ten thousand services need only one
 * timer.
 */
export class DueQueue<K> {
  readonly #atByKey = new Map<K, number>()
  readonly #heap = new Heap<{ at: number; key: K }>((a, b) => a.at < b.at)

  /** Sets when `key` is due. `Infinity` removes the key. */
  set(key: K, at: number): void {
    if (this.#atByKey.get(key) === at) return
    if (at === Number.POSITIVE_INFINITY) {
      this.#atByKey.delete(key)
      return
    }
    this.#atByKey.set(key, at)
    this.#heap.push({ at, key })
    // Stale entries are dropped only at the top of the heap, so rebuild it before distant ones pile up.
    if (this.#heap.size > 64 + 4 * this.#atByKey.size) this.#rebuild()
  }

  /** Returns when `key` is due, or undefined if it is not scheduled. */
  at(key: K): number | undefined {
    return this.#atByKey.get(key)
  }

  delete(key: K): void {
    this.#atByKey.delete(key)
  }

  /** When the earliest key is due; `Infinity` when none is. */
  get nextAt(): number {
    for (let top = this.#heap.peek(); top !== undefined; top = this.#heap.peek()) {
      if (this.#atByKey.get(top.key) === top.at) return top.at
      this.#heap.pop() // The entry is outdated.
    }
    return Number.POSITIVE_INFINITY
  }

  /** Removes and returns the keys due at or before `now`. */
  takeDue(now: number): K[] {
    const due: K[] = []
    while (this.nextAt <= now) {
      const { key } = this.#heap.pop()!
      this.#atByKey.delete(key)
      due.push(key)
    }
    return due
  }

  #rebuild(): void {
    this.#heap.clear()
    for (const [key, at] of this.#atByKey) this.#heap.push({ at, key })
  }
}
