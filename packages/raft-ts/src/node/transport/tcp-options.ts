import { type Logger, MIB } from '@waiter/base'
import type { NodeId } from '../../index.ts'
import type { TransportSecurity } from './security.ts'

/** Where a node listens. */
export interface PeerAddress {
  readonly host: string
  readonly port: number
}

/** The options of a TCP transport. */
export interface TcpTransportOptions {
  readonly id: NodeId
  /** The name of the Raft group, which must be equal on all members. Connections from other groups are refused. */
  readonly group: string
  /** How peers are authenticated. There is no default. */
  readonly security: TransportSecurity
  /** The logger for rejected and unreachable peers. It gets at most one warning per second. */
  readonly log?: Logger
  /** The address to listen on. Port 0 selects a free port; see `TcpTransport.port`. */
  readonly listen: PeerAddress
  /** The addresses of the other members. `setPeer` can add more later. */
  readonly peers?: ReadonlyMap<NodeId, PeerAddress>
  readonly limits?: Partial<TcpTransportLimits>
}

/** The limits of a transport. */
export interface TcpTransportLimits {
  /** The size of the queue for one peer. Further messages are dropped and reported. */
  readonly maxQueuedBytes: number
  /** A longer frame ends the connection. */
  readonly maxFrameBytes: number
  readonly maxConnections: number
  /** The limit on unauthenticated connections. Above it, the oldest is closed. */
  readonly maxPendingConnections: number
  readonly connectTimeoutMs: number
  /** The delay before reconnecting. */
  readonly reconnectMs: number
  /** The connection counts as lost if the peer does not respond to sent data within this time. */
  readonly silentMsMax: number
}

/** The limits for production. */
export const DEFAULT_TCP_LIMITS: TcpTransportLimits = {
  maxQueuedBytes: 32 * MIB,
  maxFrameBytes: 64 * MIB,
  maxConnections: 1024,
  // 64 unauthenticated connections are ample, because a group has few members and each opens at most two.
  maxPendingConnections: 64,
  // A reachable host accepts a connection well within two seconds.
  connectTimeoutMs: 2000,
  // The reconnect delay is shorter than any sensible election timeout, but long enough to avoid a busy loop.
  reconnectMs: 100,
  // Reconnect if sent data gets no response for three seconds. Otherwise TCP's retransmission backoff could stall the
  // connection for minutes after a partition heals.
  silentMsMax: 3000,
}
