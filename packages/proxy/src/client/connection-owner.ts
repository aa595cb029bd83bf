import type { EngineContext } from '../engine/engine-context.ts'
import type { H1RequestHead } from '../h1/request-head.ts'
import type { ClientSocket } from '../sockets/client-socket.ts'
import type { ClientConnection } from './client-connection.ts'
import type { ExchangeSide } from './exchange-side.ts'

/** A client's connection, whatever it speaks, as the server keeps it. */
export interface ClientPeer {
  /** Bytes held in user space. */
  readonly bufferedBytes: number
  /** No request is in progress on this connection. */
  readonly isIdle: boolean
  /** The request that has been in progress longest, only for comparing by identity. Null: there is none. */
  readonly oldestRequest: object | null
  readonly socket: ClientSocket
  /** Ends a resting connection, lets a busy one finish. */
  drain(): void
  destroy(): void
}

/** Tracks the set of client connections. */
export interface ConnectionOwner {
  readonly context: EngineContext
  createExchange(connection: ClientConnection, head: H1RequestHead): ExchangeSide
  startExchange(side: ExchangeSide): void
  /** The client speaks HTTP/2: its socket goes to another connection, which takes the bytes that have come. */
  becomeHttp2(
    connection: ClientConnection,
    socket: ClientSocket,
  ): { receive(bytes: Buffer, start: number, end: number): void }
  forget(peer: ClientPeer): void
}
