import type { Exchange, HeaderGetter, Refusal } from '@waiter/proxy'
import { type Descriptor, sessionHeaderOf } from '@waiter/services'
import type {
  LoggedIdentity,
  LoggedInstance,
  OwnEnding,
  ProxiedEnding,
  RequestType,
  ResponseLogPart,
  ServiceLogPart,
} from './entries.ts'
import { field, key, redact, wireField } from './fields.ts'
import { LineWriter, ready } from './line-writer.ts'
import { WallClock } from './wall-clock.ts'

/** The environment variable in which a service lists, comma-separated, the fields that must not be logged. */
export const REDACTION_VARIABLE = 'WAITER_CONFIG_REDACTED_REQUEST_FIELDS'
/** These headers hold credentials, so they are never logged, regardless of the configuration. */
const SECRET_HEADERS: ReadonlySet<string> = new Set([
  ...['authorization', 'cookie', 'proxy-authorization', 'set-cookie', 'x-waiter-auth', 'x-waiter-jwt'],
  'x-waiter-authorization',
])
const NS_PER_MS = 1_000_000
const INSTANCES_REMEMBERED_MAX = 1_000
const LENGTH_DIGITS_MAX = 15
const DIGIT_ZERO = 0x30
const NOTHING: Uint8Array = new Uint8Array(0)
const PROTOCOLS: Readonly<Record<string, string>> = { '1.0': 'HTTP/1.0', '1.1': 'HTTP/1.1', '2.0': 'HTTP/2.0' }

/** The statistics of the access log's file, which `/state` shows. */
export interface LogFileStats {
  readonly path: string
  readonly writtenLines: number
  /** Lines dropped because the queue overflowed while the disk was full, slow or broken. */
  readonly droppedLines: number
  readonly queuedBytes: number
  readonly failures: number
  /** The error code with which writing the log file currently fails, or null if writing works. */
  readonly problem: string | null
}

/** The destination of log lines. */
export interface LineSink {
  /** Appends a line. @param bytes a buffer that is overwritten by the next line */
  append(bytes: Buffer, length: number): void
  stats(): LogFileStats
  close(): Promise<void>
}

export interface AccessLogOptions {
  readonly sink: LineSink
  readonly nowMs: () => number
  readonly wallMs?: () => number
  /** `short` leaves out the fields that are constant, derivable or rarely read. Default: `full`. */
  readonly format?: 'full' | 'short'
  /** Names of headers to log as `request-header-NAME` and `response-header-NAME`. */
  readonly requestHeaders: readonly string[]
  readonly responseHeaders: readonly string[]
  /** Names of fields to leave out. */
  readonly omittedFields: readonly string[]
}

/**
 * Writes the request log: one escaped ASCII JSON line per request, without credentials.
 *
 * The hot path allocates nothing, because the parts that requests share are pre-rendered as bytes.
 */
export class AccessLog {
  readonly #sink: LineSink
  readonly #nowMs: () => number
  readonly #clock: WallClock
  readonly #line: LineWriter = new LineWriter()
  readonly #requestHeaders: readonly (readonly [name: string, key: Uint8Array])[]
  readonly #responseHeaders: readonly string[]
  readonly #omitted: ReadonlySet<string>
  readonly #isShort: boolean
  #lastClient = { host: '', address: '', port: -1, json: NOTHING }
  #lastKind = { method: '', version: '', type: '', isSecure: false, count: -1, json: NOTHING }
  #lastIdentity: { readonly identity: LoggedIdentity | undefined; readonly json: Uint8Array } = {
    identity: undefined,
    json: NOTHING,
  }
  #lastResponse: ResponseKind = { server: undefined, contentType: undefined, count: -1, json: NOTHING }

  constructor(options: AccessLogOptions) {
    this.#sink = options.sink
    this.#nowMs = options.nowMs
    this.#clock = new WallClock(options.nowMs, options.wallMs)
    this.#requestHeaders = withoutSecrets(options.requestHeaders).map(name => [name, key(`request-header-${name}`)])
    this.#responseHeaders = withoutSecrets(options.responseHeaders)
    this.#omitted = new Set(options.omittedFields)
    this.#isShort = options.format === 'short'
  }

  stats(): LogFileStats {
    return this.#sink.stats()
  }

  close(): Promise<void> {
    return this.#sink.close()
  }

  /** Pre-renders the fields that all requests to one resolved service (a descriptor) share. */
  servicePart(descriptor: Descriptor, noWake?: 'answered' | 'forwarded'): ServiceLogPart {
    const { effective, serviceId, tokens } = descriptor
    const redacted = new Set(this.#omitted)
    for (const name of (effective.env[REDACTION_VARIABLE] ?? '').split(','))
      if (name.trim() !== '') redacted.add(name.trim())
    const header = effective.affinity && sessionHeaderOf(effective.affinity)
    // The value of this header is often all that a client needs to take over a session.
    if (this.#requestHeaders.some(([name]) => name === header)) redacted.add(`request-header-${header}`)
    if (this.#responseHeaders.some(name => name === header)) redacted.add(`response-header-${header}`)
    const token = tokens.map(source => source.token).join(',')
    const details =
      field('metric-group', effective['metric-group']) +
      field('run-as-user', effective['run-as-user']) +
      field('service-id', serviceId) +
      field('service-name', effective.name) +
      field('service-version', effective.version) +
      field('service-image', effective.image) +
      field('service-profile', effective.profile)
    const json = this.#ifFull(details) + field('token', token === '' ? undefined : token) + field('no-wake', noWake)
    return { json: ready(json), redacted, backendProto: effective['backend-proto'], instances: new Map() }
  }

  /** Captures the logged fields of a backend's response head. */
  responsePart(get: HeaderGetter, fieldCount: number): ResponseLogPart {
    const length = get('content-length')
    const kind = this.#isShort ? NOTHING : this.#kindOfResponse(get('server'), get('content-type'), fieldCount)
    let rest = this.#isShort ? '' : wireField('response-location', get('location'))
    for (const name of this.#responseHeaders) rest += wireField(`response-header-${name}`, get(name))
    const json = rest === '' ? kind : Buffer.concat([kind, ready(rest)])
    return { json, contentLength: parseLength(length) }
  }

  /** Logs a finished request to a service. */
  proxied(exchange: Exchange, ending: ProxiedEnding, type: RequestType = 'waiter-proxy'): void {
    const line = this.#line
    const { status, grantedAtMs, answeredAtMs, service, instance, response, errorClass } = ending
    const { arrivedAtMs } = exchange
    this.#request(exchange, ending.cid, type)
    if (instance !== undefined) line.raw(instancePart(service, instance, this.#isShort))
    if (response !== undefined) {
      line.raw(response.json)
      this.#number(KEY.responseLength, response.contentLength)
    }
    this.#number(KEY.status, status ?? -1)
    if (grantedAtMs >= 0) this.#number(KEY.getInstanceNs, toNs(grantedAtMs - arrivedAtMs))
    if (answeredAtMs >= 0 && !this.#isShort) this.#number(KEY.backendNs, toNs(answeredAtMs - grantedAtMs))
    if (ending.retries > 0) this.#number(KEY.retries, ending.retries)
    if (ending.problem !== undefined) this.#text(KEY.outcome, ending.problem)
    if (ending.backendFailure !== undefined) this.#text(KEY.backendFailure, ending.backendFailure)
    if (errorClass !== undefined) this.#text(KEY.errorClass, errorClass)
    if (ending.grpcStatus !== undefined) this.#wire(KEY.grpcStatus, ending.grpcStatus)
    line.raw(service.json)
    line.raw(this.#identityPart(ending.identity))
    this.#end(ending.endedAtMs - arrivedAtMs, service.redacted)
  }

  /** Logs a request that Waiter answered itself. It has no status if the client disconnected first. */
  own(exchange: Exchange, ending: OwnEnding): void {
    const { status, type, errorClass, meant } = ending
    this.#request(exchange, ending.cid, type)
    if (status === undefined) this.#text(KEY.outcome, 'client-gone')
    else this.#number(KEY.status, status)
    if (errorClass !== undefined) this.#text(KEY.errorClass, errorClass)
    this.#wire(KEY.grpcStatus, ending.grpcStatus)
    this.#line.raw(ready(`,"waiter-api":${type !== 'waiter-proxy'}`))
    if (meant?.service === undefined) this.#wire(KEY.token, meant?.token)
    else this.#line.raw(meant.service.json)
    this.#line.raw(this.#identityPart(ending.identity))
    this.#end(this.#nowMs() - exchange.arrivedAtMs, meant?.service?.redacted ?? this.#omitted)
  }

  /** Logs a request that the HTTP parser rejected. Only a few fields are known for it. */
  refused(refusal: Refusal): void {
    const line = this.#line
    line.begin()
    line.raw(ready('{"request-type":"refused"'))
    this.#number(KEY.status, refusal.status)
    this.#text(KEY.outcome, refusal.message)
    this.#text(KEY.remoteAddress, refusal.remoteAddress)
    this.#number(KEY.serverPort, refusal.localPort)
    line.raw(KEY.time)
    line.raw(this.#clock.iso(this.#nowMs()))
    line.raw(QUOTE)
    this.#end(0, this.#omitted)
  }

  #request(exchange: Exchange, cid: string, type: RequestType): void {
    const line = this.#line
    const { head } = exchange
    line.begin()
    line.raw(KEY.cid)
    line.text(cid)
    if (this.#isShort) line.raw(KEY.time)
    else {
      // The request id is the correlation id plus the scheme, so copy the correlation id from earlier in this line,
      // without its closing quote.
      const quoteAt = line.length - 1
      line.raw(KEY.requestId)
      line.repeat(KEY.cid.length, quoteAt)
      line.raw(exchange.isSecure ? KEY.secureRequestTime : KEY.requestTime)
    }
    line.raw(this.#clock.iso(exchange.arrivedAtMs))
    line.raw(QUOTE)
    line.raw(this.#clientOf(exchange))
    line.raw(this.#kindOf(exchange, type))
    this.#wire(KEY.path, head.path)
    if (head.query !== null) this.#wire(KEY.query, head.query)
    if (!this.#isShort) this.#usualHeaders(exchange)
    for (const [name, headerKey] of this.#requestHeaders) this.#wire(headerKey, head.get(name))
  }

  #usualHeaders({ head }: Exchange): void {
    this.#wire(KEY.userAgent, head.get('user-agent'))
    this.#wire(KEY.origin, head.get('origin'))
    this.#wire(KEY.referer, head.get('referer'))
    this.#number(KEY.cookieLength, head.get('cookie')?.length ?? -1)
    if (head.bodyKind !== 'none') {
      this.#wire(KEY.requestType, head.get('content-type'))
      this.#number(KEY.requestLength, head.contentLength)
    }
  }

  #end(tookMs: number, redacted: ReadonlySet<string>): void {
    const line = this.#line
    this.#number(KEY.handleNs, toNs(tookMs))
    line.raw(CLOSE)
    line.end()
    if (redacted.size === 0) {
      this.#sink.append(line.bytes, line.length)
      return
    }
    const kept = redact(line.bytes.toString('latin1', 0, line.length), redacted)
    this.#sink.append(kept, kept.length)
  }

  /**
   * Renders the client's address, host and port fields, and caches them because the next request usually has the same.
   * The next two methods cache their fields in the same way.
   */
  #clientOf({ head, remoteAddress, localPort }: Exchange): Uint8Array {
    const last = this.#lastClient
    if (last.host === head.authority && last.address === remoteAddress && last.port === localPort) return last.json
    const address = field('remote-addr', remoteAddress)
    const json = ready(
      this.#isShort ? address : `${wireField('host', head.authority)}${address},"server-port":${localPort}`,
    )
    this.#lastClient = { host: head.authority, address: remoteAddress, port: localPort, json }
    return json
  }

  #identityPart(identity: LoggedIdentity | undefined): Uint8Array {
    if (identity === undefined) return NOTHING
    const last = this.#lastIdentity
    if (last.identity === identity) return last.json
    const json = ready(
      this.#ifFull(field('authentication-method', identity.method)) + field('principal', identity.principal),
    )
    this.#lastIdentity = { identity, json }
    return json
  }

  #kindOf({ head, isSecure }: Exchange, type: RequestType): Uint8Array {
    const { method, httpVersion, fieldCount } = head
    const last = this.#lastKind
    const isSame = last.method === method && last.version === httpVersion && last.isSecure === isSecure
    if (isSame && last.type === type && last.count === fieldCount) return last.json
    const protocol = PROTOCOLS[httpVersion]
    const details =
      field('scheme', isSecure ? 'https' : 'http') +
      field('request-type', type) +
      field('client-protocol', protocol) +
      field('internal-protocol', protocol) +
      `,"request-header-count":${fieldCount}`
    const json = ready(wireField('method', method) + this.#ifFull(details))
    this.#lastKind = { method, version: httpVersion, type, isSecure, count: fieldCount, json }
    return json
  }

  #kindOfResponse(server: string | undefined, contentType: string | undefined, count: number): Uint8Array {
    const last = this.#lastResponse
    if (last.server === server && last.contentType === contentType && last.count === count) return last.json
    const json = ready(
      `,"response-header-count":${count}${wireField('server', server)}${wireField('response-content-type', contentType)}`,
    )
    this.#lastResponse = { server, contentType, count, json }
    return json
  }

  #ifFull(fields: string): string {
    return this.#isShort ? '' : fields
  }

  /** Writes a numeric field. A negative value means unknown, and is skipped. */
  #number(name: Uint8Array, value: number): void {
    if (value < 0) return
    this.#line.raw(name)
    this.#line.int(value)
  }

  #text(name: Uint8Array, value: string): void {
    this.#line.raw(name)
    this.#line.text(value)
  }

  #wire(name: Uint8Array, value: string | undefined): void {
    if (value === undefined) return
    this.#line.raw(name)
    this.#line.wire(value)
  }
}

interface ResponseKind {
  readonly server: string | undefined
  readonly contentType: string | undefined
  readonly count: number
  readonly json: Uint8Array
}

/** Pre-rendered field names. */
const KEY = {
  cid: ready('{"cid":'),
  requestId: ready(',"request-id":'),
  requestTime: ready('-http","request-time":"'),
  secureRequestTime: ready('-https","request-time":"'),
  time: ready(',"request-time":"'),
  path: key('path'),
  query: key('query-string'),
  userAgent: key('user-agent'),
  origin: key('origin'),
  referer: key('referer'),
  cookieLength: key('cookie-header-length'),
  requestType: key('request-content-type'),
  requestLength: key('request-content-length'),
  responseLength: key('response-content-length'),
  status: key('status'),
  getInstanceNs: key('get-instance-latency-ns'),
  backendNs: key('backend-response-latency-ns'),
  handleNs: key('handle-request-latency-ns'),
  retries: key('retries'),
  outcome: key('outcome'),
  backendFailure: key('backend-failure'),
  errorClass: key('waiter-error-class'),
  grpcStatus: key('grpc-status'),
  token: key('token'),
  remoteAddress: key('remote-addr'),
  serverPort: key('server-port'),
}
const QUOTE = ready('"')
const CLOSE = ready('}')

/** Renders the fields of the instance that served the request. */
function instancePart(
  service: ServiceLogPart,
  { instanceId, host, port }: LoggedInstance,
  isShort: boolean,
): Uint8Array {
  const known = service.instances.get(instanceId)
  if (known !== undefined) return known
  const { backendProto } = service
  const id = field('instance-id', instanceId)
  const full =
    field('instance-host', host) +
    id +
    `,"instance-port":${port}` +
    field('instance-proto', backendProto) +
    field('backend-protocol', backendProto.startsWith('h2') ? 'HTTP/2.0' : 'HTTP/1.1')
  const json = ready(isShort ? id : full)
  if (service.instances.size >= INSTANCES_REMEMBERED_MAX) service.instances.clear()
  service.instances.set(instanceId, json)
  return json
}

/** Parses a `content-length`, or returns -1 if it is not decimal. A loop is cheaper than a regular expression. */
function parseLength(text = ''): number {
  if (text === '' || text.length > LENGTH_DIGITS_MAX) return -1
  let length = 0
  for (let at = 0; at < text.length; at++) {
    const digit = text.charCodeAt(at) - DIGIT_ZERO
    if (digit < 0 || digit > 9) return -1
    length = length * 10 + digit
  }
  return length
}

function toNs(ms: number): number {
  return Math.round(ms * NS_PER_MS)
}

function withoutSecrets(names: readonly string[]): readonly string[] {
  return names.map(name => name.toLowerCase()).filter(name => !SECRET_HEADERS.has(name))
}
