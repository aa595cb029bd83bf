/** Reads OTLP export requests, by the field numbers of opentelemetry-proto. Only attributes that are strings have a value. */
import { BinaryReader, WireType } from '@bufbuild/protobuf/wire'

export interface OtlpSpan {
  readonly traceId: string
  readonly spanId: string
  readonly parentId: string
  readonly name: string
  readonly fromNs: bigint
  readonly toNs: bigint
  readonly attributes: Record<string, string>
}

/** From a request to its resources, their scopes, and their spans or log records. */
const ITEMS = [1, 2, 2]

export function readSpans(request: Buffer): OtlpSpan[] {
  return all(request, ITEMS).map(span => ({
    traceId: one(span, [1]).toString('hex'),
    spanId: one(span, [2]).toString('hex'),
    parentId: one(span, [4]).toString('hex'),
    name: one(span, [5]).toString(),
    fromNs: one(span, [7]).readBigUInt64LE(),
    toNs: one(span, [8]).readBigUInt64LE(),
    attributes: readAttributes(all(span, [9])),
  }))
}

export function readLogRecords(request: Buffer): { body: string; attributes: Record<string, string> }[] {
  return all(request, ITEMS).map(record => ({
    body: one(record, [5, 1]).toString(),
    attributes: readAttributes(all(record, [6])),
  }))
}

function readAttributes(pairs: readonly Buffer[]): Record<string, string> {
  return Object.fromEntries(pairs.map(pair => [one(pair, [1]).toString(), one(pair, [2, 1]).toString()]))
}

function one(message: Buffer, path: readonly number[]): Buffer {
  return all(message, path)[0] ?? Buffer.alloc(0)
}

function all(message: Buffer, [wanted, ...rest]: readonly number[]): Buffer[] {
  if (wanted === undefined) return [message]
  const found: Buffer[] = []
  for (const reader = new BinaryReader(message); reader.pos < reader.len;) {
    const [field, type] = reader.tag()
    const value = type === WireType.LengthDelimited ? reader.bytes() : reader.skip(type)
    if (field === wanted) found.push(...all(Buffer.from(value), rest))
  }
  return found
}
