/** An item of several heaps. It has one entry in `positions` for each. */
interface Positioned {
  readonly positions: number[]
}

/** A binary heap whose items know their position, so that any of them can be moved or removed in O(log n). */
export class LineHeap<Item extends Positioned> {
  readonly #items: Item[] = []
  readonly #index: number
  readonly #isBefore: (a: Item, b: Item) => boolean

  /** @param index the entry of `positions` that this heap uses */
  constructor(index: number, isBefore: (a: Item, b: Item) => boolean) {
    this.#index = index
    this.#isBefore = isBefore
  }

  get top(): Item | undefined {
    return this.#items[0]
  }

  add(item: Item): void {
    this.#set(this.#items.length, item)
    this.update(item)
  }

  remove(item: Item): void {
    const last = this.#items.pop()!
    if (last === item) return
    this.#set(item.positions[this.#index]!, last)
    this.update(last)
  }

  /** Moves an item whose key has changed. */
  update(item: Item): void {
    let at = item.positions[this.#index]!
    while (at > 0 && this.#isBefore(item, this.#items[(at - 1) >> 1]!)) {
      this.#set(at, this.#items[(at - 1) >> 1]!)
      at = (at - 1) >> 1
    }
    this.#sink(at, item)
  }

  /** Restores the order after all keys have changed. */
  rebuild(): void {
    for (let at = (this.#items.length >> 1) - 1; at >= 0; at--) this.#sink(at, this.#items[at]!)
  }

  /** Lists the first items in order. Its cost depends only on `countMax`. */
  first(countMax: number): Item[] {
    const found: Item[] = []
    const frontier = this.#items.slice(0, 1)
    while (found.length < countMax && frontier.length > 0) {
      const best = frontier.reduce((a, b) => (this.#isBefore(b, a) ? b : a))
      const left = 2 * best.positions[this.#index]! + 1
      frontier.splice(frontier.indexOf(best), 1, ...this.#items.slice(left, left + 2))
      found.push(best)
    }
    return found
  }

  #sink(from: number, item: Item): void {
    const items = this.#items
    let at = from
    for (let child = 2 * at + 1; child < items.length; child = 2 * at + 1) {
      if (child + 1 < items.length && this.#isBefore(items[child + 1]!, items[child]!)) child += 1
      if (!this.#isBefore(items[child]!, item)) break
      this.#set(at, items[child]!)
      at = child
    }
    this.#set(at, item)
  }

  #set(at: number, item: Item): void {
    this.#items[at] = item
    item.positions[this.#index] = at
  }
}
