import { FieldKind } from '../field-name.ts'
import { FIELD_OVERHEAD_BYTES, HeaderField } from '../header-field.ts'
import { DynamicTable } from './dynamic-table.ts'
import { huffmanDecode, huffmanDecodedMax } from './huffman.ts'
import { IntegerReader } from './integer.ts'
import { STATIC_COUNT, STATIC_TABLE } from './static-table.ts'

/**
 * A block may start with two table size updates: the smallest size since the last block, and the final size (RFC 7541
 * §4.2).
 */
const SIZE_UPDATES_MAX = 2
/** A scratch buffer for Huffman decoding. All decoders can share it, because decoding is synchronous. */
let scratch = Buffer.allocUnsafeSlow(16 * 1024)

/** The limits of a decoder. */
export interface DecoderOptions {
  /** Table size that was announced to the peer. */
  readonly tableBytes: number
  readonly listBytesMax: number
  readonly fieldsMax: number
}

/**
 * Decodes field blocks of one connection (RFC 7541). Every error is fatal for the connection: both ends would disagree
 * about the table from then on. A list that is too long is not an error: the block is decoded to its end, but no longer
 * collected, so that a compression bomb costs no more than its encoded length.
 *
 * Clients split `cookie` into a field for each cookie, so that each is compressed separately. Together they count as
 * one field (RFC 9113 §8.2.3). If there are many, they are merged, because backends also limit the number of fields.
 */
export class HpackDecoder {
  readonly #options: DecoderOptions
  readonly #table: DynamicTable
  readonly #integers = new IntegerReader()
  #fields: HeaderField[] = []
  #listBytes = 0
  /**
   * How many fields of the current header block count toward the limit on the number of fields. All cookies count as
   * one.
   */
  #counted = 0
  #hasCookie = false
  /** Names the limit that the header list exceeded. Empty if it exceeded none. */
  excess = ''
  /** Why the last `decode` returned null. */
  error = ''

  constructor(options: DecoderOptions) {
    this.#options = options
    this.#table = new DynamicTable(options.tableBytes)
  }

  /** Octets in the dynamic table. */
  get tableBytes(): number {
    return this.#table.bytes
  }

  /**
   * Decodes one complete block. Returns null on a COMPRESSION_ERROR (see `error`), and only the first fields if there
   * are too many (see `excess`).
   */
  decode(bytes: Buffer, start: number, end: number): HeaderField[] | null {
    this.#fields = []
    this.#listBytes = 0
    this.#counted = 0
    this.#hasCookie = false
    this.excess = ''
    this.error = ''
    let pos = this.#readSizeUpdates(bytes, start, end)
    while (pos < end && pos >= 0) {
      const octet = bytes[pos]!
      if (octet >= 0x80) pos = this.#readIndexed(bytes, pos, end)
      else if (octet >= 0x40) pos = this.#readLiteral(bytes, pos, end, 6, octet)
      else if (octet >= 0x20) pos = this.#fail('table size update behind a field')
      else pos = this.#readLiteral(bytes, pos, end, 4, octet)
    }
    if (pos < 0) return null
    return this.#fields.length > this.#options.fieldsMax ? joinCookies(this.#fields) : this.#fields
  }

  #readSizeUpdates(bytes: Buffer, start: number, end: number): number {
    let pos = start
    for (let updates = 0; pos < end && (bytes[pos]! & 0xe0) === 0x20; updates++) {
      if (updates === SIZE_UPDATES_MAX) return this.#fail('too many table size updates')
      const size = this.#integers.read(bytes, pos, end, 5)
      if (size < 0) return this.#fail('malformed table size update')
      if (size > this.#options.tableBytes) return this.#fail('table size update beyond the limit')
      this.#table.resize(size)
      pos = this.#integers.end
    }
    return pos
  }

  #readIndexed(bytes: Buffer, start: number, end: number): number {
    const index = this.#integers.read(bytes, start, end, 7)
    const field = index > 0 ? this.#at(index) : undefined
    if (field === undefined) return this.#fail(index < 0 ? 'malformed index' : 'index out of range')
    this.#collect(field)
    return this.#integers.end
  }

  #readLiteral(bytes: Buffer, start: number, end: number, prefixBits: number, octet: number): number {
    const index = this.#integers.read(bytes, start, end, prefixBits)
    if (index < 0) return this.#fail('malformed index')
    let name = ''
    if (index === 0) {
      const read = this.#readString(bytes, this.#integers.end, end)
      if (read === null) return -1
      name = read
    } else {
      const named = this.#at(index)
      if (named === undefined) return this.#fail('index out of range')
      name = named.name
    }
    const value = this.#readString(bytes, this.#integers.end, end)
    if (value === null) return -1
    if (octet >= 0x40) {
      const field = new HeaderField(name, value)
      this.#table.insert(field)
      this.#collect(field)
    } else if (this.excess === '') {
      this.#collect(new HeaderField(name, value, octet >= 0x10))
    }
    return this.#integers.end
  }

  /** Reads a string literal, and stores its end offset in `#integers.end`. */
  #readString(bytes: Buffer, start: number, end: number): string | null {
    if (start >= end) return this.#failString('truncated string')
    const isHuffman = bytes[start]! >= 0x80
    const length = this.#integers.read(bytes, start, end, 7)
    if (length < 0) return this.#failString('malformed string length')
    const from = this.#integers.end
    const to = from + length
    if (to > end) return this.#failString('truncated string')
    this.#integers.end = to
    if (!isHuffman) return bytes.toString('latin1', from, to)
    const room = huffmanDecodedMax(length)
    if (scratch.length < room) scratch = Buffer.allocUnsafeSlow(room)
    const decoded = huffmanDecode(bytes, from, to, scratch)
    if (decoded < 0) return this.#failString('malformed Huffman code')
    return scratch.toString('latin1', 0, decoded)
  }

  #at(index: number): HeaderField | undefined {
    return index <= STATIC_COUNT ? STATIC_TABLE[index] : this.#table.at(index - STATIC_COUNT - 1)
  }

  #collect(field: HeaderField): void {
    this.#listBytes += field.size
    if (this.excess !== '') return
    const { listBytesMax, fieldsMax } = this.#options
    const isCookie = field.about.kind === FieldKind.COOKIE
    if (!isCookie || !this.#hasCookie) this.#counted += 1
    if (isCookie) this.#hasCookie = true
    if (this.#listBytes > listBytesMax) {
      this.excess = `header fields of more than ${listBytesMax} bytes, ${FIELD_OVERHEAD_BYTES} for each one included`
    } else if (this.#counted > fieldsMax) {
      this.excess = `more than ${fieldsMax} header fields, :method and its like included`
    } else {
      this.#fields.push(field.repaired ?? field)
    }
  }

  #fail(error: string): number {
    this.error = error
    return -1
  }

  #failString(error: string): null {
    this.error = error
    return null
  }
}

/** Merges all cookie fields into one, at the position of the first. */
function joinCookies(fields: readonly HeaderField[]): HeaderField[] {
  const cookies = fields.filter(({ about }) => about.kind === FieldKind.COOKIE)
  const joined = new HeaderField('cookie', cookies.map(({ value }) => value).join('; '))
  return fields.flatMap(field => (field.about.kind !== FieldKind.COOKIE ? field : field === cookies[0] ? joined : []))
}
