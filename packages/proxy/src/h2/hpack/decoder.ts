import { latin1Of } from '../../h1/latin1.ts'
import { FieldKind, type FieldName } from '../field-name.ts'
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
    this.excess = ''
    this.error = ''
    const { listBytesMax, fieldsMax } = this.#options
    const fields: HeaderField[] = []
    let listBytes = 0
    let cookies = 0
    let isFull = false
    for (let pos = this.#readSizeUpdates(bytes, start, end); pos !== end;) {
      if (pos < 0) return null
      const octet = bytes[pos]!
      // Most fields are one octet: an index that fits into its prefix.
      let field = octet > 0x80 && octet < 0xff ? this.#at(octet & 0x7f) : undefined
      if (field !== undefined) pos += 1
      else {
        field = this.#readField(bytes, pos, end)
        pos = this.error === '' ? this.#integers.end : -1
      }
      if (field === undefined || isFull) continue
      listBytes += field.size
      if (field.about.kind === FieldKind.COOKIE) cookies += 1
      // All cookies count as one field.
      isFull = listBytes > listBytesMax || fields.length + 1 - Math.max(0, cookies - 1) > fieldsMax
      if (isFull) this.excess = describeExcess(this.#options, listBytes)
      else fields.push(field.repaired ?? field)
    }
    return fields.length > fieldsMax ? joinCookies(fields) : fields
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

  /**
   * Reads a field, and stores its end offset in `#integers.end`. Returns undefined after an error, and for a literal that
   * neither the list nor the table needs.
   */
  #readField(bytes: Buffer, start: number, end: number): HeaderField | undefined {
    const octet = bytes[start]!
    if (octet >= 0x20 && octet < 0x40) return this.#failField('table size update behind a field')
    const isIndexed = octet >= 0x80
    const index = this.#integers.read(bytes, start, end, isIndexed ? 7 : octet >= 0x40 ? 6 : 4)
    if (index < 0) return this.#failField('malformed index')
    const entry = this.#at(index)
    if (entry === undefined && (isIndexed || index > 0)) return this.#failField('index out of range')
    return isIndexed ? entry : this.#readLiteral(bytes, end, octet, entry?.about)
  }

  #readLiteral(bytes: Buffer, end: number, octet: number, indexedName: FieldName | undefined): HeaderField | undefined {
    const name = indexedName ?? this.#readString(bytes, this.#integers.end, end)
    if (name === undefined) return undefined
    const value = this.#readString(bytes, this.#integers.end, end)
    if (value === undefined) return undefined
    if (octet < 0x40) return this.excess === '' ? new HeaderField(name, value, octet >= 0x10) : undefined
    const field = new HeaderField(name, value)
    this.#table.insert(field)
    return field
  }

  /** Reads a string literal, and stores its end offset in `#integers.end`. */
  #readString(bytes: Buffer, start: number, end: number): string | undefined {
    if (start >= end) return this.#failField('truncated string')
    const isHuffman = bytes[start]! >= 0x80
    const length = this.#integers.read(bytes, start, end, 7)
    if (length < 0) return this.#failField('malformed string length')
    const from = this.#integers.end
    const to = from + length
    if (to > end) return this.#failField('truncated string')
    this.#integers.end = to
    if (!isHuffman) return latin1Of(bytes, from, to)
    const room = huffmanDecodedMax(length)
    if (scratch.length < room) scratch = Buffer.allocUnsafeSlow(room)
    const decoded = huffmanDecode(bytes, from, to, scratch)
    if (decoded < 0) return this.#failField('malformed Huffman code')
    return latin1Of(scratch, 0, decoded)
  }

  #at(index: number): HeaderField | undefined {
    return index <= STATIC_COUNT ? STATIC_TABLE[index] : this.#table.at(index - STATIC_COUNT - 1)
  }

  #fail(error: string): number {
    this.error = error
    return -1
  }

  #failField(error: string): undefined {
    this.error = error
    return undefined
  }
}

function describeExcess({ listBytesMax, fieldsMax }: DecoderOptions, listBytes: number): string {
  return listBytes > listBytesMax
    ? `header fields of more than ${listBytesMax} bytes, ${FIELD_OVERHEAD_BYTES} for each one included`
    : `more than ${fieldsMax} header fields, :method and its like included`
}

/** Merges all cookie fields into one, at the position of the first. */
function joinCookies(fields: readonly HeaderField[]): HeaderField[] {
  const cookies = fields.filter(({ about }) => about.kind === FieldKind.COOKIE)
  const joined = new HeaderField('cookie', cookies.map(({ value }) => value).join('; '))
  return fields.flatMap(field => (field.about.kind !== FieldKind.COOKIE ? field : field === cookies[0] ? joined : []))
}
