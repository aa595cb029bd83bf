import type { Logger } from '@waiter/base'
import type { Exchange, RequestHead } from './contract/exchange.ts'
import type { Greet } from './contract/greeting.ts'
import type { HeaderPolicy } from './contract/header-policy.ts'
import type { ProxyLimits } from './contract/limits.ts'
import type { Http2Limits } from './h2/index.ts'
import type { UpstreamTls } from './sockets/upstream-socket.ts'
import type { Clock } from './time/clock.ts'
import type { Certificates, TlsTerms } from './tls/tls-listener.ts'

/** Renders the page for an error that the engine reports itself (malformed request, limits). Keep the page small. */
export type RenderError = (
  status: number,
  message: string,
  head: RequestHead | null,
) => { readonly headers: readonly (readonly [name: string, value: string])[]; readonly body: string }

/** Describes a request that the engine rejected, and the error response. */
export interface Refusal {
  readonly status: number
  readonly message: string
  readonly remoteAddress: string
  readonly localPort: number
}

/** The options of a proxy server. */
export interface ProxyServerOptions {
  readonly limits?: Partial<ProxyLimits>
  readonly headerPolicy: HeaderPolicy
  /** Called synchronously for every valid request. If it throws, the error is logged and the client gets 500. */
  readonly onExchange: (exchange: Exchange) => void
  readonly log: Logger
  readonly renderError?: RenderError
  /** Called for every request that is rejected before an exchange exists, so that it can be logged. */
  readonly onRefusal?: (refusal: Refusal) => void
  /**
   * Called when a request takes the last of its connection's `clientStreamsMax` streams. Most clients then hold their
   * further requests back, so that the server cannot see them.
   */
  readonly onStreamLimit?: (remoteAddress: string) => void
  readonly greet?: Greet | undefined
  readonly clock?: Clock
  /** The TLS settings for connections to backends. */
  readonly upstreamTls?: UpstreamTls
  /** Overrides the limits of client and backend HTTP/2 connections. By default they are derived from `limits`. */
  readonly http2Limits?: Partial<Http2Limits>
}

/** The counters and gauges of a server. Each call of `stats` returns a new object. */
export interface ProxyStats {
  readonly clientConnections: number
  readonly activeExchanges: number
  readonly upstreamConnections: number
  readonly upstreamIdle: number
  readonly requestsTotal: number
  /** Requests the engine refused itself (malformed, too large, too slow). */
  readonly refusedTotal: number
  readonly upstreamConnectsTotal: number
  readonly upstreamReusedTotal: number
  readonly staleRetriesTotal: number
  readonly droppedConnectionsTotal: number
  /** How often a request has taken the last stream that its HTTP/2 connection may have. */
  readonly streamLimitReachedTotal: number
  /** The handshakes in progress. */
  readonly tlsHandshakes: number
  readonly tlsHandshakesFailedTotal: number
  /** The bytes currently buffered in user space: unread input and unsent output, for clients and backends. */
  readonly bufferedBytes: number
}

/** Where to listen. Port 0 lets the system choose. */
export interface ListenOptions {
  readonly host: string
  readonly port: number
  /**
   * Sets SO_REUSEPORT, so that the kernel balances connections across all sockets on this port (Node >= 23.1, Linux).
   * The caller must ensure that no other program listens there.
   */
  readonly reusePort?: boolean
  /** If set, the port accepts only TLS, with these settings. */
  readonly tls?: TlsTerms
}

/** A running proxy server. */
export interface ProxyServer {
  /** Listens on a port. Call it repeatedly to listen on several ports. */
  listen(options: ListenOptions): Promise<{ readonly port: number }>
  /** Replaces the certificates of TLS listeners, for new connections. */
  setCertificates(certificates: Certificates): void
  /**
   * Enables or disables keep-alive. While it is off, HTTP/1 responses have `connection: close`. The ports stay open.
   */
  setKeepAlive(isAllowed: boolean): void
  /**
   * Hands shared ports over to another process; call it before `close`. Unlike `drain`, it keeps handshakes and idle
   * connections open, because a request may be in flight on them. Responses have `connection: close`. Resolves when all
   * clients have disconnected, or after `lingerMs`.
   */
  stopAccepting(lingerMs: number): Promise<void>
  /** Stops accepting, closes idle connections, and answers requests in flight with `connection: close`. */
  drain(): void
  /**
   * Drains, waits at most `deadlineMs`, then destroys the remaining connections. Resolves when every socket is closed.
   */
  close(deadlineMs: number): Promise<void>
  /** Drops pooled connections to a retired instance and keeps those in use out of the pool. */
  closeUpstream(host: string, port: number): void
  /**
   * Probes a backend, and aborts its current connections as soon as a probe fails. Their requests fail as with
   * EHOSTUNREACH. Requests that are still waiting for a connection fail immediately.
   */
  breakUpstream(host: string, port: number): void
  stats(): ProxyStats
}
