import { createServer, type Server, type Socket } from 'node:net'
import { createServer as createTlsServer, type TLSSocket, type Server as TlsServer } from 'node:tls'
import type { Logger } from '@waiter/base'
import { type Certificate, protocolOptionsOf, setFallback, type TlsVersion } from './certificate.ts'
import { SniTable } from './sni-table.ts'
import { deriveTicketKeys, TICKET_ROTATION_MS } from './ticket-keys.ts'

/**
 * The certificates of a listener. The first is the default for clients without SNI or with an unknown name. If the list
 * is empty, the handshakes of those clients fail.
 */
export type Certificates = readonly Certificate[]

/** The identity and settings of a TLS listener. */
export interface TlsTerms {
  readonly certificates: Certificates
  /** Finds the certificate for a name that none of `certificates` has. */
  readonly findOther?: ((serverName: string) => Certificate | undefined) | undefined
  /** The oldest accepted version while `certificates` is empty. Otherwise the first certificate sets it. */
  readonly minVersion?: TlsVersion
  /** The secret for session ticket keys. Processes that share it can resume each other's TLS sessions. */
  readonly ticketSecret: Uint8Array
}

export interface TlsListenerOptions {
  readonly terms: TlsTerms
  /** The offered protocols, in order of preference. */
  readonly protocols: readonly string[]
  readonly handshakeTimeoutMs: number
  readonly handshakesMax: number
  readonly log: Logger
  /** Whether another connection can be accepted now. */
  readonly hasRoom: () => boolean
  /** Called for a connection that is dropped before its handshake. */
  readonly onDropped: () => void
  readonly onSecure: (socket: TLSSocket) => void
}

const USE_HTTPS = '400: this port speaks HTTPS: use https://\n'
/** The response for a client that uses `http://` on the TLS port. */
const SPEAK_TLS =
  'HTTP/1.1 400 Bad Request\r\ncontent-type: text/plain; charset=utf-8\r\n' +
  `content-length: ${USE_HTTPS.length}\r\nconnection: close\r\n\r\n${USE_HTTPS}`

/**
 * Performs TLS handshakes and hands the connections on. Unfinished handshakes are limited in time and in number. The
 * oldest is dropped first, so normal clients, which need milliseconds, get through a flood of idle connections.
 */
export class TlsListener {
  readonly #acceptors: Server[] = []
  readonly #tls: TlsServer
  readonly #options: TlsListenerOptions
  /** The connections with an unfinished handshake, oldest first, keyed by the client's address and port. */
  readonly #pending = new Map<string, Socket>()
  readonly #rotation: NodeJS.Timeout
  #certificates: SniTable<Certificate>
  failedTotal = 0

  constructor(options: TlsListenerOptions) {
    this.#options = options
    const { terms, protocols, handshakeTimeoutMs } = options
    this.#tls = createTlsServer({
      handshakeTimeout: handshakeTimeoutMs,
      ALPNProtocols: [...protocols],
      SNICallback: (name, done) => done(null, this.#certificates.find(name, terms.findOther)?.context),
    })
    this.#certificates = this.#use(terms.certificates)
    this.#tls.on('secureConnection', socket => this.#onSecure(socket))
    this.#tls.on('tlsClientError', (error, socket) => this.#onFailed(error, socket))
    this.#rotation = setInterval(() => this.#tls.setTicketKeys(this.#ticketKeys()), TICKET_ROTATION_MS)
    this.#rotation.unref()
  }

  /** Creates a plain TCP server that accepts connections for this listener. Several may listen on one port. */
  createAcceptor(): Server {
    const acceptor = createServer({ allowHalfOpen: true, noDelay: true }, raw => this.#onConnection(raw))
    this.#acceptors.push(acceptor)
    return acceptor
  }

  /** The number of handshakes in progress. */
  get pending(): number {
    return this.#pending.size
  }

  /** Replaces the certificates for new handshakes. Existing connections are not affected. */
  setCertificates(certificates: Certificates): void {
    this.#certificates = this.#use(certificates)
  }

  /** Stops accepting, and drops unfinished handshakes. Those clients have not sent a request. */
  close(): void {
    clearInterval(this.#rotation)
    for (const acceptor of this.#acceptors) acceptor.close()
    for (const raw of [...this.#pending.values()]) raw.destroy()
  }

  #use(certificates: Certificates): SniTable<Certificate> {
    const table = new SniTable(certificates.map(value => ({ names: value.names, value })))
    const { minVersion = 'TLSv1.2' } = this.#options.terms
    if (table.fallback === undefined) setFallback(this.#tls, protocolOptionsOf(minVersion), this.#ticketKeys())
    else table.fallback.makeFallbackOf(this.#tls, this.#ticketKeys())
    return table
  }

  #ticketKeys(): Buffer {
    return deriveTicketKeys(this.#options.terms.ticketSecret, Date.now())
  }

  #onConnection(raw: Socket): void {
    const key = keyOf(raw)
    raw.on('error', () => undefined)
    if (!this.#options.hasRoom()) {
      this.#options.onDropped()
      raw.destroy()
      return
    }
    if (this.#pending.size >= this.#options.handshakesMax) this.#dropOldest()
    this.#pending.set(key, raw)
    raw.once('close', () => {
      if (this.#pending.get(key) === raw) this.#pending.delete(key)
    })
    // Node documents this event as the way to pass an accepted connection to a TLS server.
    this.#tls.emit('connection', raw)
  }

  #dropOldest(): void {
    const oldest = this.#pending.entries().next().value
    if (oldest === undefined) return
    const [key, raw] = oldest
    this.#options.onDropped()
    this.#pending.delete(key)
    raw.destroy()
  }

  #onSecure(socket: TLSSocket): void {
    this.#pending.delete(keyOf(socket))
    this.#options.onSecure(socket)
  }

  #onFailed(error: NodeJS.ErrnoException, socket: TLSSocket): void {
    this.failedTotal += 1
    const raw = this.#pending.get(keyOf(socket))
    const { code, message } = error
    this.#options.log.debug({ code: code ?? message, remoteAddress: socket.remoteAddress }, 'TLS handshake failed')
    if (code === 'ERR_SSL_HTTP_REQUEST' && raw !== undefined) {
      raw.end(SPEAK_TLS, () => raw.destroySoon())
      return
    }
    // Node closes the socket after it sends a TLS alert, but not after a handshake timeout.
    this.#pending.delete(keyOf(socket))
    socket.destroy()
    raw?.destroy()
  }
}

function keyOf({ remoteAddress, remotePort }: Socket): string {
  return `${remoteAddress} ${remotePort}`
}
