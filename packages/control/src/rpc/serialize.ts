import { BinaryWriter } from '@bufbuild/protobuf/wire'

/** A writer keeps its largest buffer, so it is dropped after a larger message. */
const KEPT_BYTES_MAX = 256 * 1024

interface Codec<Message> {
  encode(message: Message, writer: BinaryWriter): BinaryWriter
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
