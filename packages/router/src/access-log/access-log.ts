import { NS_PER_MS } from '@waiter/base'
import type { Exchange, HeaderGetter, Refusal } from '@waiter/proxy'
import { type Descriptor, sessionHeaderOf } from '@waiter/services'
import type { OwnEnding, ProxiedEnding, RequestType, ResponseLogPart, ServiceLogPart } from './entries.ts'
import { field, key, redact } from './fields.ts'
import { HIDDEN_QUERY, hideApiQuery, hideInUrl } from './hide-query.ts'
import { LineWriter, type Piece, ready } from './line-writer.ts'
import { NOTHING, RepeatedFields } from './repeated-fields.ts'
import { WallClock } from './wall-clock.ts'

/** The environment variable in which a service lists, comma-separated, the fields that must not be logged. */
export const REDACTION_VARIABLE = 'WAITER_CONFIG_REDACTED_REQUEST_FIELDS'
/** These headers hold credentials, so they are never logged, regardless of the configuration. */
const SECRET_HEADERS: ReadonlySet<string> = new Set([
  ...['authorization', 'cookie', 'proxy-authorization', 'set-cookie', 'x-waiter-auth', 'x-waiter-jwt'],
  'x-waiter-authorization',
])
const LENGTH_DIGITS_MAX = 15
const DIGIT_ZERO = 0x30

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
  /**
   * Appends a line.
   *
   * @param bytes a buffer that is overwritten by the next line
   * @param serviceId the service towards whose share of the sink's buffer the line counts; empty for all other lines
   */
  append(bytes: Buffer, length: number, serviceId?: string): void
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
 * The parts that requests share are pre-rendered, so a line is mostly copied.
 */
export class AccessLog {
  readonly #sink: LineSink
  readonly #nowMs: () => number
  readonly #clock: WallClock
  readonly #line: LineWriter = new LineWriter()
  readonly #requestHeaders: readonly (readonly [name: string, key: Piece])[]
  readonly #responseHeaders: readonly (readonly [name: string, key: Piece])[]
  readonly #omitted: ReadonlySet<string>
  readonly #isShort: boolean
  readonly #repeated: RepeatedFields

  constructor(options: AccessLogOptions) {
    this.#sink = options.sink
    this.#nowMs = options.nowMs
    this.#clock = new WallClock(options.nowMs, options.wallMs)
    this.#requestHeaders = withoutSecrets(options.requestHeaders).map(name => [name, key(`request-header-${name}`)])
    this.#responseHeaders = withoutSecrets(options.responseHeaders).map(name => [name, key(`response-header-${name}`)])
    this.#omitted = new Set(options.omittedFields)
    this.#isShort = options.format === 'short'
    this.#repeated = new RepeatedFields(this.#isShort)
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
    if (this.#responseHeaders.some(([name]) => name === header)) redacted.add(`response-header-${header}`)
    const token = tokens.map(source => source.token).join(',')
    const details =
      field('metric-group', effective['metric-group']) +
      field('run-as-user', effective['run-as-user']) +
      field('service-id', serviceId) +
      field('service-name', effective.name) +
      field('service-version', effective.version) +
      field('service-image', effective.image) +
      field('service-profile', effective.profile)
    const json =
      (this.#isShort ? '' : details) + field('token', token === '' ? undefined : token) + field('no-wake', noWake)
    return {
      serviceId,
      json: ready(json),
      redacted: redacted.size === this.#omitted.size ? this.#omitted : redacted,
      backendProto: effective['backend-proto'],
      instances: new Map(),
      lastInstanceId: '',
      lastInstanceJson: NOTHING,
    }
  }

  /** Captures the logged fields of a backend's response head. */
  responsePart(get: HeaderGetter, fieldCount: number): ResponseLogPart {
    const contentLength = parseLength(get('content-length'))
    const json = this.#isShort ? NOTHING : this.#repeated.responseOf(get('server'), get('content-type'), fieldCount)
    const location = this.#isShort ? undefined : get('location')
    if (location === undefined && this.#responseHeaders.length === 0) return { json, contentLength }
    const line = this.#line
    line.begin()
    line.raw(json)
    line.wireField(KEY.location, hideInUrl(location))
    for (const [name, headerKey] of this.#responseHeaders) line.wireField(headerKey, get(name))
    return { json: line.takePiece(), contentLength }
  }

  /** Logs a finished request to a service. */
  proxied(exchange: Exchange, ending: ProxiedEnding, type: RequestType = 'waiter-proxy'): void {
    const line = this.#line
    const { status, grantedAtMs, answeredAtMs, service, instance, response, errorClass } = ending
    const { arrivedAtMs } = exchange
    this.#request(exchange, ending.cid, type)
    if (instance !== undefined) line.raw(this.#repeated.instanceOf(service, instance))
    if (response !== undefined) {
      line.raw(response.json)
      line.intField(KEY.responseLength, response.contentLength)
    }
    line.intField(KEY.status, status ?? -1)
    if (grantedAtMs >= 0) line.intField(KEY.getInstanceNs, toNs(grantedAtMs - arrivedAtMs))
    if (answeredAtMs >= 0 && !this.#isShort) line.intField(KEY.backendNs, toNs(answeredAtMs - grantedAtMs))
    if (ending.retries > 0) line.intField(KEY.retries, ending.retries)
    if (ending.problem !== undefined) line.textField(KEY.outcome, ending.problem)
    if (ending.backendFailure !== undefined) line.textField(KEY.backendFailure, ending.backendFailure)
    if (errorClass !== undefined) line.textField(KEY.errorClass, errorClass)
    if (ending.grpcStatus !== undefined) line.wireField(KEY.grpcStatus, ending.grpcStatus)
    line.raw(service.json)
    line.raw(this.#repeated.senderOf(ending.identity))
    this.#end(ending.endedAtMs - arrivedAtMs, service)
  }

  /** Logs a request that Waiter answered itself. It has no status if the client disconnected first. */
  own(exchange: Exchange, ending: OwnEnding): void {
    const line = this.#line
    const { status, type, errorClass, meant } = ending
    this.#request(exchange, ending.cid, type)
    if (status === undefined) line.textField(KEY.outcome, 'client-gone')
    else line.intField(KEY.status, status)
    if (errorClass !== undefined) line.textField(KEY.errorClass, errorClass)
    line.wireField(KEY.grpcStatus, ending.grpcStatus)
    line.raw(type === 'waiter-proxy' ? NOT_FOR_API : FOR_API)
    if (meant?.service === undefined) line.wireField(KEY.token, meant?.token)
    else line.raw(meant.service.json)
    line.raw(this.#repeated.senderOf(ending.identity))
    this.#end(this.#nowMs() - exchange.arrivedAtMs, meant?.service)
  }

  /** Logs a request that the HTTP parser rejected. Only a few fields are known for it. */
  refused(refusal: Refusal): void {
    const line = this.#line
    line.begin()
    line.raw(ready('{"request-type":"refused"'))
    line.intField(KEY.status, refusal.status)
    line.textField(KEY.outcome, refusal.message)
    line.textField(KEY.remoteAddress, refusal.remoteAddress)
    line.intField(KEY.serverPort, refusal.localPort)
    line.raw(KEY.time)
    line.copy(this.#clock.iso(this.#nowMs()))
    line.raw(QUOTE)
    this.#end(0, undefined)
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
    line.copy(this.#clock.iso(exchange.arrivedAtMs))
    line.raw(QUOTE)
    line.raw(this.#repeated.clientOf(exchange))
    line.raw(this.#repeated.kindOf(exchange, type))
    line.wireField(KEY.path, head.path)
    if (head.query !== null)
      line.wireField(KEY.query, type === 'waiter-api' ? hideApiQuery(head.path, head.query) : HIDDEN_QUERY)
    if (!this.#isShort) this.#usualHeaders(exchange)
    for (const [name, headerKey] of this.#requestHeaders) line.wireField(headerKey, head.get(name))
  }

  #usualHeaders({ head }: Exchange): void {
    const line = this.#line
    line.wireField(KEY.userAgent, head.get('user-agent'))
    line.wireField(KEY.origin, head.get('origin'))
    line.wireField(KEY.referer, hideInUrl(head.get('referer')))
    line.intField(KEY.cookieLength, head.get('cookie')?.length ?? -1)
    if (head.bodyKind !== 'none') {
      line.wireField(KEY.requestType, head.get('content-type'))
      line.intField(KEY.requestLength, head.contentLength)
    }
  }

  #end(tookMs: number, service: ServiceLogPart | undefined): void {
    const redacted = service?.redacted ?? this.#omitted
    const serviceId = service?.serviceId ?? ''
    const line = this.#line
    line.intField(KEY.handleNs, toNs(tookMs))
    line.raw(CLOSE)
    line.end()
    if (redacted.size === 0) {
      this.#sink.append(line.bytes, line.length, serviceId)
      return
    }
    const kept = redact(line.bytes.toString('latin1', 0, line.length), redacted)
    this.#sink.append(kept, kept.length, serviceId)
  }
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
  location: key('response-location'),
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
const FOR_API = ready(',"waiter-api":true')
const NOT_FOR_API = ready(',"waiter-api":false')
const QUOTE = ready('"')
const CLOSE = ready('}')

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
