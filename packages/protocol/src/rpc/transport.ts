/** Encrypts the gRPC connections between nodes. */
import type { Socket } from 'node:net'
import {
  CallCredentials,
  ChannelCredentials,
  type ClientOptions,
  credentials,
  type experimental,
  ServerCredentials,
  type ServerInterceptor,
} from '@grpc/grpc-js'
import type { PlainNodes } from './plain-nodes.ts'
import { connectWithKey, createKeyHandshake, deriveSharedKey, HTTP2, isUnknownKey } from './secret-tls.ts'

/** The addresses of a host without `--advertise`. Connections to them never leave the machine, and are not encrypted. */
const OWN_MACHINE: ReadonlySet<string | undefined> = new Set(['127.0.0.1', '::ffff:127.0.0.1', '::1'])
/** The first byte of a TLS connection. */
const TLS_HANDSHAKE = 0x16

export const WRONG_SECRET = 'wrong cluster secret'

/** The PEM data for mutual TLS between nodes. Both sides present a certificate signed by the cluster's own CA. */
export interface NodeTls {
  readonly ca: Buffer
  readonly cert: Buffer
  readonly key: Buffer
  /** The name in the certificates of nodes, when it is not the address by which they are reached. */
  readonly serverName?: string | undefined
}

type TakeConnection = (socket: Socket) => void

/** Opens a gRPC server without a listener. Its calls pass the interceptors before and after the check of their proof. */
export type OpenServer = (
  credentials: ServerCredentials,
  around?: { readonly before: ServerInterceptor; readonly after: ServerInterceptor },
) => TakeConnection

export interface Transport {
  readonly channelCredentials: ChannelCredentials
  readonly channelOptions: ClientOptions
  /** Returns the function that takes the connections of a listener. */
  accept(open: OpenServer): TakeConnection
}

/** The transport with the setting `node-tls`. */
export function createCertificateTransport({ ca, cert, key, serverName }: NodeTls): Transport {
  const serverCredentials = ServerCredentials.createSsl(ca, [{ cert_chain: cert, private_key: key }], true)
  return {
    channelCredentials: credentials.createSsl(ca, key, cert),
    channelOptions: serverName === undefined ? {} : { 'grpc.ssl_target_name_override': serverName },
    accept: open => open(serverCredentials),
  }
}

/** The default transport. A client uses the first secret, and a server accepts all. */
export function createSecretTransport(secrets: readonly [string, ...string[]], plainNodes: PlainNodes): Transport {
  const connect: experimental.SecureConnector['connect'] = async socket => {
    const { remoteAddress: host = '', remotePort: port = 0 } = socket
    if (OWN_MACHINE.has(host)) return { socket, secure: false }
    try {
      const key = deriveSharedKey(secrets[0])
      return { socket: await connectWithKey(key, { socket, ALPNProtocols: [HTTP2] }), secure: true }
    } catch (error) {
      if (isUnknownKey(error)) throw new Error(`WTR_NODE_REFUSED: ${WRONG_SECRET}`)
      return { socket: await plainNodes.connect({ host, port }, error), secure: false }
    }
  }
  return {
    channelCredentials: new ConnectorCredentials(connect),
    channelOptions: {},
    accept: open => {
      const serve = open(ServerCredentials.createInsecure())
      const servePlain = plainNodes.accept(open)
      let shakeHands: TakeConnection | undefined
      const serveTls: TakeConnection = socket => {
        shakeHands ??= createKeyHandshake(
          secrets.map(deriveSharedKey),
          offered => plainNodes.vouch(offered) ?? offered.find(protocol => protocol === HTTP2),
          secure => (secure.alpnProtocol === HTTP2 ? serve(secure) : secure.end()),
        )
        shakeHands(socket)
      }
      return socket =>
        peekFirstByte(socket, byte => {
          if (byte === TLS_HANDSHAKE) serveTls(socket)
          else if (OWN_MACHINE.has(socket.localAddress)) serve(socket)
          else servePlain(socket)
        })
    },
  }
}

function peekFirstByte(socket: Socket, onByte: (byte: number | undefined) => void): void {
  socket.on('error', () => socket.destroy())
  socket.once('data', (chunk: Buffer) => {
    socket.pause().unshift(chunk)
    onByte(chunk[0])
  })
}

/** Credentials that secure a connection with a function, because those of grpc-js cannot use a pre-shared key. */
class ConnectorCredentials extends ChannelCredentials {
  readonly #connect: experimental.SecureConnector['connect']

  constructor(connect: experimental.SecureConnector['connect']) {
    super()
    this.#connect = connect
  }

  override _isSecure(): boolean {
    return true
  }

  override _equals(other: ChannelCredentials): boolean {
    return other === this
  }

  override _createSecureConnector(): experimental.SecureConnector {
    const callCredentials = CallCredentials.createEmpty()
    return {
      connect: this.#connect,
      waitForReady: () => Promise.resolve(),
      getCallCredentials: () => callCredentials,
      destroy: () => undefined,
    }
  }
}
