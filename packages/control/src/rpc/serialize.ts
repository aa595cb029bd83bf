import { BinaryReader, BinaryWriter } from '@bufbuild/protobuf/wire'

/** A writer keeps its largest buffer, so it is dropped after a larger message. */
const KEPT_BYTES_MAX = 256 * 1024

interface Codec<Message> {
  encode(message: Message, writer: BinaryWriter): BinaryWriter
  decode(reader: BinaryReader): Message
}

let spare: BinaryWriter | undefined

/** Encodes a message for gRPC. The writer is reused: growing a new one takes a third of the time. */
export function serialize<Message>(codec: Codec<Message>, message: Message): Buffer {
  const writer = spare ?? new BinaryWriter()
  spare = undefined // a writer that has thrown holds half a message
  const { buffer, byteOffset, length } = codec.encode(message, writer).finish()
  if (length <= KEPT_BYTES_MAX) spare = writer
  return Buffer.from(buffer, byteOffset, length)
}

const SMALL_NUMBERS = Array.from({ length: 128 }, (_, value) => String(value))

/** Most counts in a load report take one byte. The library would make a BigInt of each, and the generated code a string of that. */
class CountReader extends BinaryReader {
  readonly #bytes: Uint8Array

  constructor(bytes: Uint8Array) {
    super(bytes)
    this.#bytes = bytes
  }

  override uint64(): bigint | string {
    const first = this.#bytes[this.pos]
    if (first === undefined || first >= SMALL_NUMBERS.length) return super.uint64()
    this.pos += 1
    return SMALL_NUMBERS[first]!
  }
}

export function deserialize<Message>(codec: Codec<Message>, bytes: Uint8Array): Message {
  return codec.decode(new CountReader(bytes))
}
