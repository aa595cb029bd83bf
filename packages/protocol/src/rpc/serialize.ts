import { BinaryReader, BinaryWriter } from '@bufbuild/protobuf/wire'

/**
 * The shared protobuf writer is discarded after a message larger than this, because it would hold on to its largest
 * buffer.
 */
const KEPT_BYTES_MAX = 256 * 1024

interface Codec<Message> {
  encode(message: Message, writer: BinaryWriter): BinaryWriter
  decode(reader: BinaryReader): Message
}

let spare: BinaryWriter | undefined

/** Encodes a message for gRPC. The writer is reused, because growing a new one takes a third of the encoding time. */
export function serialize<Message>(codec: Codec<Message>, message: Message): Buffer {
  const writer = spare ?? new CountWriter()
  spare = undefined // a writer that has thrown holds half a message
  const { buffer, byteOffset, length } = codec.encode(message, writer).finish()
  if (length <= KEPT_BYTES_MAX) spare = writer
  return Buffer.from(buffer, byteOffset, length)
}

/** Writes 64-bit counts and times without the BigInt that the library would allocate for each. */
class CountWriter extends BinaryWriter {
  override uint64(value: string | number | bigint): this {
    if (typeof value !== 'number' || !Number.isSafeInteger(value) || value < 0) return super.uint64(value)
    if (value < 2 ** 28) return this.uint32(value)
    // Each of the varint's first four bytes holds seven bits and the continuation flag.
    const low = (value & 0x7f) | ((value & 0x3f80) << 1) | ((value & 0x1fc000) << 2) | ((value & 0xfe00000) << 3)
    return this.sfixed32(low | 0x80808080).uint32(Math.floor(value / 2 ** 28))
  }
}

/** A varint of up to this many bytes always fits into a JavaScript number. */
const SAFE_BYTES = 7

/** Reads counts and times as numbers. The generated code accepts these, and would convert a BigInt anyway. */
class CountReader extends BinaryReader {
  readonly #bytes: Uint8Array

  constructor(bytes: Uint8Array) {
    super(bytes)
    this.#bytes = bytes
  }

  override uint64(): bigint | string {
    const end = Math.min(this.len, this.pos + SAFE_BYTES)
    let value = 0
    for (let at = this.pos, weight = 1; at < end; at++, weight *= 0x80) {
      const byte = this.#bytes[at]!
      value += (byte & 0x7f) * weight
      if (byte >= 0x80) continue
      this.pos = at + 1
      return value as unknown as bigint
    }
    return super.uint64()
  }
}

export function deserialize<Message>(codec: Codec<Message>, bytes: Uint8Array): Message {
  return codec.decode(new CountReader(bytes))
}
