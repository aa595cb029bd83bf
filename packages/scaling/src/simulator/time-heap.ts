/** A min-heap of items by time. Unlike `EventQueue`, it allocates nothing per item, as a simulation has millions. */
export class TimeHeap<Item> {
  readonly #times: number[] = []
  readonly #items: Item[] = []
  #size = 0

  get nextAt(): number {
    return this.#size > 0 ? this.#times[0]! : Number.POSITIVE_INFINITY
  }

  push(time: number, item: Item): void {
    this.#set(this.#size, time, item)
    this.#rise(this.#size++, time, item)
  }

  /** Removes and returns the earliest item. The heap must not be empty. */
  pop(): Item {
    const times = this.#times
    const first = this.#items[0]!
    const last = --this.#size
    let hole = 0
    for (let child = 1; child < last; child = 2 * hole + 1) {
      if (child + 1 < last && times[child + 1]! < times[child]!) child++
      this.#set(hole, times[child]!, this.#items[child]!)
      hole = child
    }
    this.#rise(hole, times[last]!, this.#items[last]!)
    return first
  }

  #rise(from: number, time: number, item: Item): void {
    let hole = from
    for (let parent = (hole - 1) >> 1; hole > 0 && this.#times[parent]! > time; parent = (hole - 1) >> 1) {
      this.#set(hole, this.#times[parent]!, this.#items[parent]!)
      hole = parent
    }
    this.#set(hole, time, item)
  }

  #set(index: number, time: number, item: Item): void {
    this.#times[index] = time
    this.#items[index] = item
  }
}
