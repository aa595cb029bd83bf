import type { EngineContext } from '../engine/engine-context.ts'
import type { HoldingClient } from '../engine/shares.ts'
import type { H1RequestHead } from '../h1/request-head.ts'
import type { ClientSocket } from '../sockets/client-socket.ts'
import type { ClientConnection } from './client-connection.ts'
import type { ExchangeSide } from './exchange-side.ts'

/** The server's view of a client connection of any protocol. */
export interface ClientPeer extends HoldingClient {
  /** The number of bytes buffered in user space. */
  readonly bufferedBytes: number
  /**
   * Orders the connections that may be closed to make room, the lowest first. It is usually the timer wheel's tick of
   * the last request, and is undefined while a request is in progress.
   */
  readonly idleRank: number | undefined
  /**
   * The oldest request in progress, or null if there is none. Callers only compare the object's identity, to see
   * whether the same request is still running.
   */
  readonly oldestRequest: object | null
  readonly socket: ClientSocket
  /** Closes an idle connection, or lets a busy one finish first. */
  drain(): void
  destroy(): void
}

/** Tracks the set of client connections. */
export interface ConnectionOwner {
  readonly context: EngineContext
  createExchange(connection: ClientConnection, head: H1RequestHead): ExchangeSide
  startExchange(side: ExchangeSide): void
  /** Hands the socket and the bytes received so far to a new HTTP/2 connection. */
  becomeHttp2(
    connection: ClientConnection,
    socket: ClientSocket,
  ): { receive(bytes: Buffer, start: number, end: number): void }
  forget(peer: ClientPeer): void
}
