import { crc32 } from 'node:zlib'
import type { Key, Version, Versioned } from './key-value-store.ts'
import { TextPacker } from './text-packer.ts'

/** Packing a shorter value would save next to nothing. */
const VALUE_CHARS_MIN = 200
/** A packer takes 144 KiB. Values below further prefixes stay as they are. */
const PACKERS_MAX = 32

/** Returns a function that compresses an entry if that pays. Keys with the same first segment share a dictionary. */
export function createEntryPacker(): (entry: Versioned) => Versioned {
  const packers = new Map<string, TextPacker>()
  return entry => {
    if (entry.value.length < VALUE_CHARS_MIN) return entry
    const prefix = entry.key.slice(0, entry.key.indexOf('/') + 1)
    if (!packers.has(prefix) && packers.size < PACKERS_MAX) packers.set(prefix, new TextPacker())
    const packer = packers.get(prefix)
    const packed = packer?.pack(entry.value)
    return packer === undefined || packed === undefined ? entry : new PackedEntry(entry, packer, packed)
  }
}

/** Returns the entry as plain data, which can be spread and serialized. */
export function unpackEntry(entry: Versioned): Versioned {
  return entry instanceof PackedEntry ? { key: entry.key, value: entry.value, version: entry.version } : entry
}

/** Returns the CRC-32 of the value without unpacking it. It is signed, because V8 would allocate a larger number. */
export function checksumOf(entry: Pick<Versioned, 'value'>): number {
  return entry instanceof PackedEntry ? entry.checksum : crc32(entry.value) | 0
}

class PackedEntry implements Versioned {
  readonly key: Key
  readonly version: Version
  readonly checksum: number
  readonly #packer: TextPacker
  readonly #packed: string

  constructor(entry: Versioned, packer: TextPacker, packed: string) {
    this.key = entry.key
    this.version = entry.version
    this.checksum = checksumOf(entry)
    this.#packer = packer
    this.#packed = packed
  }

  get value(): string {
    return this.#packer.unpack(this.#packed)
  }
}
