import type { Message, MsgSnap, NodeId, SnapshotChunk } from '../index.ts'

/**
 * Delivers messages to other nodes. Messages may be lost, but are never altered or reordered between two nodes;
 * `createTransportContract` in the tests has the details. A transport never blocks and uses bounded memory: messages
 * that do not fit its queue are dropped and reported.
 */
export interface Transport {
  /** Begins to receive. Called once, before anything is sent. */
  start(handler: TransportHandler): Promise<void>
  /** Sends each message to its recipient, in order. A peer's failure never makes it throw. */
  send(messages: readonly Message[]): void
  /**
   * Sends a snapshot on a stream of its own, so that it does not hold up heartbeats. Resolves when the receiver has
   * taken all of it; rejects when it did not, or when `signal` is aborted.
   */
  sendSnapshot(message: MsgSnap, chunks: AsyncIterable<SnapshotChunk>, signal: AbortSignal): Promise<void>
  /** Ends all connections. Nothing is delivered afterwards. */
  stop(): Promise<void>
}

/** The receiver of incoming messages. */
export interface TransportHandler {
  onMessages(messages: readonly Message[]): void
  /** Something sent to this peer was lost for certain. May be called many times. */
  onUnreachable(peer: NodeId): void
  /**
   * The peer's process has certainly ended: its connections closed, and its host refuses new ones. A peer that is only
   * silent, or whose connections break, is not gone.
   */
  onGone(peer: NodeId): void
  /** Receives a snapshot. Resolves when it is accepted, and rejects if it is unwanted or corrupt. */
  onSnapshot(message: MsgSnap, chunks: AsyncIterable<SnapshotChunk>): Promise<void>
}
