import { hkdfSync } from 'node:crypto'
import { connect as connectPlain, createServer, type Server, type Socket } from 'node:net'
import {
  checkServerIdentity,
  connect as connectTls,
  createServer as createTlsServer,
  type TLSSocket,
  type TlsOptions,
} from 'node:tls'
import type { NodeId } from '../../index.ts'
import { RaftNodeError } from '../errors.ts'
import type { PeerAddress } from './tcp-options.ts'

/**
 * How peers are authenticated and traffic is protected. There is no default: a malicious member can make a Raft group
 * lose data, so an unauthenticated port must be requested explicitly.
 */
export type TransportSecurity =
  /** Mutual TLS 1.3. Each node proves by its certificate which member it is. */
  | {
      readonly kind: 'tls'
      readonly key: string | Buffer
      readonly cert: string | Buffer
      /** A private authority that signs only members. Do not use a public one. */
      readonly ca: string | Buffer
      /** The DNS name in the certificate of a member. */
      readonly nameOf: (id: NodeId) => string
    }
  /** TLS with a key that all members share. Proves that the peer belongs to the group, not which member it is. */
  | { readonly kind: 'sharedKey'; readonly key: Uint8Array }
  /**
   * No encryption and no authentication: any process that reaches the port is a member. For tests and isolated
   * networks.
   */
  | { readonly kind: 'trustedNetwork' }

/** The minimum length of a shared key. Shorter keys can be guessed. */
const KEY_BYTES_MIN = 32
/** ECDHE gives forward secrecy: a key that leaks later cannot decrypt recorded traffic. */
const PSK_CIPHERS = 'ECDHE-PSK-CHACHA20-POLY1305'
const IDENTITY = 'raft-ts'
const KEEP_ALIVE_MS = 30_000

/**
 * Rejects missing or unsafe security settings.
 *
 * @throws {RaftNodeError} `RAFT_BAD_OPTIONS`
 */
export function checkSecurity(security: TransportSecurity | undefined): asserts security is TransportSecurity {
  const complain = (what: string): never => {
    throw new RaftNodeError(`The raft transport cannot be opened: ${what}`, { code: 'RAFT_BAD_OPTIONS' })
  }
  if (security === undefined) {
    complain("`security` is missing; use 'tls', 'sharedKey', or 'trustedNetwork' if nobody else reaches the port.")
  } else if (security.kind === 'sharedKey' && security.key.length < KEY_BYTES_MIN) {
    complain(`the shared key has ${security.key.length} bytes, at least ${KEY_BYTES_MIN} random ones are needed.`)
  }
}

/** The target of a connection. */
export interface ConnectTarget {
  readonly address: PeerAddress
  readonly group: string
  readonly to: NodeId
}

/** Connects to a peer. Written data is sent once the peer is authenticated. Failed authentication ends in an error. */
export function connectSecurely({ address, group, to }: ConnectTarget, security: TransportSecurity): Socket {
  if (security.kind === 'trustedNetwork') return connectPlain({ ...address, noDelay: true })
  const socket =
    security.kind === 'tls'
      ? connectTls({
          ...address,
          key: security.key,
          cert: security.cert,
          ca: security.ca,
          minVersion: 'TLSv1.3',
          servername: security.nameOf(to),
          checkServerIdentity: (_host, certificate) => checkServerIdentity(security.nameOf(to), certificate),
        })
      : connectTls({
          ...address,
          ciphers: PSK_CIPHERS,
          maxVersion: 'TLSv1.2',
          minVersion: 'TLSv1.2',
          pskCallback: () => ({ psk: pskOf(security.key, group), identity: IDENTITY }),
          // The pre-shared key authenticates the server, so there is no certificate to check.
          checkServerIdentity: () => undefined,
        })
  socket.setNoDelay(true)
  return socket
}

/** Returns the event that signals that a socket from `connectSecurely` is ready. */
export function readyEvent(security: TransportSecurity): 'connect' | 'secureConnect' {
  return security.kind === 'trustedNetwork' ? 'connect' : 'secureConnect'
}

/** The options of a server that authenticates its connections according to `security`. */
export interface SecureServerOptions {
  readonly group: string
  readonly security: TransportSecurity
  readonly handshakeTimeoutMs: number
  /**
   * The maximum number of connections that have not yet identified their node in a valid first frame (hello). Above it,
   * the oldest is closed.
   */
  readonly maxPending: number
  readonly maxConnections: number
}

/**
 * Accepts connections and passes on the authenticated ones. Unauthenticated peers hold a limited number of sockets for
 * a limited time, and cannot displace connected members.
 */
export class SecureServer {
  readonly raw: Server
  readonly #options: SecureServerOptions
  readonly #pending = new Map<string, Socket>()

  /** @param told callbacks for authenticated and for refused connections */
  constructor(
    options: SecureServerOptions,
    told: { onConnection(socket: Socket): void; onStranger(error: Error, socket: Socket): void },
  ) {
    this.#options = options
    const { security } = options
    // TCP keep-alive detects a host that disappears without closing its connections.
    const socketOptions = { noDelay: true, keepAlive: true, keepAliveInitialDelay: KEEP_ALIVE_MS }
    if (security.kind === 'trustedNetwork') {
      this.raw = createServer(socketOptions, socket => this.#admit(socket) && told.onConnection(socket))
    } else {
      const secure = createTlsServer(serverOptions(options), socket => told.onConnection(socket))
      // The peer failed to authenticate, or uses an unsupported TLS version. Close its socket if it is still open.
      secure.on('tlsClientError', (error, socket) => {
        told.onStranger(error, socket)
        socket.destroy()
      })
      this.raw = createServer(socketOptions, socket => this.#admit(socket) && secure.emit('connection', socket))
    }
    this.raw.maxConnections = options.maxConnections
  }

  /** Stops counting a connection toward `maxPending`, once its first frame (the hello) has identified the peer. */
  settle(socket: Socket): void {
    this.#pending.delete(nameOf(socket))
  }

  /**
   * Checks that the peer's certificate matches the node id that it claims. Does nothing without certificates.
   *
   * @throws {RaftNodeError} `RAFT_BAD_PEER`
   */
  checkPeer(socket: Socket, from: NodeId): void {
    const { security } = this.#options
    if (security.kind !== 'tls') return
    const fault = checkServerIdentity(security.nameOf(from), (socket as TLSSocket).getPeerCertificate())
    if (fault === undefined) return
    throw new RaftNodeError(`A peer says it is node ${from}, but ${fault.message}`, { code: 'RAFT_BAD_PEER' })
  }

  #admit(socket: Socket): boolean {
    const name = nameOf(socket)
    this.#pending.set(name, socket)
    socket.on('error', () => socket.destroy())
    socket.on('close', () => this.#pending.get(name) === socket && this.#pending.delete(name))
    const [oldest] = this.#pending.values()
    if (this.#pending.size > this.#options.maxPending) oldest?.destroy()
    return true
  }
}

function serverOptions({ group, security, handshakeTimeoutMs }: SecureServerOptions): TlsOptions {
  if (security.kind === 'tls') {
    const { key, cert, ca } = security
    const client = { requestCert: true, rejectUnauthorized: true }
    return { key, cert, ca, ...client, minVersion: 'TLSv1.3', handshakeTimeout: handshakeTimeoutMs }
  }
  if (security.kind !== 'sharedKey') return {}
  const psk = pskOf(security.key, group)
  return {
    ciphers: PSK_CIPHERS,
    minVersion: 'TLSv1.2',
    maxVersion: 'TLSv1.2',
    handshakeTimeout: handshakeTimeoutMs,
    ALPNProtocols: [IDENTITY],
    pskCallback: (_socket, identity) => (identity === IDENTITY ? psk : null),
  }
}

// Derives the key from the group's name too, so that groups that share a secret cannot connect to each other.
function pskOf(key: Uint8Array, group: string): Buffer {
  return Buffer.from(hkdfSync('sha256', key, 'raft-ts transport', group, KEY_BYTES_MIN))
}

/** Returns the remote address and port. They are the same for a TLS socket and its underlying TCP socket. */
export function nameOf({ remoteAddress, remotePort }: Socket): string {
  return `${remoteAddress} ${remotePort}`
}
