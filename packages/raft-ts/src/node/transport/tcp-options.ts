import type { Logger } from '@waiter/base'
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
  /** The same on all members; connections of other groups are refused. */
  readonly group: string
  /** How peers are authenticated. There is no default. */
  readonly security: TransportSecurity
  /** Reports peers that are refused or cannot be reached, and why; at most once a second. */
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

const MEBIBYTE = 1024 * 1024

/** The limits for production. */
export const DEFAULT_TCP_LIMITS: TcpTransportLimits = {
  maxQueuedBytes: 32 * MEBIBYTE,
  maxFrameBytes: 64 * MEBIBYTE,
  maxConnections: 1024,
  // A group has a handful of members, each with two connections.
  maxPendingConnections: 64,
  // A host that is up answers at once.
  connectTimeoutMs: 2000,
  // Shorter than any sensible election time-out, long enough not to spin.
  reconnectMs: 100,
  // TCP itself would try for minutes after a partition has healed.
  silentMsMax: 3000,
}
