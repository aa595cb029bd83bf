import { KIB } from '@waiter/base'

/** The limits of the engine. Each name includes its unit, and `createProxyServer({ limits })` can override each one. */
export interface ProxyLimits {
  /** The size of the request line, fields and blank line. Larger requests get 431. Also limits response heads. */
  readonly headBytesMax: number
  /** The number of fields in a request head. More get 431. All cookies of an HTTP/2 request count as one. */
  readonly headFieldsMax: number
  /** The maximum number of response headers. */
  readonly responseFieldsMax: number
  /** The length of the request target. Longer ones get 414. */
  readonly targetBytesMax: number
  /** The maximum size of the trailers of a chunked message. */
  readonly trailerBytesMax: number
  /** The time from the first byte of a head to its end. Slower requests get 408, which defeats slow-header attacks. */
  readonly headTimeoutMs: number
  /** How long a client connection may be idle between requests. */
  readonly clientIdleTimeoutMs: number
  /**
   * How long both client and backend may be idle during a request whose response has not begun. After that the client
   * gets 408. Time in which the backend does not read the body does not count.
   */
  readonly bodyIdleTimeoutMs: number
  /**
   * Replaces `bodyIdleTimeoutMs` for gRPC requests. A gRPC stream may be silent while it waits for an event, so it
   * needs as much time as other requests get to wait for a response.
   */
  readonly grpcBodyIdleTimeoutMs: number
  /**
   * The minimum upload rate of a request body, measured over `bodyRateWindowMs`. Slower requests get 408. The rate is
   * enforced only if one of the two limits is set explicitly. A window is ignored if it ends while the backend is not
   * reading the body.
   */
  readonly bodyBytesPerSecondMin: number
  readonly bodyRateWindowMs: number
  /**
   * How many bytes are buffered from a client before they can be used, such as pipelined requests. Above this size the
   * socket is paused, unless the body of a waiting request is read ahead.
   */
  readonly clientInputBytesMax: number
  /** The largest body of a waiting HTTP/1.1 request that is read ahead, to notice when its client leaves. */
  readonly waitingBodyBytesMax: number
  /**
   * The memory for the heads and bodies of all waiting requests of the server. When bodies that were read ahead have
   * half of it, no further HTTP/1.1 body is read ahead, and waiting HTTP/2 streams get narrow windows. When all of it
   * runs short, requests are refused. That limit is at least `WAITING_BYTES_MIN`.
   */
  readonly waitingBodiesBytesMax: number
  /** The number of concurrent requests on a client's HTTP/2 connection. */
  readonly clientStreamsMax: number
  /** An unread request body up to this size is discarded to keep the connection. A larger one closes the connection. */
  readonly discardBytesMax: number
  /**
   * How long a closing connection discards input so that the client can read the last response. The time is extended up
   * to 15 times while the client keeps sending.
   */
  readonly lingerTimeoutMs: number
  /** The maximum of unsent bytes for one socket. Above it, reading from the other side is paused. */
  readonly writeBufferBytesMax: number
  /** The maximum of unsent bytes for a `respondStream` writer. Above it, the client is disconnected as stalled. */
  readonly streamBufferBytesMax: number
  /** The time allowed from accepting a connection to the end of its TLS handshake. */
  readonly handshakeTimeoutMs: number
  /** The number of concurrent TLS handshakes. Above it, the oldest unfinished one is dropped. */
  readonly handshakesMax: number
  /** The number of concurrent client connections. Further ones are dropped when they are accepted. */
  readonly clientConnectionsMax: number
  /** Idle upstream connections kept per host and port. */
  readonly upstreamIdlePerTargetMax: number
  /**
   * How long an idle connection to a backend is kept. The default is below the 5 s after which a Node server closes
   * idle connections, so the proxy rarely picks one that the backend has just closed.
   */
  readonly upstreamIdleTimeoutMs: number
  /**
   * Concurrent requests on one HTTP/2 connection, even if the backend allows more. Further ones open a new connection.
   */
  readonly upstreamStreamsPerConnectionMax: number
  /** The maximum number of HTTP/2 connections per backend. Further requests wait, up to their connect timeout. */
  readonly upstreamHttp2PerTargetMax: number
  /** The idle timeout of HTTP/2 connections to backends. */
  readonly upstreamHttp2IdleTimeoutMs: number
  /** The maximum of unsent bytes per request or response if either side uses HTTP/2. Above it, the sender is paused. */
  readonly relayBufferBytesMax: number
  /** A WebSocket older than this is closed with a close frame. */
  readonly webSocketAgeMsMax: number
  /** How long the client and the backend may take to reply to the proxy's WebSocket close frame. */
  readonly webSocketCloseTimeoutMs: number
  /** The number of 1xx responses relayed for one request. A backend that sends more is treated as broken. */
  readonly interimResponsesMax: number
  /** The interval of the probes that detect whether a half-closed client is still connected. */
  readonly halfCloseProbeMs: number
  /**
   * The idle time before TCP keep-alive probes start, rounded to seconds. The connection is closed after eight
   * unanswered probes, 5 s apart.
   */
  readonly clientKeepAliveMs: number
  /**
   * Time between checks for clients that acknowledge no data. Such a client is disconnected after two to three checks.
   */
  readonly clientAckCheckMs: number
}

/** A server that reads nothing ahead still needs memory for the first read of each waiting request. */
export const WAITING_BYTES_MIN: number = 32 * 1024 * KIB

/** The defaults are generous for well-behaved peers, but still bound abusive ones. */
export const DEFAULT_LIMITS: ProxyLimits = {
  headBytesMax: 64 * KIB,
  headFieldsMax: 100,
  // nginx does not limit the number of response headers. This limit only bounds the cost of a header lookup, because
  // their total size is already limited.
  responseFieldsMax: 1_000,
  targetBytesMax: 8 * KIB,
  trailerBytesMax: 8 * KIB,
  headTimeoutMs: 10_000,
  clientIdleTimeoutMs: 60_000,
  // 60 s between two reads of a body, like nginx's client_body_timeout. Real uploads have shorter pauses, and
  // applications expect this value.
  bodyIdleTimeoutMs: 60_000,
  grpcBodyIdleTimeoutMs: 900_000,
  bodyBytesPerSecondMin: 16,
  bodyRateWindowMs: 30_000,
  clientInputBytesMax: 64 * KIB,
  waitingBodyBytesMax: 2 * 1024 * KIB,
  waitingBodiesBytesMax: 64 * 1024 * KIB,
  clientStreamsMax: 256,
  discardBytesMax: 256 * KIB,
  lingerTimeoutMs: 2_000,
  writeBufferBytesMax: 256 * KIB,
  streamBufferBytesMax: 1024 * KIB,
  handshakeTimeoutMs: 10_000,
  handshakesMax: 512,
  clientConnectionsMax: 20_000,
  upstreamIdlePerTargetMax: 256,
  upstreamIdleTimeoutMs: 4_000,
  upstreamStreamsPerConnectionMax: 256,
  upstreamHttp2PerTargetMax: 64,
  upstreamHttp2IdleTimeoutMs: 60_000,
  relayBufferBytesMax: 128 * KIB,
  webSocketAgeMsMax: 24 * 3_600_000,
  webSocketCloseTimeoutMs: 2_000,
  interimResponsesMax: 64,
  halfCloseProbeMs: 250,
  // TCP keep-alive detects a dead client after 55 s, and the check for unacknowledged data after 45 s. The worst case
  // is their sum, when a response sends a heartbeat just before the last keep-alive probe.
  clientKeepAliveMs: 15_000,
  clientAckCheckMs: 15_000,
}

/** The limits that a full copy of the defaults lacks if it was made with an earlier release. */
const LATER_LIMITS: readonly string[] = ['waitingBodyBytesMax', 'waitingBodiesBytesMax', 'clientStreamsMax']

/**
 * Fills in the default for each limit that is not given. The minimum upload rate stays disabled unless
 * `bodyBytesPerSecondMin` or `bodyRateWindowMs` is set explicitly. In a full copy of `DEFAULT_LIMITS`, unchanged values
 * do not count as explicit.
 */
export function resolveLimits(given: Partial<ProxyLimits> = {}): ProxyLimits {
  const isCopy = Object.keys(DEFAULT_LIMITS).every(name => name in given || LATER_LIMITS.includes(name))
  const isChosen = (name: keyof ProxyLimits): boolean =>
    given[name] !== undefined && !(isCopy && given[name] === DEFAULT_LIMITS[name])
  const hasRate = isChosen('bodyBytesPerSecondMin') || isChosen('bodyRateWindowMs')
  return { ...DEFAULT_LIMITS, ...given, ...(hasRate ? {} : { bodyBytesPerSecondMin: 0 }) }
}
