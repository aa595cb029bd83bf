import type { Socket } from 'node:net'
import type { TakePiece } from '../exchanges/body-reader.ts'
import type { Claim, Party, SharedResource } from './claim.ts'
import type { Outcome } from './outcome.ts'

/**
 * The request line and headers. Values are read on demand from the received text. The object stays valid after the
 * request has ended.
 */
export interface RequestHead {
  readonly method: string
  /** The request target as sent: origin-form, absolute-form or `*`. For HTTP/2 it is `:path`. */
  readonly target: string
  /** The path, which starts with `/` or is `*`. It is neither decoded nor normalized. */
  readonly path: string
  /** The text after the first `?`, or null if there is none. */
  readonly query: string | null
  readonly httpVersion: '1.0' | '1.1' | '2.0'
  /** Lower-case host without port (an IPv6 literal keeps its brackets); empty for HTTP/1.0 without Host. */
  readonly host: string
  /** The Host field as sent. */
  readonly authority: string
  readonly bodyKind: 'none' | 'length' | 'chunked'
  /** The declared body length in octets: 0 without a body, -1 for a chunked body. */
  readonly contentLength: number
  /** Whether the request asks for a tunnel, by `Upgrade` (except h2c) or by an HTTP/2 extended CONNECT. */
  readonly isUpgrade: boolean
  readonly expectsContinue: boolean
  /** The number of header fields. Each occurrence of a repeated field counts. */
  readonly fieldCount: number
  /** Returns the value of a header. Repeated headers are joined with `, ` (cookies with `; `). */
  get(lowerName: string): string | undefined
  has(lowerName: string): boolean
  /**
   * Calls back for each field in order, with its name as sent.
   *
   * @param lowerPrefix a hint that only names with this prefix are needed; others may be skipped to save allocations
   */
  forEach(callback: (name: string, value: string) => void, lowerPrefix?: string): void
}

/** The addresses and ports of a connection. */
export type SocketEnds = Partial<Pick<Socket, 'remoteAddress' | 'remotePort' | 'localAddress' | 'localPort'>>

/** Looks up a field of the backend's response head. It is valid only during `onResponseHead`. */
export type HeaderGetter = (lowerName: string) => string | undefined

/** The protocol of a backend: HTTP/1.1 or HTTP/2, with or without TLS. `h2c` uses prior knowledge. */
export type BackendProtocol = 'http' | 'https' | 'h2' | 'h2c'

/** A host name, and the one that a backend gets in its place. Both are valid, in lower case, and without a port. */
export interface RenamedHost {
  readonly from: string
  readonly to: string
}

/** Where and how one request is forwarded. */
export interface ForwardTarget {
  /** Defaults to `http`. */
  readonly protocol?: BackendProtocol
  /** An IPv4 address, an IPv6 address without brackets, or a host name. */
  readonly host: string
  readonly port: number
  /** The path and query that replace the client's. Only visible ASCII without spaces is allowed. */
  readonly requestTarget?: string | undefined
  /** Additional request header lines, created with `renderHeader`. */
  readonly extraRequestHead: string
  /** Replaces the value of one field (lower-case name) of a request that arrived over HTTP/2. */
  readonly changedRequestField?: { readonly name: string; readonly value: string } | undefined
  /** Renames the request's host in `host`, `origin`, `referer`, `forwarded` and `x-forwarded-host`. */
  readonly renamedHost?: RenamedHost | undefined
  /** Name prefixes of further cookies that the backend can neither see nor set. Pass the same array each time. */
  readonly hiddenCookies?: readonly string[] | undefined
  /** Additional response header lines, created with `renderHeader`. The engine reads them after `onResponseHead`. */
  readonly extraResponseHead: string
  /**
   * An id that the request and the response both get as `x-cid`, after their extra lines. Only visible ASCII is allowed.
   * Over HTTP/2 this is cheaper than an extra line, because the other lines then repeat between requests.
   */
  readonly requestId?: string | undefined
  /** The party of the request's `Claim`. The connection to the backend counts towards its share. */
  readonly party?: Party
  readonly connectTimeoutMs: number
  /**
   * The timeout from the last request byte sent to the response headers. For this and the idle timeouts, `Infinity`
   * means no limit.
   */
  readonly responseTimeoutMs: number
  /** The idle timeout while a body streams in either direction. */
  readonly streamIdleTimeoutMs: number
  /**
   * The idle timeout of event streams, such as `text/event-stream`, gRPC and JSON lines. `streamIdleTimeoutMs` applies
   * if this is absent or shorter.
   */
  readonly eventStreamIdleTimeoutMs?: number
  /** The idle timeout of an upgraded connection. Defaults to `streamIdleTimeoutMs`. */
  readonly tunnelIdleTimeoutMs?: number
  /**
   * The longest wait for a backend to finish a request whose response is no longer needed (see `onBackendFree`). If
   * set, the engine also waits after its own timeouts, and for HTTP/2 backends. If absent, it waits only for HTTP/1.1
   * backends after the client or the application cancelled the request, for at most `responseTimeoutMs`.
   */
  readonly abandonedTimeoutMs?: number
  /**
   * Set if an earlier `forward()` may have reached a backend. A request is retried only once, so the engine will not
   * retry it again.
   */
  readonly isRepeated?: boolean
  /**
   * The last idle HTTP/1.1 connection to the backend is kept for up to this time, if the backend announces a longer
   * timeout than `upstreamIdleTimeoutMs` in its `Keep-Alive` header.
   */
  readonly announcedIdleMsMax?: number
  /** Called when a connection to the backend is ready, before the head is sent. */
  onConnected?(): void
  /** Called about every ten seconds while body bytes flow to or from the backend, to show that it is not stuck. */
  onProgress?(): void
  /** Called at most about once per second while data flows through an upgraded connection. */
  onTunnelTraffic?(): void
  /** Called with the final status (or 101) before the response headers are sent to the client. */
  onResponseHead?(status: number, get: HeaderGetter, fieldCount: number): void
  /** `onResponseHead` may set this for a request without a body. The client then gets nothing of the response. */
  readonly isDeclined?: boolean
  /**
   * Returns header lines that depend on the backend's response. Called right after `onResponseHead`. The lines are
   * appended to `extraResponseHead`, and do not replace any header that the backend sent.
   */
  readonly lateResponseHead?: (() => string) | undefined
  /**
   * A line from `renderHeader` that replaces the response's `location`. The engine reads it after `onResponseHead`,
   * which may set it.
   */
  readonly replacedLocation?: string | undefined
  /** Called when the last byte of a request body has gone to the backend. */
  onRequestSent?(): void
  /** Called before the first byte of the response body goes to the client. */
  onResponseBody?(): void
  /** Called with the response's trailers, if it has any and both protocols carry them, before they go to the client. */
  onResponseTrailers?(get: HeaderGetter): void
  /** Called exactly once per `forward()`. */
  onOutcome(outcome: Outcome): void
  /**
   * Called after an outcome with `isBackendBusy`, once the backend has responded or closed its side of the connection,
   * and at the latest after `abandonedTimeoutMs`. If a target omits this callback, the backend connection is closed
   * immediately, and the application cannot know how long the backend stays busy.
   *
   * @param status the status of a response head that an HTTP/1.1 backend sent after the outcome, if it sent one
   * @param hasAnswered true if such a backend went on to send a part of the body, or to end its response
   */
  onBackendFree?(status?: number, hasAnswered?: boolean): void
}

/** A response that the proxy generates itself. */
export interface OwnResponse {
  readonly status: number
  /** The engine sets the framing fields, `connection` and `date` itself, and rejects them here. */
  readonly headers: readonly (readonly [name: string, value: string])[]
  /** The response body. Strings are sent as UTF-8. The body is omitted for HEAD, 204 and 304. */
  readonly body?: string | Uint8Array
}

/** The writing end of `respondStream`. */
export interface StreamWriter {
  /** Sends part of the body. If it returns false, wait for `onDrain`. Does nothing once the response is closed. */
  write(piece: string | Uint8Array): boolean
  /** Ends the response cleanly. */
  end(): void
  /** Called when a `write` that returned false has been flushed. */
  onDrain: (() => void) | null
  /**
   * Called once if the stream closes before `end()`: the client has disconnected or stopped reading, or the proxy has
   * closed the connection.
   */
  onClosed: (() => void) | null
}

/**
 * One request and its response: a client side and, once forwarded, an upstream side.
 *
 * The owner must call `forward` or `respond`/`respondStream` (perhaps after `readBody`) exactly once, and again after
 * each outcome that says so (see `Outcome`). Calls on an exchange that is already over are ignored.
 */
export interface Exchange {
  readonly head: RequestHead
  /** The remote address of the socket. */
  readonly remoteAddress: string
  /** The ends of the client's connection. All requests of one connection have the same object. */
  readonly ends?: SocketEnds | undefined
  readonly localPort: number
  /** Whether the client's connection to the proxy is encrypted. */
  readonly isSecure: boolean
  /** What the client has proved in a `Greeting` at the start of its connection. */
  readonly proof?: object | undefined
  /** Whether the request has headers that are listed in `HeaderPolicy.withholdRequest`. */
  readonly hasWithheldFields: boolean
  /** The time (`Clock.nowMs`) at which the request headers were complete. */
  readonly arrivedAtMs: number
  /** True once the response is complete, the exchange was aborted, or the client has disconnected. */
  readonly isFinished: boolean
  /**
   * Counts what the request holds towards the share of a party. If the result names a resource, the party already has
   * its share of that, and the owner must answer the request at once.
   */
  claim?(claim: Claim): SharedResource | undefined
  /**
   * Leaves the further requests of an HTTP/2 connection unread, unless another party has used that connection. Call it after
   * `claim`. The owner must soon call the result, which reads on.
   */
  pauseConnection?(): (() => void) | undefined
  /** Forwards the request to a backend. With a pooled connection, the headers are written in this event loop turn. */
  forward(target: ForwardTarget): void
  respond(response: OwnResponse): void
  /** Starts a streamed response. It is chunked, or delimited by the close for HTTP/1.0. */
  respondStream(response: Omit<OwnResponse, 'body'>): StreamWriter
  /**
   * Reads the whole request body.
   *
   * @throws {WaiterError} WTR_BODY_TOO_LARGE (413), WTR_CLIENT_GONE, WTR_BODY_TIMEOUT (408), WTR_BODY_MALFORMED (400);
   * after WTR_BODY_TOO_LARGE and WTR_BODY_TIMEOUT the caller must still respond
   */
  readBody(limitBytes: number): Promise<Uint8Array>
  /**
   * Passes the request body to `take` in pieces, with back-pressure, and buffers at most one socket read. Resolves when
   * the last piece has been consumed.
   *
   * @throws {WaiterError} the errors of `readBody`, or the rejection of `take`; then no more pieces follow, and the
   *   owner must respond
   */
  readBodyInPieces(limitBytes: number, take: TakePiece): Promise<void>
  /** The request's trailers that the header policy allows. Call it after the body has been read, and before responding. */
  requestTrailers?(): readonly { readonly name: string; readonly value: string }[]
  /**
   * Reports the first octet of the request body without consuming it, so `forward` or `readBody` may follow. The octet
   * is undefined if the body is empty, or if the client has timed out, in which case reading the body will fail.
   */
  peekBody(callback: (octet: number | undefined) => void): void
  /**
   * Called once if the client disconnects before the exchange ends, even while the request is queued. If a forward is
   * in progress, its `onOutcome` is called first with `client-gone`.
   */
  onClientGone: (() => void) | null
  /** Closes the client's connection (over HTTP/2, its stream) without a response. */
  abort(): void
  /** Closes both ends of a WebSocket with code 1001. Does nothing if the exchange is not a WebSocket. */
  closeTunnel(): void
}
