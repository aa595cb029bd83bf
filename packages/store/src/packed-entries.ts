import { setImmediate as nextTurn } from 'node:timers/promises'
import { crc32 } from 'node:zlib'
import type { Key, Summarize, Version, Versioned } from './key-value-store.ts'
import { TextPacker, UsedDictionary } from './text-packer.ts'

/** Packing a shorter value would save next to nothing. */
const VALUE_CHARS_MIN = 200
/** A packer takes 144 KiB. Values below further prefixes stay as they are. */
const PACKERS_MAX = 32
/** A block ends with the entry that reaches this length. */
const BLOCK_CHARS = 196_608
/** About what an entry's numbers and summary add to a block. */
const ROW_CHARS = 64
const LENGTH_BYTES = 4
const ENTRIES_PER_TURN = 2_000

/** The facts about an entry that can be read without its value. */
type Facts = readonly [key: Key, version: Version, keyHash: number, checksum: number, summary: unknown]

/**
 * A block consists of the length of its head, the head as JSON, and the packed values, which share one dictionary.
 * Processes of different releases exchange blocks, so this format must not change.
 */
interface BlockHead {
  /** The dictionary for this block and the following ones. */
  dictionary?: { readonly prefix: Key; readonly text: string }
  readonly entries: Facts[]
  /** For each entry, the length of its packed value, or else the value itself. */
  readonly values: (number | string)[]
}

/** Compresses entries. Keys with the same first segment share a dictionary. */
export class EntryPacker {
  readonly #packers = new Map<Key, TextPacker>()
  readonly #summarize: Summarize | undefined
  #blockPacker: TextPacker | undefined

  constructor(summarize?: Summarize) {
    this.#summarize = summarize
  }

  /** Adds the entry's summary, and compresses its value if that pays. */
  pack(entry: Versioned): Versioned {
    const summary = this.#summarize?.(entry)
    const packer = entry.value.length < VALUE_CHARS_MIN ? undefined : this.#findPacker(prefixOf(entry))
    const packed = packer?.pack(entry.value)
    if (packed !== undefined) return new PackedEntry(factsOf(entry, summary), packed, packer)
    return summary === undefined ? entry : new PackedEntry(factsOf(entry, summary), entry.value, undefined)
  }

  /** Reads the next block of `writeBlocks`, and adopts its dictionary. No value is unpacked. */
  readBlock(block: Uint8Array): Versioned[] {
    const bytes = Buffer.from(block.buffer, block.byteOffset, block.length)
    const headEnd = LENGTH_BYTES + bytes.readUInt32LE()
    const { dictionary, entries, values } = JSON.parse(bytes.toString('utf8', LENGTH_BYTES, headEnd)) as BlockHead
    if (dictionary !== undefined) {
      this.#blockPacker = new TextPacker(dictionary.text)
      this.#packers.set(dictionary.prefix, this.#blockPacker)
    }
    // V8 does not copy slices, so the entries share this string until the last of them is replaced.
    const packed = bytes.toString('latin1', headEnd)
    let end = 0
    return values.map((value, index) => {
      if (typeof value === 'string') return new PackedEntry(entries[index]!, value, undefined)
      end += value
      return new PackedEntry(entries[index]!, packed.slice(end - value, end), this.#blockPacker)
    })
  }

  #findPacker(prefix: Key): TextPacker | undefined {
    if (!this.#packers.has(prefix) && this.#packers.size < PACKERS_MAX) this.#packers.set(prefix, new TextPacker())
    return this.#packers.get(prefix)
  }
}

type UsedDictionaries = ReadonlyMap<TextPacker, UsedDictionary>

/** Finds the parts of their dictionaries that the entries need. Other work runs in between. */
export async function findUsedDictionaries(entries: readonly Versioned[]): Promise<UsedDictionaries> {
  const used = new Map<TextPacker, UsedDictionary>()
  let count = 0
  for (const entry of entries) {
    if (!(entry instanceof PackedEntry) || entry.packer === undefined) continue
    used.getOrInsertComputed(entry.packer, packer => new UsedDictionary(packer)).add(entry.text)
    if (++count % ENTRIES_PER_TURN === 0) await nextTurn()
  }
  return used
}

/**
 * Encodes entries for a file or another process without unpacking them. They must be in key order.
 *
 * @param used replaces the whole dictionaries, which may hold text of deleted entries
 */
export function* writeBlocks(entries: readonly Versioned[], used?: UsedDictionaries): Generator<Buffer> {
  let packer: TextPacker | undefined
  for (let next = 0; next < entries.length;) {
    const head: BlockHead = { entries: [], values: [] }
    let packed = ''
    for (let chars = 0; next < entries.length && chars < BLOCK_CHARS; next++) {
      const entry = entries[next]!
      const isPacked = entry instanceof PackedEntry && entry.packer !== undefined
      if (isPacked && entry.packer !== packer) {
        if (packed !== '') break
        packer = entry.packer
        head.dictionary = { prefix: prefixOf(entry), text: used?.get(packer)?.render() ?? packer.dictionary }
      }
      const text = isPacked ? entry.text : entry.value
      head.entries.push(factsOf(entry, entry.summary))
      head.values.push(isPacked ? text.length : text)
      if (isPacked) packed += text
      chars += entry.key.length + text.length + ROW_CHARS
    }
    yield encodeBlock(JSON.stringify(head), packed)
  }
}

function encodeBlock(head: string, packed: string): Buffer {
  const headBytes = Buffer.byteLength(head)
  const block = Buffer.allocUnsafe(LENGTH_BYTES + headBytes + packed.length)
  block.writeUInt32LE(headBytes)
  block.write(head, LENGTH_BYTES)
  block.write(packed, LENGTH_BYTES + headBytes, 'latin1')
  return block
}

/** Returns the entry as plain data, which can be spread and serialized. */
export function unpackEntry(entry: Versioned): Versioned {
  return entry instanceof PackedEntry ? { key: entry.key, value: entry.value, version: entry.version } : entry
}

/** Returns the CRC-32 of the value without unpacking it. It is signed, because V8 would allocate a larger number. */
export function checksumOf(entry: Pick<Versioned, 'value'>): number {
  return entry instanceof PackedEntry ? entry.checksum : crc32(entry.value) | 0
}

/** Returns the CRC-32 of the key, which is signed too. */
export function keyHashOf(entry: Pick<Versioned, 'key'>): number {
  return entry instanceof PackedEntry ? entry.keyHash : crc32(entry.key) | 0
}

function factsOf(entry: Versioned, summary: unknown): Facts {
  return [entry.key, entry.version, keyHashOf(entry), checksumOf(entry), summary]
}

function prefixOf({ key }: Versioned): Key {
  return key.slice(0, key.indexOf('/') + 1)
}

class PackedEntry implements Versioned {
  readonly key: Key
  readonly version: Version
  readonly keyHash: number
  readonly checksum: number
  readonly summary: unknown
  /** The packed value, or the value itself if there is no packer. */
  readonly text: string
  readonly packer: TextPacker | undefined

  constructor(facts: Facts, text: string, packer: TextPacker | undefined) {
    this.key = facts[0]
    this.version = facts[1]
    this.keyHash = facts[2]
    this.checksum = facts[3]
    this.summary = facts[4] ?? undefined
    this.text = text
    this.packer = packer
  }

  get value(): string {
    return this.packer?.unpack(this.text) ?? this.text
  }
}
