import type { InstanceEntry } from './instance-entry.ts'
import type { Picker } from './picker.ts'

const BITS_PER_WORD = 32
const WORD_SHIFT = 5
const BIT_MASK = 31
const NONE: readonly never[] = []

/**
 * Picks the instance with the lowest rank that has a free slot. Ranks order the instances oldest first or youngest
 * first, depending on the load-balancing policy.
 *
 * The ranks are kept in a tree of bit sets. A bit of the lowest level means that its rank has a free slot, and a bit of
 * a higher level means that the word below it is not zero. Finding the lowest rank takes one count-leading-zeros
 * operation per level: two for up to 1,024 instances, three for up to 32,768. A heap would have to be reordered
 * whenever an instance fills up or frees a slot.
 */
export class RankPicker implements Picker {
  /** The root of the tree. Up to 32 instances need nothing else. */
  #root = 0
  /** The levels below the root, lowest first. */
  #levels: readonly Uint32Array[] = NONE
  #entries: readonly InstanceEntry[] = NONE

  reset(entries: readonly InstanceEntry[]): void {
    const byRank: InstanceEntry[] = new Array(entries.length)
    for (const entry of entries) byRank[entry.rank] = entry
    this.#entries = byRank
    this.#root = 0
    this.#levels = NONE
    let count = entries.length
    while (count > BITS_PER_WORD) {
      count = Math.ceil(count / BITS_PER_WORD)
      this.#levels = [...this.#levels, new Uint32Array(count)]
    }
  }

  add(entry: InstanceEntry): void {
    let index = entry.rank
    for (const words of this.#levels) {
      const word = index >>> WORD_SHIFT
      const before = words[word]!
      words[word] = before | (1 << (index & BIT_MASK))
      if (before !== 0) return
      index = word
    }
    this.#root |= 1 << index
  }

  remove(entry: InstanceEntry): void {
    let index = entry.rank
    for (const words of this.#levels) {
      const word = index >>> WORD_SHIFT
      words[word] = words[word]! & ~(1 << (index & BIT_MASK))
      if (words[word] !== 0) return
      index = word
    }
    this.#root &= ~(1 << index)
  }

  touch(): void {}

  pick(): InstanceEntry | undefined {
    if (this.#root === 0) return undefined
    let index = lowestBitOf(this.#root)
    for (let level = this.#levels.length - 1; level >= 0; level--)
      index = (index << WORD_SHIFT) | lowestBitOf(this.#levels[level]![index]!)
    return this.#entries[index]
  }
}

function lowestBitOf(word: number): number {
  return BIT_MASK - Math.clz32(word & -word)
}
