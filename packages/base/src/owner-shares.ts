/**
 * Shares a limit among owners by max-min fairness. An owner can use all that the others leave free, and can get an equal
 * part of the limit even if the others have filled it. With a limit of 64, Alice can use 54 if Bob holds 10, and 32 if
 * he holds 50.
 *
 * `orderByShare` applies this to things that can be dropped, and `OwnerShares` to work that must run to its end.
 */

/**
 * Orders items so that every beginning of the list is a fair choice. Keep items from the front, and drop from the back.
 *
 * @param items the most valuable first; each owner's items stay in this order
 */
export function orderByShare<Item>(
  items: Iterable<Item>,
  ownerOf: (item: Item) => string,
  sizeOf: (item: Item) => number = () => 1,
): Item[] {
  const sums = new Map<string, number>()
  const ranked = Array.from(items, item => {
    const owner = ownerOf(item)
    const sum = (sums.get(owner) ?? 0) + sizeOf(item)
    sums.set(owner, sum)
    return { item, sum }
  })
  return ranked.sort((a, b) => a.sum - b.sum).map(({ item }) => item)
}

/**
 * Counts what each owner holds of a limit.
 *
 * Nothing is taken back from an owner who came first, so the sum can exceed the limit until that work ends. It is still
 * bounded: the owner with the n-th most holds at most an n-th of the limit.
 */
export class OwnerShares {
  readonly #limit: number
  readonly #held = new Map<string, number>()

  /** @param holders the owner of each unit that is held already */
  constructor(limit: number, holders: Iterable<string> = []) {
    this.#limit = limit
    for (const owner of holders) this.take(owner)
  }

  heldBy(owner: string): number {
    return this.#held.get(owner) ?? 0
  }

  /** Returns how many more units the owner may take. */
  roomFor(owner: string): number {
    const others = [...this.#held].flatMap(([name, held]) => (name === owner ? [] : held)).sort((a, b) => a - b)
    let rest = this.#limit
    let sharers = others.length + 1
    for (const held of others) {
      if (held * sharers > rest) break
      rest -= held
      sharers -= 1
    }
    return Math.max(0, Math.floor(rest / sharers) - this.heldBy(owner))
  }

  hasRoom(owner: string): boolean {
    return this.roomFor(owner) > 0
  }

  take(owner: string, units = 1): void {
    const held = this.heldBy(owner) + units
    if (held > 0) this.#held.set(owner, held)
    else this.#held.delete(owner)
  }

  release(owner: string): void {
    this.take(owner, -1)
  }

  clear(): void {
    this.#held.clear()
  }
}
