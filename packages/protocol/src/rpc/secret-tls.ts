/** TLS with a pre-shared key that is derived from the cluster secret. The handshake proves that both sides have it. */
import { hkdfSync } from 'node:crypto'
import type { Socket } from 'node:net'
import { type ConnectionOptions, connect, createServer, type TLSSocket } from 'node:tls'

/**
 * The terms of Raft and gossip. ECDHE gives forward secrecy. There are no certificates, so no clock is involved. A
 * server with a certificate could ignore a pre-shared key of TLS 1.3, but cannot agree on this cipher.
 */
const TERMS = { ciphers: 'ECDHE-PSK-CHACHA20-POLY1305', minVersion: 'TLSv1.2', maxVersion: 'TLSv1.2' } as const
const KEY_BYTES = 32
const IDENTITY_BYTES = 8

export const HTTP2 = 'h2'

export interface SharedKey {
  /** The public name of the key. A server with several secrets chooses by it. */
  readonly identity: string
  readonly psk: Buffer
}

export function deriveSharedKey(secret: string): SharedKey {
  const derive = (use: string, bytes: number): Buffer => Buffer.from(hkdfSync('sha256', secret, 'waiter', use, bytes))
  return {
    identity: derive('node-tls identity v1', IDENTITY_BYTES).toString('hex'),
    psk: derive('node-tls key v1', KEY_BYTES),
  }
}

/** Resolves when the server has proved that it has the key. */
export function connectWithKey(
  key: SharedKey,
  options: Pick<ConnectionOptions, 'socket' | 'host' | 'port' | 'ALPNProtocols'> & { readonly signal?: AbortSignal },
): Promise<TLSSocket> {
  return new Promise((resolve, reject) => {
    const socket = connect({ ...options, ...TERMS, pskCallback: () => key, checkServerIdentity: () => undefined })
    socket.once('secureConnect', () => resolve(socket))
    socket.on('error', reject)
    socket.once('close', () => reject(new Error('The connection ended during the TLS handshake.')))
  })
}

/** Returns true if a handshake has failed because the server lacks the client's key. */
export function isUnknownKey(error: unknown): boolean {
  return (error as NodeJS.ErrnoException).code === 'ERR_SSL_TLSV1_ALERT_UNKNOWN_PSK_IDENTITY'
}

/**
 * Creates a function that performs the server's handshake on a connection. The caller limits how long that may take.
 *
 * @param chooseProtocol picks one of the protocols that a client offers
 */
export function createKeyHandshake(
  keys: readonly SharedKey[],
  chooseProtocol: (offered: readonly string[]) => string | undefined,
  onSecure: (socket: TLSSocket) => void,
): (socket: Socket) => void {
  const server = createServer(
    {
      ...TERMS,
      pskCallback: (_socket, wanted) => keys.find(({ identity }) => identity === wanted)?.psk ?? null,
      ALPNCallback: ({ protocols }) => chooseProtocol(protocols),
    },
    onSecure,
  )
  server.on('tlsClientError', (_error, socket) => socket.destroy())
  return socket => void server.emit('connection', socket)
}
