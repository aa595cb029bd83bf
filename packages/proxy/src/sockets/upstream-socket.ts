import { connect, isIP, type OnReadOpts, type Socket } from 'node:net'
import { type ConnectionOptions, connect as connectTls } from 'node:tls'

/** The TLS settings for connections to backends. */
export interface UpstreamTls {
  /**
   * Whether to verify the backend's certificate. Off by default, because instances run next to the router and use
   * self-signed certificates, so there is no name or CA to verify against.
   */
  readonly verify?: boolean
  /** The CA certificates to trust, in PEM format. Used only with `verify`. Defaults to the system's CAs. */
  readonly ca?: string | Buffer
  /** The name that the backend's certificate must match. Defaults to the backend's host. */
  readonly servername?: string
  /** The client certificate, in PEM format, for backends that require one. */
  readonly cert?: string | Buffer
  readonly key?: string | Buffer
}

/** The address and options of a connection to a backend. */
export interface UpstreamSocketOptions {
  readonly host: string
  readonly port: number
  /** The TLS settings, or undefined for plain TCP. */
  readonly tls: UpstreamTls | undefined
  readonly alpn: 'http/1.1' | 'h2'
  readonly onread: OnReadOpts
}

/** Opens a socket to a backend. It is ready after the event that `connectEventOf` names. */
export function openUpstreamSocket(options: UpstreamSocketOptions): Socket {
  const { host, port, tls, onread } = options
  // Allow half-open sockets, because a half-closed tunnel must still carry the other direction. Outside tunnels, the
  // code that uses the socket closes it on 'end'.
  if (tls === undefined) return connect({ host, port, noDelay: true, allowHalfOpen: true, onread })
  const { verify = false, ca, cert, key, servername = isIP(host) === 0 ? host : undefined } = tls
  const socket = connectTls({
    host,
    port,
    allowHalfOpen: true,
    ALPNProtocols: [options.alpn],
    rejectUnauthorized: verify,
    ...(servername === undefined ? {} : { servername }),
    ...(ca === undefined ? {} : { ca }),
    ...(cert === undefined ? {} : { cert }),
    ...(key === undefined ? {} : { key }),
    onread,
  } as ConnectionOptions)
  socket.setNoDelay(true)
  return socket
}

/** Returns the socket event that signals that the connection is ready for writing. */
export function connectEventOf(tls: UpstreamTls | undefined): 'connect' | 'secureConnect' {
  return tls === undefined ? 'connect' : 'secureConnect'
}

/** The error code of a connection whose backend cannot be reached. Another connection to it would fail too. */
export const UNREACHABLE = 'EHOSTUNREACH'
