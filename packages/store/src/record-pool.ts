import { brotliCompressSync, brotliDecompressSync, constants } from 'node:zlib'

/** Texts are compressed together once they have this length. Reading one takes about 0.1 ms. */
const PAGE_CHARS = 32_768
/** At this quality, Brotli takes half the time of the fastest deflate, and leaves about an eighth of a page of tokens. */
const BROTLI = { params: { [constants.BROTLI_PARAM_QUALITY]: 1, [constants.BROTLI_PARAM_LGWIN]: 16 } }

export interface RecordPoolOptions {
  /** The total length of the texts whose parsed values are kept. The oldest are dropped first. */
  readonly parsedCharsMax: number
  /** True in a process that has no other copy of the texts. A control process shares them with its store. */
  readonly compresses: boolean
}

/** A stored JSON value that is parsed on demand. Two reads may return equal objects instead of the same one. */
export interface LazyRecord<T> {
  readonly text: string
  /** @throws {SyntaxError} if the text is no JSON */
  readonly value: T
}

/** Treats an unparsable record as absent. */
export function readLazy<T>(record: LazyRecord<T> | undefined): T | undefined {
  try {
    return record?.value
  } catch {
    return undefined
  }
}

/**
 * Keeps many JSON records in little memory, because most belong to tokens that sleep. Parsed, a record takes about
 * three times the length of its text, and each garbage collection must visit all of its objects.
 */
export class RecordPool<T> {
  readonly #options: RecordPoolOptions
  readonly #parsed = new Set<Slot<T>>()
  #parsedChars = 0
  /** The record that was added last is usually read at once, and then not for a long time. */
  #newest: { readonly slot: Slot<T>; readonly value: T } | undefined
  #open = new Page<T>()
  /** The page that was read last, because a listing reads the records of a page one after the other. */
  #inflated: { readonly page: Page<T>; readonly text: string } | undefined

  constructor(options: RecordPoolOptions) {
    this.#options = options
  }

  /** @param value the parsed text, if the caller has it */
  add(text: string, value?: T): LazyRecord<T> {
    const slot = new Slot(this, text)
    if (value !== undefined) this.#newest = { slot, value }
    if (this.#options.compresses) this.#place(slot, text)
    return slot
  }

  /** Gives up the room of a record that has been replaced or deleted. It stays readable for those who hold it. */
  release(record: LazyRecord<T> | undefined): void {
    if (!(record instanceof Slot) || record.isReleased) return
    record.isReleased = true
    this.#dropParsed(record)
    const page = record.source
    if (typeof page === 'string') return
    page.usedChars -= record.length
    if (page.usedChars * 2 >= page.chars) return
    // The other records move on, so that the page can be collected.
    for (const slot of page.slots.splice(0)) if (!slot.isReleased) this.#place(slot, this.readText(slot))
  }

  readText({ source, start, length }: Slot<T>): string {
    if (typeof source === 'string') return source
    if (this.#inflated?.page !== source) this.#inflated = { page: source, text: source.inflate() }
    return this.#inflated.text.slice(start, start + length)
  }

  parse(slot: Slot<T>): T {
    if (this.#newest?.slot === slot) return this.#newest.value
    const value = JSON.parse(this.readText(slot)) as T
    slot.parsed = value
    this.#parsed.add(slot)
    this.#parsedChars += slot.length
    if (this.#parsedChars > this.#options.parsedCharsMax) this.#dropOldest()
    return value
  }

  /** Drops a quarter at once, because finding the first member of a set gets slow after many deletions. */
  #dropOldest(): void {
    for (const slot of this.#parsed) {
      if (this.#parsedChars <= this.#options.parsedCharsMax * 0.75) return
      this.#dropParsed(slot)
    }
  }

  #dropParsed(slot: Slot<T>): void {
    if (this.#parsed.delete(slot)) this.#parsedChars -= slot.length
    slot.parsed = undefined
  }

  #place(slot: Slot<T>, text: string): void {
    slot.source = text
    // A lone surrogate would not survive the encoding.
    if (!text.isWellFormed()) return
    this.#open.slots.push(slot)
    this.#open.chars += text.length
    if (this.#open.chars < PAGE_CHARS) return
    this.#open.seal()
    this.#open = new Page()
  }
}

class Slot<T> implements LazyRecord<T> {
  readonly #pool: RecordPool<T>
  /** The text itself, or the page that has it from `start` on. */
  source: string | Page<T>
  start = 0
  readonly length: number
  parsed: T | undefined = undefined
  isReleased = false

  constructor(pool: RecordPool<T>, text: string) {
    this.#pool = pool
    this.source = text
    this.length = text.length
  }

  get text(): string {
    return this.#pool.readText(this)
  }

  get value(): T {
    return this.parsed ?? this.#pool.parse(this)
  }
}

/** Similar records compress far better together than alone. */
class Page<T> {
  slots: Slot<T>[] = []
  chars = 0
  /** The length of the records that are not released. */
  usedChars = 0
  /** The compressed bytes, as a string, which is smaller than a buffer. */
  #packed = ''

  seal(): void {
    this.slots = this.slots.filter(slot => !slot.isReleased)
    const text = this.slots.map(slot => slot.source).join('')
    this.#packed = brotliCompressSync(text, BROTLI).toString('latin1')
    this.chars = 0
    for (const slot of this.slots) {
      slot.source = this
      slot.start = this.chars
      this.chars += slot.length
    }
    this.usedChars = this.chars
  }

  inflate(): string {
    return brotliDecompressSync(Buffer.from(this.#packed, 'latin1'), { chunkSize: 2 * PAGE_CHARS }).toString()
  }
}
