import type { Socket } from 'node:net'
import type { TLSSocket } from 'node:tls'
import type { EngineContext } from '../engine/engine-context.ts'
import { Http2Connection, NO_HANDLER, SocketIo } from '../h2/index.ts'
import { needsProbes, probeEachSecond } from '../sockets/backend-probes.ts'
import { connectEventOf, openUpstreamSocket, UNREACHABLE, type UpstreamTls } from '../sockets/upstream-socket.ts'

/** The owner of an upstream connection: the pool's entry for its backend. */
export interface Http2UpstreamOwner {
  /** Called when the connection has gained capacity for new streams. */
  onCapacity(): void
  /** Called when the connection stops opening new streams. */
  onClosing(upstream: Http2Upstream): void
  /** Called when the socket has closed. `failure` is set if it never connected. */
  onClosed(upstream: Http2Upstream, failure: UpstreamSocketFailure | null): void
}

/** Why a connection could not be made. */
export interface UpstreamSocketFailure {
  readonly code: string
}

/** One HTTP/2 connection to a backend, with any number of requests at once. */
export class Http2Upstream {
  readonly #context: EngineContext
  readonly #owner: Http2UpstreamOwner
  readonly #socket: Socket
  readonly connection: Http2Connection
  isConnected = false
  /** Whether a stream has completed on this connection, which proves that it once worked. */
  hasServed = false
  #isClosed = false
  #failure: UpstreamSocketFailure | null = null
  #isClosingTold = false

  constructor(
    context: EngineContext,
    owner: Http2UpstreamOwner,
    backend: { readonly host: string; readonly port: number; readonly tls: UpstreamTls | undefined },
  ) {
    this.#context = context
    this.#owner = owner
    const { readBuffer } = context
    this.#socket = openUpstreamSocket({
      ...backend,
      alpn: 'h2',
      onread: {
        buffer: readBuffer,
        callback: length => {
          this.connection.receive(readBuffer, 0, length)
          return true
        },
      },
    })
    if (needsProbes(backend.host)) probeEachSecond(this.#socket)
    this.connection = new Http2Connection({
      role: 'client',
      io: new SocketIo(this.#socket),
      clock: context.http2Clock,
      scheduler: context.turns,
      limits: context.http2UpstreamLimits,
      owner: {
        // The handler is never used, because a client connection receives no requests.
        onRequest: () => NO_HANDLER,
        onRefused: () => {},
        onCapacity: () => this.#onCapacity(),
        onClosed: () => this.#tellClosing(),
      },
    })
    this.#listen(backend.tls)
  }

  /** Whether a request can be sent on this connection now. */
  get canRequest(): boolean {
    return (
      this.isConnected &&
      this.connection.canRequest &&
      this.connection.streamCount < this.#context.limits.upstreamStreamsPerConnectionMax
    )
  }

  get bufferedBytes(): number {
    return this.connection.heldBytes + this.#socket.writableLength
  }

  /** Lets running requests finish, then closes. */
  shutdown(): void {
    if (this.isConnected) this.connection.shutdown()
    else this.destroy()
  }

  destroy(): void {
    this.connection.destroy('closed by the proxy')
    this.#close()
  }

  /** Aborts the connection, and fails its streams with "backend unreachable". */
  breakOff(): void {
    this.#onTransportEnd(UNREACHABLE)
  }

  #listen(tls: UpstreamTls | undefined): void {
    const socket = this.#socket
    const { connection } = this
    socket.once(connectEventOf(tls), () => {
      if (this.#isClosed) return
      if (tls !== undefined && (socket as TLSSocket).alpnProtocol === 'http/1.1') {
        this.#failure = { code: 'no HTTP/2 by ALPN' }
        this.#close()
        return
      }
      this.isConnected = true
      connection.start()
      this.#owner.onCapacity()
    })
    socket.on('drain', () => connection.drained())
    socket.on('end', () => this.#onTransportEnd('connection closed'))
    socket.on('error', error => {
      const code = (error as NodeJS.ErrnoException).code ?? error.message
      if (!this.isConnected) {
        this.#failure ??= { code }
        this.#context.clientRoom.noteError(code)
      }
      this.#onTransportEnd(code)
    })
    socket.on('close', () => {
      this.#onTransportEnd('connection closed')
      this.#close()
    })
  }

  /** Handles the end of the transport. A server that half-closes sends no more responses, so it counts as closed. */
  #onTransportEnd(detail: string): void {
    if (this.isConnected) this.connection.transportClosed(detail)
    this.#close()
  }

  #onCapacity(): void {
    if (this.connection.isClosing && !this.#isClosingTold) this.#tellClosing()
    else if (this.isConnected) this.#owner.onCapacity()
  }

  #tellClosing(): void {
    if (this.#isClosingTold) return
    this.#isClosingTold = true
    this.#owner.onClosing(this)
  }

  #close(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#socket.destroy()
    const failure = this.isConnected ? null : (this.#failure ?? { code: 'ECONNRESET' })
    this.#owner.onClosed(this, failure)
  }
}
