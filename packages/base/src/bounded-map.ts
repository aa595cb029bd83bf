/** A map with a size limit that evicts its oldest entries, so that per-client state cannot grow without bound. */
export class BoundedMap<Key, Value> {
  readonly #entries = new Map<Key, Value>()
  readonly #sizeMax: number

  constructor(sizeMax: number) {
    this.#sizeMax = sizeMax
  }

  get(key: Key): Value | undefined {
    return this.#entries.get(key)
  }

  has(key: Key): boolean {
    return this.#entries.has(key)
  }

  /**
   * Sets a value. An existing key keeps its place in the eviction order. Returns the key that was evicted to make room,
   * if any.
   */
  set(key: Key, value: Value): Key | undefined {
    this.#entries.set(key, value)
    if (this.#entries.size <= this.#sizeMax) return undefined
    const oldest = this.#entries.keys().next().value as Key
    this.#entries.delete(oldest)
    return oldest
  }

  /** Like `set`, but an existing key becomes the newest. */
  setNewest(key: Key, value: Value): Key | undefined {
    this.#entries.delete(key)
    return this.set(key, value)
  }

  delete(key: Key): boolean {
    return this.#entries.delete(key)
  }

  clear(): void {
    this.#entries.clear()
  }

  /** Returns the keys, oldest first. */
  keys(): IterableIterator<Key> {
    return this.#entries.keys()
  }

  values(): IterableIterator<Value> {
    return this.#entries.values()
  }

  [Symbol.iterator](): IterableIterator<[Key, Value]> {
    return this.#entries.entries()
  }

  get size(): number {
    return this.#entries.size
  }
}
