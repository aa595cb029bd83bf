import { BoundedMap } from '@waiter/base'

/** A bounded map that evicts its spare entries first, so that services which come and go push out none that stays. */
export class SparingMap<Key, Value> extends BoundedMap<Key, Value> {
  readonly #spare = new Set<Key>()
  readonly #sizeMax: number

  constructor(sizeMax: number) {
    super(sizeMax)
    this.#sizeMax = sizeMax
  }

  /** Marks an entry as spare until it is set again. The one that was marked first is evicted first. */
  markSpare(key: Key): void {
    if (this.has(key)) this.#spare.add(key)
  }

  override set(key: Key, value: Value): Key | undefined {
    this.#spare.delete(key)
    const [spare] = this.size >= this.#sizeMax && !this.has(key) ? this.#spare : []
    if (spare !== undefined) this.delete(spare)
    return super.set(key, value) ?? spare
  }

  override delete(key: Key): boolean {
    this.#spare.delete(key)
    return super.delete(key)
  }

  override clear(): void {
    this.#spare.clear()
    super.clear()
  }
}
