import type { ForwardTarget, RequestHead } from '../contract/exchange.ts'
import { isValidHeaderValue } from '../contract/header-lines.ts'
import type { BodyDecoder } from '../h1/body-decoder.ts'
import type { CompiledPolicy } from '../h1/compiled-policy.ts'
import { FieldCode, type FieldTable } from '../h1/field-table.ts'
import type { H1RequestHead } from '../h1/request-head.ts'
import { FieldKind } from '../h2/field-name.ts'
import { HeaderField, Http2RequestHead } from '../h2/index.ts'
import { collectTrailers, pushLines } from './fields.ts'
import { renameInFields, renameInHead } from './renamed-host.ts'
import { idLineOf } from './request-id.ts'

/** A request for a backend: its head and the data needed to forward it. */
export interface OutgoingRequest {
  readonly head: H1RequestHead | Http2RequestHead
  readonly policy: CompiledPolicy
  /** Lines made by `renderHeader`. */
  readonly extraRequestHead: string
  /** The request's id, which its response gets, too. */
  readonly idField: HeaderField | undefined
  /** Replaces the client's path and query. */
  readonly target?: string | undefined
  /** A header to replace. Applies only to requests that arrived over HTTP/2. */
  readonly changedField?: ForwardTarget['changedRequestField']
  readonly renamedHost?: ForwardTarget['renamedHost']
  /** The Host value for an HTTP/1.0 request that has none. */
  readonly defaultAuthority: string
}

const SCHEME_HTTP = new HeaderField(':scheme', 'http')
const SCHEME_HTTPS = new HeaderField(':scheme', 'https')
const METHODS: ReadonlyMap<string, HeaderField> = new Map(
  ['GET', 'HEAD', 'POST', 'PUT', 'DELETE', 'PATCH', 'OPTIONS', 'CONNECT'].map(method => [
    method,
    new HeaderField(':method', method),
  ]),
)
const TE_TRAILERS = new HeaderField('te', 'trailers')
const PROTOCOL_WEBSOCKET = new HeaderField(':protocol', 'websocket')
/** Methods for which an empty body is declared explicitly (RFC 9110 §8.6). */
const BODY_METHODS = new Set(['POST', 'PUT', 'PATCH'])
/** The fields that only the HTTP/1.1 WebSocket handshake uses (RFC 8441 §5). */
const HANDSHAKE_FIELDS = new Set(['sec-websocket-key', 'sec-websocket-accept'])

/** Whether the content type is gRPC, with or without `+proto` and parameters. */
export function isGrpcContentType(contentType: string | undefined): boolean {
  if (contentType === 'application/grpc') return true
  return contentType !== undefined && /^application\/grpc(?:$|[+;\s])/i.test(contentType)
}

/** True for a WebSocket handshake over either protocol. */
export function isWebSocket(head: RequestHead | Http2RequestHead): boolean {
  if (!head.isUpgrade) return false
  if (head instanceof Http2RequestHead) return head.protocol.toLowerCase() === 'websocket'
  return head.get('upgrade')?.toLowerCase() === 'websocket'
}

/**
 * Builds the fields of a request for an HTTP/2 backend.
 *
 * @param asConnect whether to send the request as an extended CONNECT (RFC 8441)
 */
export function renderHttp2Request(request: OutgoingRequest, isSecure: boolean, asConnect: boolean): HeaderField[] {
  const { head, extraRequestHead, defaultAuthority } = request
  const method = asConnect ? 'CONNECT' : head.method
  const fields: HeaderField[] = [
    METHODS.get(method) ?? new HeaderField(':method', method),
    isSecure ? SCHEME_HTTPS : SCHEME_HTTP,
  ]
  if (asConnect) fields.push(PROTOCOL_WEBSOCKET)
  const fromHttp2 = head instanceof Http2RequestHead
  if (fromHttp2) pushHttp2Target(fields, head, request.target)
  else {
    const ownTarget = head.query === null ? head.path : `${head.path}?${head.query}`
    fields.push(new HeaderField(':path', request.target ?? ownTarget))
    fields.push(new HeaderField(':authority', head.authority === '' ? defaultAuthority : head.authority))
  }
  if (fromHttp2) pushHttp2Fields(fields, head, request)
  else pushHttp1Fields(fields, request as OutgoingRequest & { head: H1RequestHead }, asConnect)
  pushLines(fields, extraRequestHead)
  if (request.idField !== undefined) fields.push(request.idField)
  return renameInFields(fields, request.renamedHost)
}

/** Adds `:path` and `:authority`. Reuses the received field objects, which are already in the HPACK table. */
function pushHttp2Target(fields: HeaderField[], head: Http2RequestHead, target: string | undefined): void {
  let hasAuthority = false
  for (const field of head.fields) {
    const { kind } = field.about
    if (kind === FieldKind.PATH) fields.push(target === undefined ? field : new HeaderField(':path', target))
    else if (kind === FieldKind.AUTHORITY) {
      hasAuthority = true
      fields.push(field)
    }
  }
  if (!hasAuthority) fields.push(new HeaderField(':authority', head.authority))
}

// biome-ignore lint/complexity/noExcessiveCognitiveComplexity: one pass over the fields of every request
function pushHttp2Fields(
  fields: HeaderField[],
  head: Http2RequestHead,
  { policy, changedField }: Pick<OutgoingRequest, 'policy' | 'changedField'>,
): void {
  const table = policy.requestTable
  let hasTe = false
  for (const field of head.fields) {
    const { kind } = field.about
    if (kind === FieldKind.TE) hasTe = true
    else if (kind === FieldKind.CONTENT_LENGTH) fields.push(field)
    else if (kind === FieldKind.REGULAR || kind === FieldKind.COOKIE || kind === FieldKind.EXPECT) {
      const code = field.about.codeIn(table)
      if (changedField !== undefined && field.name === changedField.name)
        fields.push(new HeaderField(changedField.name, changedField.value))
      else if (code === FieldCode.OTHER || code === FieldCode.EXPECT) fields.push(field)
      else if (code >= FieldCode.REWRITE) {
        const value = policy.rewriters[code - FieldCode.REWRITE]!(field.value)
        if (value === field.value) fields.push(field)
        else if (value !== null && isValidHeaderValue(value)) fields.push(new HeaderField(field.name, value))
      }
    }
  }
  // A gRPC server requires `te: trailers`. Other servers do not need it.
  if (hasTe && isGrpcContentType(head.get('content-type'))) fields.push(TE_TRAILERS)
}

function pushHttp1Fields(
  fields: HeaderField[],
  request: OutgoingRequest & { head: H1RequestHead },
  asConnect: boolean,
): void {
  const { head, policy } = request
  for (let i = 0; i < head.fieldCount; i++) {
    const code = head.codes[i]!
    const at = i * 4
    if (code === FieldCode.CONTENT_LENGTH) {
      if (!asConnect) fields.push(new HeaderField('content-length', String(head.contentLength)))
      continue
    }
    if (code !== FieldCode.OTHER && code !== FieldCode.EXPECT && code < FieldCode.REWRITE) continue
    const name = head.text.slice(head.fields[at]!, head.fields[at + 1]!).toLowerCase()
    if (asConnect && HANDSHAKE_FIELDS.has(name)) continue
    let value: string | null = head.text.slice(head.fields[at + 2]!, head.fields[at + 3]!)
    if (code >= FieldCode.REWRITE) value = policy.rewriters[code - FieldCode.REWRITE]!(value)
    if (value !== null && isValidHeaderValue(value)) fields.push(new HeaderField(name, value))
  }
}

/**
 * Renders the head of an HTTP/2 request for an HTTP/1.1 backend.
 *
 * @param webSocketKey the key for turning an extended CONNECT into an upgrade, or null
 */
// biome-ignore lint/complexity/noExcessiveCognitiveComplexity: one pass over the fields of every request
export function renderHttp1Request(request: OutgoingRequest, webSocketKey: string | null): string {
  const head = request.head as Http2RequestHead
  const { policy, extraRequestHead, changedField } = request
  const method = webSocketKey === null ? head.method : 'GET'
  let text = `${method} ${request.target ?? head.target} HTTP/1.1\r\nhost: ${head.authority}\r\n`
  let cookie = ''
  for (const field of head.fields) {
    const { kind } = field.about
    if (kind !== FieldKind.REGULAR && kind !== FieldKind.COOKIE && kind !== FieldKind.EXPECT) continue
    const { name } = field
    const code = field.about.codeIn(policy.requestTable)
    let value: string | null = name === changedField?.name ? changedField.value : field.value
    if (code >= FieldCode.REWRITE) {
      value = policy.rewriters[code - FieldCode.REWRITE]!(value)
      if (value === null || !isValidHeaderValue(value)) continue
    } else if (code !== FieldCode.OTHER && code !== FieldCode.EXPECT) continue
    if (webSocketKey !== null && HANDSHAKE_FIELDS.has(name)) continue
    // HTTP/2 clients send one field per cookie, but HTTP/1.1 allows only one Cookie header (RFC 9113 §8.2.3).
    if (kind === FieldKind.COOKIE) cookie += cookie === '' ? value : `; ${value}`
    else text += value === field.value ? field.line : `${name}: ${value}\r\n`
  }
  if (cookie !== '') text += `cookie: ${cookie}\r\n`
  text += `${extraRequestHead}${idLineOf(request.idField?.value)}${renderFraming(head, webSocketKey)}\r\n`
  return renameInHead(text, request.renamedHost)
}

function renderFraming(head: Http2RequestHead, webSocketKey: string | null): string {
  if (webSocketKey !== null) {
    return `connection: upgrade\r\nupgrade: websocket\r\nsec-websocket-key: ${webSocketKey}\r\n`
  }
  if (head.bodyKind === 'chunked') return 'transfer-encoding: chunked\r\n'
  if (head.bodyKind === 'length') return `content-length: ${head.contentLength}\r\n`
  return BODY_METHODS.has(head.method) ? 'content-length: 0\r\n' : ''
}

/** Converts the trailers of an HTTP/1.1 message to fields, without those that the policy drops. */
export function trailerFields(
  decoder: Pick<BodyDecoder, 'forEachTrailer'>,
  table: FieldTable,
): readonly HeaderField[] | null {
  const fields: HeaderField[] = []
  decoder.forEachTrailer((name, value, code) => {
    if (code === FieldCode.OTHER) fields.push(new HeaderField(name.toLowerCase(), value))
  })
  return collectTrailers(fields, table)
}
