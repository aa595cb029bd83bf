import type { RequestError } from '@waiter/auth'
import type { HeaderGetter } from '@waiter/proxy'
import { QueuedRequest, type Slot } from '@waiter/slots'
import type { RequestType, ResponseLogPart } from '../access-log/entries.ts'
import { GRPC_HTTP_STATUS, grpcStatusOf, isGrpcRequest } from '../errors/grpc.ts'
import type { RequestLoad } from '../services/unreported-requests.ts'
import type { ProxiedRequestParts, RequestEnvironment } from './request-environment.ts'

/** The timestamp of an event that has not happened. */
export const NEVER = -1
export const SWITCHING_PROTOCOLS = 101
/** The status for an accepted WebSocket over HTTP/2, which has no 101 (RFC 8441). */
const ACCEPTED_CONNECT = 200

/**
 * The fields of a `ProxiedRequest` that the request log needs. They live in a base class rather than a separate object,
 * to save one allocation per request.
 */
export abstract class LoggedRequest extends QueuedRequest {
  readonly parts: ProxiedRequestParts
  readonly environment: RequestEnvironment
  protected readonly load: RequestLoad
  protected grantedAtMs: number = NEVER
  protected answeredAtMs: number = NEVER
  protected status: number | undefined
  protected type: RequestType = 'waiter-proxy'
  protected instance: Slot | undefined
  protected response: ResponseLogPart | undefined
  protected grpcStatus: string | undefined
  /** The number of retries, both of attempts that never reached an instance and of those that got no response. */
  protected retries = 0
  /** The instance's most recent failure. */
  protected backendFailure: string | undefined

  constructor(parts: ProxiedRequestParts, environment: RequestEnvironment) {
    super()
    this.parts = parts
    this.environment = environment
    this.pinnedTo = parts.session?.instanceId
    this.load = parts.load ?? parts.runtime
  }

  /** Keeps what the request log needs of the response's head. */
  protected recordHead(get: HeaderGetter, fieldCount: number): void {
    this.response = this.environment.accessLog?.responsePart(get, fieldCount)
    if (this.status !== SWITCHING_PROTOCOLS) return
    if (this.parts.exchange.head.httpVersion === '2.0') this.status = ACCEPTED_CONNECT
    // The request is logged now as an upgrade. The upgraded connection gets a second log line when it closes.
    this.type = 'websocket-upgrade'
    this.record(undefined)
    this.type = 'waiter-proxy'
  }

  protected recordError(error: RequestError): void {
    const isGrpc = isGrpcRequest(this.parts.exchange.head)
    this.status = isGrpc ? GRPC_HTTP_STATUS : error.status
    this.grpcStatus = isGrpc ? grpcStatusOf(error.status) : undefined
    this.backendFailure ??= error.explanation
    this.record(undefined, error.errorClass)
  }

  /** Writes the request's log line. Call it before the connection moves on to the next request head. */
  protected record(
    problem: string | undefined,
    errorClass?: string,
    endedAtMs: number = this.environment.nowMs(),
  ): void {
    const { accessLog } = this.environment
    const { logPart, exchange, cid } = this.parts
    if (accessLog === undefined || logPart === undefined) return
    accessLog.proxied(
      exchange,
      {
        status: this.status,
        cid,
        service: logPart,
        instance: this.instance,
        response: this.response,
        grantedAtMs: this.grantedAtMs,
        answeredAtMs: this.answeredAtMs,
        endedAtMs,
        retries: this.retries,
        problem,
        backendFailure: this.backendFailure,
        errorClass,
        grpcStatus: this.grpcStatus,
        identity: this.parts.identity,
      },
      this.type,
    )
  }
}
