import { attempt } from '@waiter/base'
import { TextPacker } from './text-packer.ts'

export interface RecordPoolOptions {
  /** The total length of the texts whose parsed values are kept. The oldest are dropped first. */
  readonly parsedCharsMax: number
}

/** An entry of the store, which may keep its text compressed. */
export interface StoredText {
  readonly value: string
}

/** A stored JSON value that is parsed on demand. Two reads may return equal objects instead of the same one. */
export interface LazyRecord<T> {
  readonly text: string
  /** @throws {SyntaxError} if the text is no JSON */
  readonly value: T
}

/** Treats an unparsable record as absent. */
export function readLazy<T>(record: LazyRecord<T> | undefined): T | undefined {
  return attempt(() => record?.value)
}

/**
 * Keeps many JSON records in little memory, because most belong to tokens that sleep. Parsed, a record takes about
 * three times the length of its text, and each garbage collection must visit all of its objects.
 */
export class RecordPool<T> {
  readonly #options: RecordPoolOptions
  /** The parsed records, with the lengths of their texts. */
  readonly #parsed = new Map<Slot<T>, number>()
  #parsedChars = 0
  /** The record that was added last is usually read at once, and then not for a long time. */
  #newest: { readonly slot: Slot<T>; readonly value: T } | undefined
  #packer: TextPacker | undefined

  constructor(options: RecordPoolOptions) {
    this.#options = options
  }

  /**
   * Adds a record, and compresses its text. This is for a process that has no other copy of it.
   * @param value the parsed text, if the caller has it
   */
  add(text: string, value?: T): LazyRecord<T> {
    this.#packer ??= new TextPacker()
    const slot = new Slot(this, this.#packer.pack(text) ?? { value: text })
    if (value !== undefined) this.#newest = { slot, value }
    return slot
  }

  /** Adds a record whose text is read from the entry of a store in this process. */
  share(stored: StoredText): LazyRecord<T> {
    return new Slot(this, stored)
  }

  /** Gives up the room of a record that has been replaced or deleted. It stays readable for those who hold it. */
  release(record: LazyRecord<T> | undefined): void {
    if (record instanceof Slot) this.#dropParsed(record)
  }

  readText({ source }: Slot<T>): string {
    return typeof source === 'string' ? this.#packer!.unpack(source) : source.value
  }

  parse(slot: Slot<T>): T {
    if (this.#newest?.slot === slot) return this.#newest.value
    const text = this.readText(slot)
    const value = JSON.parse(text) as T
    slot.parsed = value
    this.#parsed.set(slot, text.length)
    this.#parsedChars += text.length
    if (this.#parsedChars > this.#options.parsedCharsMax) this.#dropOldest()
    return value
  }

  /** Drops a quarter at once, because finding the first key of a map gets slow after many deletions. */
  #dropOldest(): void {
    for (const slot of this.#parsed.keys()) {
      if (this.#parsedChars <= this.#options.parsedCharsMax * 0.75) return
      this.#dropParsed(slot)
    }
  }

  #dropParsed(slot: Slot<T>): void {
    this.#parsedChars -= this.#parsed.get(slot) ?? 0
    this.#parsed.delete(slot)
    slot.parsed = undefined
  }
}

class Slot<T> implements LazyRecord<T> {
  readonly #pool: RecordPool<T>
  /** A string is the packed text. */
  readonly source: string | StoredText
  parsed: T | undefined = undefined

  constructor(pool: RecordPool<T>, source: string | StoredText) {
    this.#pool = pool
    this.source = source
  }

  get text(): string {
    return this.#pool.readText(this)
  }

  get value(): T {
    return this.parsed ?? this.#pool.parse(this)
  }
}
