import { createServer, type Server, type Socket } from 'node:net'
import { setTimeout as delay } from 'node:timers/promises'
import { ClientConnection } from './client/client-connection.ts'
import type { ClientPeer, ConnectionOwner } from './client/connection-owner.ts'
import type { ExchangeSide } from './client/exchange-side.ts'
import { resolveLimits, WAITING_BYTES_MIN } from './contract/limits.ts'
import { ClientRoom, computeSocketLimits } from './engine/client-room.ts'
import { EngineContext } from './engine/engine-context.ts'
import { FastPaths } from './engine/fast-paths.ts'
import { Shares } from './engine/shares.ts'
import { VanishedClients } from './engine/vanished-clients.ts'
import { Http1Exchange } from './exchanges/http1-exchange.ts'
import { countForward } from './exchanges/max-forwards.ts'
import { compilePolicy } from './h1/compiled-policy.ts'
import type { H1RequestHead } from './h1/request-head.ts'
import { Http2Client } from './h2-client/http2-client.ts'
import type { Http2Exchange } from './h2-client/http2-exchange.ts'
import type { ListenOptions, ProxyServer, ProxyServerOptions, ProxyStats, RenderError } from './proxy-server.ts'
import type { ClientSocket } from './sockets/client-socket.ts'
import { enableKeepAlive } from './sockets/keep-alive.ts'
import { systemClock } from './time/clock.ts'
import { TimerWheel } from './time/timer-wheel.ts'
import { type Certificates, TlsListener, type TlsTerms } from './tls/tls-listener.ts'
import { Http2UpstreamPool } from './upstream/http2-pool.ts'
import { SuspectBackends } from './upstream/suspect-backends.ts'
import { UpstreamPool } from './upstream/upstream-pool.ts'

/** The length of the accept queue. The kernel's own limit (somaxconn) may be lower. */
const LISTEN_BACKLOG = 4096

/**
 * The number of listening sockets on a shared port. libuv accepts one connection per socket in each event loop
 * iteration. With one socket, a busy process whose iterations take milliseconds would keep new clients waiting for
 * seconds.
 */
const ACCEPTORS = 8
const LINGER_CHECK_MS = 100

const plainError: RenderError = (status, message) => ({
  headers: [['content-type', 'text/plain; charset=utf-8']],
  body: `${status}: ${message}\n`,
})

/** Creates a proxy server. It owns its sockets, connection pools and timers until `close` resolves. */
export function createProxyServer(options: ProxyServerOptions): ProxyServer {
  return new NetProxyServer(options)
}

class NetProxyServer implements ProxyServer, ConnectionOwner {
  readonly context: EngineContext
  readonly #servers = new Set<Server>()
  readonly #tlsListeners = new Set<TlsListener>()
  readonly #connections = new Set<ClientPeer>()
  readonly #fastPaths: FastPaths
  readonly #vanishedClients: VanishedClients
  readonly #suspectBackends: SuspectBackends
  #onEmpty: (() => void) | null = null

  constructor(options: ProxyServerOptions) {
    const clock = options.clock ?? systemClock
    this.context = new EngineContext({
      limits: resolveLimits(options.limits),
      policy: compilePolicy(options.headerPolicy),
      clock,
      wheel: new TimerWheel(clock),
      log: options.log,
      renderError: options.renderError ?? plainError,
      onExchange: options.onExchange,
      upstreamTls: options.upstreamTls ?? {},
      http2Limits: options.http2Limits ?? {},
      onRefusal: options.onRefusal,
      greet: options.greet,
      onStreamLimit: options.onStreamLimit,
    })
    this.context.pool = new UpstreamPool(this.context, undefined)
    this.context.securePool = new UpstreamPool(this.context, this.context.upstreamTls)
    this.context.http2Pool = new Http2UpstreamPool(this.context)
    const { limits, log, pool, securePool, http2Pool } = this.context
    const memory = Math.max(WAITING_BYTES_MIN, limits.waitingBodiesBytesMax)
    const room = { clients: this.#connections, limits: { ...computeSocketLimits(limits), memory }, clock, log }
    const shares = new Shares({
      ...room,
      countRequests: () => this.context.activeExchanges,
      listBackendParties: () => [
        ...pool.listParties(),
        ...securePool.listParties(),
        ...Array.from({ length: http2Pool.openCount }, () => undefined),
      ],
    })
    this.context.shares = shares
    this.context.clientRoom = new ClientRoom({ ...room, pools: [pool, securePool], shares })
    this.#fastPaths = new FastPaths(this.context)
    this.#vanishedClients = new VanishedClients(this.context, this.#connections)
    this.#suspectBackends = new SuspectBackends(this.context)
  }

  async listen(options: ListenOptions): Promise<{ readonly port: number }> {
    await this.#fastPaths.detect()
    const createServer = this.#acceptorsOf(options.tls)
    const port = await this.#listenOnce(createServer(), options)
    const count = options.reusePort === true ? ACCEPTORS : 1
    for (let at = 1; at < count; at++) await this.#listenOnce(createServer(), { ...options, port })
    return { port }
  }

  /** Returns a factory for the listening sockets of one port. TLS sockets share certificates and limits. */
  #acceptorsOf(tls: TlsTerms | undefined): () => Server {
    if (tls === undefined) return () => this.#createPlainServer()
    const listener = this.#createTlsListener(tls)
    return () => listener.createAcceptor()
  }

  async #listenOnce(server: Server, options: ListenOptions): Promise<number> {
    const { promise, resolve, reject } = Promise.withResolvers<void>()
    server.once('error', reject)
    server.listen(
      { host: options.host, port: options.port, backlog: LISTEN_BACKLOG, reusePort: options.reusePort ?? false },
      resolve,
    )
    await promise
    server.off('error', reject)
    enableKeepAlive(server, this.context.limits.clientKeepAliveMs)
    server.on('error', error => this.context.log.error({ error: error.message }, 'listening socket failed'))
    this.#servers.add(server)
    const address = server.address()
    return typeof address === 'object' && address !== null ? address.port : options.port
  }

  setCertificates(certificates: Certificates): void {
    for (const listener of this.#tlsListeners) listener.setCertificates(certificates)
  }

  setKeepAlive(isAllowed: boolean): void {
    // A server that has closed its listening ports is shutting down, so keep-alive must not be switched on again.
    if (this.#servers.size > 0) this.context.refusesKeepAlive = !isAllowed
  }

  async stopAccepting(lingerMs: number): Promise<void> {
    this.#closePorts()
    const hasClients = (): boolean =>
      this.#connections.size > 0 || [...this.#tlsListeners].some(({ pending }) => pending > 0)
    for (let waitedMs = 0; waitedMs < lingerMs && hasClients(); waitedMs += LINGER_CHECK_MS)
      await delay(LINGER_CHECK_MS)
  }

  #closePorts(): void {
    this.context.refusesKeepAlive = true
    for (const server of this.#servers) server.close()
    this.#servers.clear()
  }

  drain(): void {
    if (this.context.isDraining) return
    this.context.isDraining = true
    this.#closePorts()
    for (const listener of this.#tlsListeners) listener.close()
    for (const connection of [...this.#connections]) connection.drain()
    this.#closeUpstreams('idle')
  }

  async close(deadlineMs: number): Promise<void> {
    this.drain()
    if (this.#connections.size > 0) {
      const { promise, resolve } = Promise.withResolvers<void>()
      this.#onEmpty = resolve
      // Use `setTimeout` rather than the coarse timer wheel, because this deadline must be exact, and one such timer
      // per server costs little.
      const deadline = setTimeout(() => {
        for (const connection of [...this.#connections]) connection.destroy()
      }, deadlineMs)
      await promise
      clearTimeout(deadline)
    }
    this.#closeUpstreams('all')
    this.#suspectBackends.stop()
    this.context.wheel.stop()
  }

  closeUpstream(host: string, port: number): void {
    const { pool, securePool, http2Pool } = this.context
    for (const each of [pool, securePool, http2Pool]) each.closeTarget(host, port)
  }

  breakUpstream(host: string, port: number): void {
    this.#suspectBackends.watch(host, port)
  }

  stats(): ProxyStats {
    const { context } = this
    const pools = [context.pool, context.securePool, context.http2Pool]
    let bufferedBytes = sum(pools, pool => pool.bufferedBytes)
    let tlsHandshakes = 0
    let tlsHandshakesFailedTotal = 0
    for (const { pending, failedTotal } of this.#tlsListeners) {
      tlsHandshakes += pending
      tlsHandshakesFailedTotal += failedTotal
    }
    for (const connection of this.#connections) bufferedBytes += connection.bufferedBytes
    return {
      clientConnections: this.#connections.size,
      activeExchanges: context.activeExchanges,
      upstreamConnections: sum(pools, pool => pool.openCount),
      upstreamIdle: sum(pools, pool => pool.idleCount),
      ...context.counts,
      tlsHandshakes,
      tlsHandshakesFailedTotal,
      bufferedBytes,
    }
  }

  createExchange(connection: ClientConnection, head: H1RequestHead): ExchangeSide {
    return new Http1Exchange(connection, head)
  }

  startExchange(side: ExchangeSide): void {
    this.#start(side as Http1Exchange)
  }

  startHttp2Exchange(exchange: Http2Exchange): void {
    this.#start(exchange)
  }

  #start(exchange: Http1Exchange | Http2Exchange): void {
    if (!countForward(exchange)) return
    try {
      this.context.onExchange(exchange)
      if (exchange.isWaiting) this.context.shares.noteGrowth('memory', exchange.heldBytes)
    } catch (error) {
      this.context.log.error(
        { error: String(error), path: exchange.head.path },
        'proxy: the onExchange callback threw; responding with 500',
      )
      exchange.respond({ status: 500, headers: [['content-type', 'text/plain']], body: 'Internal error\n' })
    }
  }

  becomeHttp2(connection: ClientConnection, socket: ClientSocket): Http2Client {
    this.#connections.delete(connection)
    const client = new Http2Client(this, socket)
    this.#connections.add(client)
    return client
  }

  forget(peer: ClientPeer): void {
    this.#connections.delete(peer)
    if (this.#connections.size > 0) return
    this.#vanishedClients.stop()
    this.#onEmpty?.()
  }

  /** Without ALPN, the first bytes decide between HTTP/1.1 and HTTP/2 with prior knowledge. */
  #createPlainServer(): Server {
    return createServer({ allowHalfOpen: true, noDelay: true, pauseOnConnect: true }, socket => {
      if (this.#admit(socket)) this.#connections.add(new ClientConnection(this, socket, this.context.hasStaticReads))
    })
  }

  #createTlsListener(terms: TlsTerms): TlsListener {
    const { limits, log } = this.context
    const listener: TlsListener = new TlsListener({
      terms,
      protocols: ['h2', 'http/1.1'],
      handshakeTimeoutMs: limits.handshakeTimeoutMs,
      handshakesMax: limits.handshakesMax,
      log,
      hasRoom: () => !this.context.isDraining && this.context.clientRoom.admits(listener.pending),
      onDropped: () => {
        this.context.counts.droppedConnectionsTotal += 1
      },
      onSecure: socket => {
        if (!this.#admit(socket)) return
        const isHttp2 = socket.alpnProtocol === 'h2'
        this.#connections.add(isHttp2 ? new Http2Client(this, socket) : new ClientConnection(this, socket, false))
      },
    })
    this.#tlsListeners.add(listener)
    return listener
  }

  /** Decides whether to take over an accepted connection, and drops it otherwise. All listeners use this entry point. */
  #admit(socket: Socket): boolean {
    if (this.context.isDraining || !this.context.clientRoom.admits()) {
      this.context.counts.droppedConnectionsTotal += 1
      socket.on('error', () => undefined)
      socket.destroy()
      return false
    }
    this.#vanishedClients.start()
    return true
  }

  #closeUpstreams(scope: 'idle' | 'all'): void {
    const { pool, securePool, http2Pool } = this.context
    for (const each of [pool, securePool, http2Pool]) each.closeAll(scope)
  }
}

function sum<T>(items: readonly T[], figure: (item: T) => number): number {
  return items.reduce((total, item) => total + figure(item), 0)
}
