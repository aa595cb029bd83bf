import type { Logger } from '@waiter/base'
import type { Exchange, RequestHead } from './contract/exchange.ts'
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

/** An unacceptable request, and the response that it got. */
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
  /** Called synchronously for every valid request. A throw answers 500 and is logged. */
  readonly onExchange: (exchange: Exchange) => void
  readonly log: Logger
  readonly renderError?: RenderError
  /** Called for every refusal that has no exchange, so that it can be logged. */
  readonly onRefusal?: (refusal: Refusal) => void
  readonly clock?: Clock
  /** The TLS settings for connections to backends. */
  readonly upstreamTls?: UpstreamTls
  /** Overrides what HTTP/2 connections, of clients and to backends, take from `limits` and their own defaults. */
  readonly http2Limits?: Partial<Http2Limits>
}

/** Counters and gauges; a fresh plain object per call. */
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
  /** The handshakes in progress. */
  readonly tlsHandshakes: number
  readonly tlsHandshakesFailedTotal: number
  /** Bytes held in user space right now: unread input plus unsent output, both sides. */
  readonly bufferedBytes: number
}

/** Where to listen. Port 0 lets the system choose. */
export interface ListenOptions {
  readonly host: string
  readonly port: number
  /**
   * The port may be shared, by other processes and by several sockets of this one, balanced by the kernel (Node >= 23.1,
   * Linux). The caller makes sure that no other program listens there.
   */
  readonly reusePort?: boolean
  /** If set, the port accepts only TLS, with these settings. */
  readonly tls?: TlsTerms
}

/** A listening engine. */
export interface ProxyServer {
  /** May be called more than once: one server can listen on several ports. */
  listen(options: ListenOptions): Promise<{ readonly port: number }>
  /** Replaces the certificates of TLS listeners, for new connections. */
  setCertificates(certificates: Certificates): void
  /** With false, HTTP/1 responses say `connection: close`, while the ports stay open. */
  setKeepAlive(isAllowed: boolean): void
  /**
   * Leaves shared ports to another process, before `close`. Unlike `drain` it cuts no handshake and no idle connection, where a
   * request may be on its way. Responses say `connection: close`. Resolves when all clients have left, or after `lingerMs`.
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
   * Breaks the present connections to a backend as soon as it fails a probe. Their requests end as after the error
   * EHOSTUNREACH. Requests that still wait for a connection end at once.
   */
  breakUpstream(host: string, port: number): void
  stats(): ProxyStats
}
