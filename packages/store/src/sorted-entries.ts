import { compareKeys } from './compare-keys.ts'
import type { Key, Versioned } from './key-value-store.ts'

/** A page is split when it has twice this many entries. */
const PAGE_ENTRIES = 512

/**
 * Keeps entries in the order of their keys, so that a listing takes no look-up for each entry. They lie in pages,
 * because an insertion into one array of 100,000 entries takes a millisecond.
 */
export class SortedEntries {
  /** No page is empty. */
  readonly #pages: Versioned[][] = []

  constructor(entries: Iterable<Versioned> = []) {
    const all = [...entries].sort((left, right) => compareKeys(left.key, right.key))
    for (let at = 0; at < all.length; at += PAGE_ENTRIES) this.#pages.push(all.slice(at, at + PAGE_ENTRIES))
  }

  get size(): number {
    return this.#pages.reduce((sum, page) => sum + page.length, 0)
  }

  get(wanted: Key): Versioned | undefined {
    const isReached = (key: Key): boolean => compareKeys(key, wanted) <= 0
    const page = this.#pages[this.#findLastPage(isReached)]
    const entry = page?.[Math.max(0, countKeys(page, isReached) - 1)]
    return entry?.key === wanted ? entry : undefined
  }

  list(prefix: Key): Versioned[] {
    const isBefore = (key: Key): boolean => compareKeys(key, prefix) < 0
    const isReached = (key: Key): boolean => isBefore(key) || key.startsWith(prefix)
    const parts = this.#pages
      .slice(this.#findLastPage(isBefore), this.#findLastPage(isReached) + 1)
      .map(page => page.slice(countKeys(page, isBefore), countKeys(page, isReached)))
    return ([] as Versioned[]).concat(...parts)
  }

  put(entry: Versioned): void {
    this.#replace(entry.key, [entry])
  }

  /** Adds an entry whose key comes after all others. */
  append(entry: Versioned): void {
    const page = this.#pages.at(-1)
    if (page === undefined || page.length >= PAGE_ENTRIES) this.#pages.push([entry])
    else page.push(entry)
  }

  delete(key: Key): void {
    this.#replace(key, [])
  }

  #replace(wanted: Key, entries: readonly Versioned[]): void {
    const index = this.#findLastPage(key => compareKeys(key, wanted) <= 0)
    const page = this.#pages[index] ?? []
    const at = countKeys(page, key => compareKeys(key, wanted) < 0)
    page.splice(at, page[at]?.key === wanted ? 1 : 0, ...entries)
    this.#pages[index] = page
    if (page.length === 0) this.#pages.splice(index, 1)
    if (page.length === 2 * PAGE_ENTRIES) this.#pages.splice(index + 1, 0, page.splice(PAGE_ENTRIES))
  }

  /** Returns the index of the last page whose first key passes the test, or else 0. */
  #findLastPage(test: (key: Key) => boolean): number {
    return Math.max(0, countLeading(this.#pages, page => test(page[0]!.key)) - 1)
  }
}

function countKeys(page: readonly Versioned[], test: (key: Key) => boolean): number {
  return countLeading(page, ({ key }) => test(key))
}

/** Counts the items that pass the test, by a binary search. They must come before all others. */
function countLeading<Item>(sorted: readonly Item[], test: (item: Item) => boolean): number {
  let low = 0
  let high = sorted.length
  while (low < high) {
    const middle = (low + high) >>> 1
    if (test(sorted[middle]!)) low = middle + 1
    else high = middle
  }
  return low
}
