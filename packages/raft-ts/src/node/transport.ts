import type { Message, MsgSnap, NodeId } from '../index.ts'

/** One chunk of a snapshot transfer. */
export interface SnapshotChunk {
  /** The offset of these bytes in the snapshot. */
  readonly offset: number
  readonly bytes: Uint8Array
  /** CRC-32C of `bytes`. */
  readonly crc32c: number
  readonly totalBytes: number
}

/**
 * Delivers messages to other nodes. Messages may be lost, but are never altered or reordered between two nodes;
 * `createTransportContract` in the tests has the details. A transport never blocks and uses bounded memory: messages
 * that do not fit its queue are dropped and reported.
 */
export interface Transport {
  /** Starts receiving messages. It is called once, before anything is sent. */
  start(handler: TransportHandler): Promise<void>
  /** Sends each message to its recipient, in order. A peer's failure never makes it throw. */
  send(messages: readonly Message[]): void
  /**
   * Sends a snapshot on a separate stream, so that it does not delay heartbeats. Resolves when the receiver has
   * accepted all of it. Rejects if the transfer fails or `signal` is aborted.
   */
  sendSnapshot(message: MsgSnap, chunks: AsyncIterable<SnapshotChunk>, signal: AbortSignal): Promise<void>
  /** Ends all connections. Nothing is delivered afterwards. */
  stop(): Promise<void>
}

/** The receiver of incoming messages. */
export interface TransportHandler {
  onMessages(messages: readonly Message[]): void
  /** Called when a message to this peer was definitely lost. It may be called repeatedly. */
  onUnreachable(peer: NodeId): void
  /**
   * Called when the peer's process has definitely exited: its connections have closed, and its host refuses new ones. A
   * peer that is only silent, or whose connections break, is not reported.
   */
  onGone(peer: NodeId): void
  /** Receives a snapshot. Resolves when it is accepted, and rejects if it is unwanted or corrupt. */
  onSnapshot(message: MsgSnap, chunks: AsyncIterable<SnapshotChunk>): Promise<void>
}
