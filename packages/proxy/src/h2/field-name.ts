import { STATIC_ENTRIES } from './hpack/static-entries.ts'

/** The kinds of field name that the message rules distinguish. */
export const FieldKind = {
  REGULAR: 0,
  METHOD: 1,
  SCHEME: 2,
  AUTHORITY: 3,
  PATH: 4,
  PROTOCOL: 5,
  STATUS: 6,
  UNKNOWN_PSEUDO: 7,
  /** A connection-specific field of HTTP/1.1, which is malformed in HTTP/2 (RFC 9113 §8.2.2). */
  FORBIDDEN: 8,
  TE: 9,
  CONTENT_LENGTH: 10,
  HOST: 11,
  COOKIE: 12,
  EXPECT: 13,
} as const

/** How our encoder treats a field (RFC 7541 §6.2). */
export const Indexing = {
  /** The field is added to the dynamic table as long as its entries get reused. */
  INCREMENTAL: 0,
  /** The value nearly always differs, so indexing it would only evict other entries. */
  WITHOUT: 1,
  /** The value is sensitive, so intermediaries must not index it either (RFC 7541 §7.1). */
  NEVER: 2,
} as const

/** The properties of a field name. Each known name has one object, and all other names share one. */
export interface FieldName {
  readonly kind: number
  readonly indexing: number
  /** The index of the first static table entry with this name, or 0. */
  readonly staticIndex: number
  /** Maps a value to the index of its static table entry for this name. */
  readonly staticIndexByValue: ReadonlyMap<string, number> | null
}

const KINDS: Readonly<Record<string, number>> = {
  ':method': FieldKind.METHOD,
  ':scheme': FieldKind.SCHEME,
  ':authority': FieldKind.AUTHORITY,
  ':path': FieldKind.PATH,
  ':protocol': FieldKind.PROTOCOL,
  ':status': FieldKind.STATUS,
  connection: FieldKind.FORBIDDEN,
  'proxy-connection': FieldKind.FORBIDDEN,
  'keep-alive': FieldKind.FORBIDDEN,
  'transfer-encoding': FieldKind.FORBIDDEN,
  upgrade: FieldKind.FORBIDDEN,
  te: FieldKind.TE,
  'content-length': FieldKind.CONTENT_LENGTH,
  host: FieldKind.HOST,
  cookie: FieldKind.COOKIE,
  expect: FieldKind.EXPECT,
}

const SECRET_NAMES = ['authorization', 'proxy-authorization', 'cookie', 'set-cookie']
const CHANGING_NAMES = [
  ':path',
  'age',
  'content-length',
  'content-location',
  'content-range',
  'date',
  'etag',
  'expires',
  'grpc-timeout',
  'if-match',
  'if-modified-since',
  'if-none-match',
  'if-unmodified-since',
  'last-modified',
  'location',
  'range',
  'request-id',
  'traceparent',
  'tracestate',
  'x-amzn-trace-id',
  'x-b3-spanid',
  'x-b3-traceid',
  'x-cid',
  'x-correlation-id',
  'x-forwarded-for',
  'x-request-id',
  'x-request-start',
]

const KNOWN: ReadonlyMap<string, FieldName> = buildKnown()
const OTHER: FieldName = makeName(FieldKind.REGULAR, Indexing.INCREMENTAL)
const OTHER_PSEUDO: FieldName = makeName(FieldKind.UNKNOWN_PSEUDO, Indexing.WITHOUT)

/** Classifies a field name without validating it. */
export function fieldNameOf(name: string): FieldName {
  const known = KNOWN.get(name)
  if (known !== undefined) return known
  return name.charCodeAt(0) === 0x3a ? OTHER_PSEUDO : OTHER
}

function makeName(kind: number, indexing: number): FieldName {
  return { kind, indexing, staticIndex: 0, staticIndexByValue: null }
}

function buildKnown(): Map<string, FieldName> {
  const indexes = new Map<string, { first: number; byValue: Map<string, number> }>()
  for (const [position, [name, value]] of STATIC_ENTRIES.entries()) {
    const entry = indexes.get(name) ?? { first: position + 1, byValue: new Map() }
    if (value !== '') entry.byValue.set(value, position + 1)
    indexes.set(name, entry)
  }
  const names = new Set([...Object.keys(KINDS), ...indexes.keys(), ...SECRET_NAMES, ...CHANGING_NAMES])
  return new Map([...names].map(name => [name, describe(name, indexes.get(name))]))
}

function describe(name: string, entry: { first: number; byValue: Map<string, number> } | undefined): FieldName {
  let indexing: number = Indexing.INCREMENTAL
  if (SECRET_NAMES.includes(name)) indexing = Indexing.NEVER
  else if (CHANGING_NAMES.includes(name)) indexing = Indexing.WITHOUT
  return {
    kind: KINDS[name] ?? FieldKind.REGULAR,
    indexing,
    staticIndex: entry?.first ?? 0,
    staticIndexByValue: entry === undefined || entry.byValue.size === 0 ? null : entry.byValue,
  }
}
