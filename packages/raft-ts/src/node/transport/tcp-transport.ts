import type { Socket } from 'node:net'
import type { Message, MsgSnap, NodeId } from '../../index.ts'
import { RaftNodeError } from '../errors.ts'
import type { SnapshotChunk, Transport, TransportHandler } from '../transport.ts'
import { decodeMessages, encodeMessages } from '../wire/message-codec.ts'
import { FRAME, type Frame, FrameReader, frameHead } from './frames.ts'
import { GoneWatch } from './gone-watch.ts'
import { acceptHello, type Hello } from './hello.ts'
import { OutboundPeer } from './outbound-peer.ts'
import { checkSecurity, nameOf, SecureServer } from './security.ts'
import { receiveSnapshot, sendSnapshot } from './snapshot-stream.ts'
import {
  DEFAULT_TCP_LIMITS,
  type PeerAddress,
  type TcpTransportLimits,
  type TcpTransportOptions,
} from './tcp-options.ts'

/**
 * The frame size limit until a connection's first frame (the hello) is accepted. A hello contains only a group name and
 * two node ids.
 */
const HELLO_BYTES_MAX = 4096
/** Messages that a node may send on behalf of another: forwarded requests, and requests for a leadership transfer. */
const PASSED_ON: ReadonlySet<Message['type']> = new Set(['MsgProp', 'MsgReadIndex', 'MsgTransferLeader'])

/** The minimum interval between two logged warnings. */
const COMPLAIN_EVERY_MS = 1000

/** The maximum number of keep-alives that a receiver sends within `silentMsMax`. */
const ALIVE_SIGNS = 4

/**
 * The TCP transport. It uses one connection per peer for messages and one per snapshot, secured according to
 * `security`. A peer may send only under its own id. A new connection replaces that peer's older one of the same kind.
 */
export class TcpTransport implements Transport {
  readonly #options: TcpTransportOptions
  readonly #limits: TcpTransportLimits
  readonly #addresses: Map<NodeId, PeerAddress>
  readonly #peers = new Map<NodeId, OutboundPeer>()
  readonly #barred = new Set<NodeId>()
  readonly #inbound = new Set<Socket>()
  /** The current inbound connections, keyed by peer and kind of traffic. */
  readonly #current = new Map<string, Socket>()
  readonly #server: SecureServer
  readonly #gone: GoneWatch
  #handler: TransportHandler | undefined
  #isStopped = false
  #complainedAtMs = Number.NEGATIVE_INFINITY

  constructor(options: TcpTransportOptions) {
    checkSecurity(options.security)
    this.#options = options
    this.#limits = { ...DEFAULT_TCP_LIMITS, ...options.limits }
    this.#addresses = new Map(options.peers)
    const { connectTimeoutMs, maxConnections, maxPendingConnections } = this.#limits
    this.#gone = new GoneWatch({
      timeoutMs: connectTimeoutMs,
      addressOf: peer => this.#addresses.get(peer),
      isConnected: peer => this.#current.has(nameOfInbound({ from: peer, carries: 'messages' })),
      onGone: peer => this.#handler?.onGone(peer),
    })
    this.#server = new SecureServer(
      {
        group: options.group,
        security: options.security,
        handshakeTimeoutMs: connectTimeoutMs,
        maxConnections,
        maxPending: maxPendingConnections,
      },
      {
        onConnection: socket => this.#onConnection(socket),
        onStranger: (error, socket) => {
          // Do not log resets, because the liveness probes of `GoneWatch` connect and then disconnect immediately.
          if ((error as NodeJS.ErrnoException).code !== 'ECONNRESET')
            this.#complain('rejected an incoming connection', error, nameOf(socket))
        },
      },
    )
  }

  /** The listening port. It is known once `listen` or `start` has resolved. */
  get port(): number {
    const address = this.#server.raw.address()
    return typeof address === 'object' && address !== null ? address.port : 0
  }

  /** Sets or changes the address of a peer. */
  setPeer(id: NodeId, address: PeerAddress): void {
    this.#addresses.set(id, address)
    this.#peers.get(id)?.end()
    this.#peers.delete(id)
  }

  /** Binds the port early, so that it can be announced to peers before `start`. Otherwise `start` binds it. */
  async listen(): Promise<void> {
    if (this.#server.raw.listening) return
    const { host, port } = this.#options.listen
    const { promise, resolve, reject } = Promise.withResolvers<void>()
    this.#server.raw.once('error', reject)
    this.#server.raw.listen({ host, port }, resolve)
    await promise
    this.#server.raw.off('error', reject)
    // Ignore later errors of the listening socket. Peers notice when their connection attempts fail.
    this.#server.raw.on('error', () => undefined)
  }

  async start(handler: TransportHandler): Promise<void> {
    this.#handler = handler
    await this.listen()
  }

  send(messages: readonly Message[]): void {
    if (this.#isStopped) return
    for (const [to, group] of groupByReceiver(messages)) {
      const isQueued = this.#peer(to)?.send(encodeMessages(group)) ?? false
      if (!isQueued) this.#handler?.onUnreachable(to)
    }
  }

  async sendSnapshot(message: MsgSnap, chunks: AsyncIterable<SnapshotChunk>, signal: AbortSignal): Promise<void> {
    const address = this.#addresses.get(message.to)
    if (address === undefined || this.#isStopped) throw unknownPeer(message.to)
    const hello: Hello = { group: this.#options.group, from: this.#options.id, to: message.to, carries: 'snapshot' }
    const { security } = this.#options
    await sendSnapshot({ address, hello, message, chunks, signal, security, limits: this.#limits })
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    this.#gone.end()
    for (const peer of this.#peers.values()) peer.end()
    for (const socket of this.#inbound) socket.destroy()
    if (!this.#server.raw.listening) return
    await new Promise<void>(resolve => this.#server.raw.close(() => resolve()))
  }

  /** Drops all messages to and from a peer, or lets them pass again. */
  setBarred(id: NodeId, isBarred: boolean): void {
    if (isBarred) this.#barred.add(id)
    else this.#barred.delete(id)
  }

  #peer(id: NodeId): OutboundPeer | undefined {
    if (this.#barred.has(id)) return undefined
    const known = this.#peers.get(id)
    if (known !== undefined) return known
    const address = this.#addresses.get(id)
    if (address === undefined) return undefined
    const hello: Hello = { group: this.#options.group, from: this.#options.id, to: id, carries: 'messages' }
    const onLost = (wasConnected: boolean): void => {
      this.#handler?.onUnreachable(id)
      if (wasConnected) this.#gone.onLost(id)
    }
    const onError = (error: Error): void => this.#complain('a peer cannot be reached', error, `node ${id}`)
    const { security } = this.#options
    const peer = new OutboundPeer({ address, hello, security, limits: this.#limits, onLost, onError })
    this.#peers.set(id, peer)
    return peer
  }

  #onConnection(socket: Socket): void {
    this.#inbound.add(socket)
    const reader = new FrameReader(HELLO_BYTES_MAX)
    let take: ((frame: Frame) => void) | undefined
    socket.on('error', () => socket.destroy())
    socket.on('close', () => this.#inbound.delete(socket))
    // Close the connection if the peer does not identify itself in time with its first frame (the hello).
    socket.setTimeout(this.#limits.connectTimeoutMs, () => take === undefined && socket.destroy())
    socket.on('data', (chunk: Buffer) => {
      try {
        reader.push(chunk, frame => {
          if (take !== undefined) {
            take(frame)
            return
          }
          take = this.#welcome(socket, frame)
          reader.allow(this.#limits.maxFrameBytes)
        })
      } catch (error) {
        // The sender is not a peer, or has broken the protocol. It may reconnect.
        this.#complain('rejected an incoming connection', error, nameOf(socket))
        socket.destroy()
      }
    })
  }

  #welcome(socket: Socket, frame: Frame): (frame: Frame) => void {
    const { group, id } = this.#options
    const handler = this.#handler
    if (frame.type !== FRAME.hello || handler === undefined || this.#isStopped) {
      throw new RaftNodeError('This node is not ready, or the peer said no hello.', { code: 'RAFT_BAD_PEER' })
    }
    const hello = acceptHello(frame.payload, { group, to: id })
    this.#server.checkPeer(socket, hello.from)
    this.#server.settle(socket)
    this.#replace(socket, hello)
    const isAllowed = (message: Message): boolean =>
      message.to === id && !this.#barred.has(hello.from) && (message.from === hello.from || PASSED_ON.has(message.type))
    if (hello.carries === 'snapshot') return receiveSnapshot(socket, isAllowed, handler)
    return this.#receiveMessages(socket, isAllowed, handler)
  }

  // Warnings are rate-limited, so that unauthenticated clients cannot flood the log.
  #complain(what: string, error: unknown, peer: string): void {
    const nowMs = performance.now()
    if (this.#isStopped || nowMs - this.#complainedAtMs < COMPLAIN_EVERY_MS) return
    this.#complainedAtMs = nowMs
    const reason = error instanceof Error ? error.message : String(error)
    this.#options.log?.warn({ peer, reason }, `raft transport: ${what}`)
  }

  // Replaces the peer's previous connection, so that its unread older messages cannot arrive after newer ones.
  #replace(socket: Socket, hello: Hello): void {
    const name = nameOfInbound(hello)
    this.#current.get(name)?.destroy()
    this.#current.set(name, socket)
    socket.on('close', () => {
      if (this.#current.get(name) !== socket) return
      this.#current.delete(name)
      if (hello.carries === 'messages') this.#gone.onLost(hello.from)
    })
  }

  #receiveMessages(
    socket: Socket,
    isAllowed: (message: Message) => boolean,
    handler: TransportHandler,
  ): (frame: Frame) => void {
    const aliveEveryMs = this.#limits.silentMsMax / ALIVE_SIGNS
    let aliveAtMs = Number.NEGATIVE_INFINITY
    return ({ type, payload }) => {
      if (type !== FRAME.messages || this.#isStopped) return
      handler.onMessages(decodeMessages(payload).filter(isAllowed))
      const nowMs = performance.now()
      if (nowMs - aliveAtMs < aliveEveryMs) return
      aliveAtMs = nowMs
      socket.write(frameHead(FRAME.alive, 0))
    }
  }
}

function nameOfInbound({ from, carries }: Pick<Hello, 'from' | 'carries'>): string {
  return `${from} ${carries}`
}

/** Groups messages by recipient, and keeps their order. */
export function groupByReceiver(messages: readonly Message[]): Map<NodeId, Message[]> {
  return Map.groupBy(messages, ({ to }) => to)
}

function unknownPeer(id: NodeId): RaftNodeError {
  const message = `No address is known of node ${id}, or this node is stopping.`
  return new RaftNodeError(message, { code: 'RAFT_SNAPSHOT_FAILED' })
}
