import type { Socket } from 'node:net'
import type { ClientPeer } from '../client/connection-owner.ts'
import type { Party } from '../contract/claim.ts'
import { WEIGHTS } from '../engine/chores.ts'
import type { EngineContext } from '../engine/engine-context.ts'
import {
  Http2Connection,
  type Http2ConnectionEnd,
  type Http2ConnectionOwner,
  type Http2RequestHead,
  type Http2Stream,
  type Http2StreamHandler,
  type RefusalPage,
  SocketIo,
} from '../h2/index.ts'
import { ClientSocket, type SocketListener } from '../sockets/client-socket.ts'
import { Http2ClientStream } from './http2-client-stream.ts'
import { Http2Exchange, type Http2Peer } from './http2-exchange.ts'
import { renderRefusalPage } from './own-fields.ts'

/** A paused connection holds at most this much unprocessed input. That is enough for a thousand small requests. */
const UNREAD_BYTES_MAX = 16 * 1024

/** The server that receives a client's new streams and is notified when its connection closes. */
export interface Http2ClientOwner {
  readonly context: EngineContext
  startHttp2Exchange(exchange: Http2Exchange): void
  forget(peer: ClientPeer): void
}

/** One client's HTTP/2 connection: each of its streams is an exchange. */
export class Http2Client implements SocketListener, Http2ConnectionOwner, ClientPeer, Http2Peer {
  readonly #owner: Http2ClientOwner
  readonly #clientSocket: ClientSocket
  readonly #socket: Socket
  readonly #connection: Http2Connection
  #isClosed = false
  #lastRequestTick: number
  /** The id of the party of all requests so far. It is null once there has been a second one. */
  #onlyParty: string | null | undefined
  /** The input that follows a request at which the owner has paused the connection. */
  #unread: Buffer | null = null

  /** @param clientSocket the socket of a connection that sent the HTTP/2 preface, or one that is known to use HTTP/2 */
  constructor(owner: Http2ClientOwner, clientSocket: ClientSocket | Socket) {
    const { context } = owner
    this.#owner = owner
    this.#lastRequestTick = context.wheel.currentTick
    this.#clientSocket =
      clientSocket instanceof ClientSocket ? clientSocket : new ClientSocket(clientSocket, this, null)
    this.#socket = this.#clientSocket.handOver(this)
    this.#connection = new Http2Connection({
      role: 'server',
      io: new SocketIo(this.#socket),
      clock: context.http2Clock,
      scheduler: context.turns,
      limits: context.http2ClientLimits,
      waitingBudget: context.waitingBudget,
      allowsConnectProtocol: true,
      owner: this,
    })
    this.#connection.start()
    if (context.isDraining) this.#connection.shutdown()
  }

  get remoteAddress(): string {
    return this.#clientSocket.remoteAddress
  }

  get localPort(): number {
    return this.#clientSocket.localPort
  }

  get isSecure(): boolean {
    return this.#clientSocket.isSecure
  }

  get bufferedBytes(): number {
    return this.#clientSocket.bufferedBytes + this.#connection.heldBytes + (this.#unread?.length ?? 0)
  }

  get streamCount(): number {
    return this.#connection.streamCount
  }

  get idleRank(): number | undefined {
    if (this.requests.length > 0 || this.#unread !== null) return undefined
    return this.streamCount > 0 ? Number.MAX_SAFE_INTEGER : this.#lastRequestTick
  }

  get requests(): readonly Http2Exchange[] {
    return this.pickRequests(0, 1)
  }

  pickRequests(first: number, step: number): readonly Http2Exchange[] {
    const requests: Http2Exchange[] = []
    const { streams } = this.#connection
    for (let at = first; at < streams.length; at += step) {
      const { handler } = streams[at]!
      const exchange = handler instanceof Http2ClientStream ? handler.owner : undefined
      if (exchange instanceof Http2Exchange && !exchange.isFinished) requests.push(exchange)
    }
    return requests
  }

  get oldestRequest(): object | null {
    let oldest: Http2Stream | null = null
    for (const stream of this.#connection.streams) if (oldest === null || stream.id < oldest.id) oldest = stream
    return oldest
  }

  get socket(): ClientSocket {
    return this.#clientSocket
  }

  /** Lets open streams finish and refuses new ones. Closes WebSockets, because they would never finish. */
  drain(): void {
    this.#connection.shutdown()
    for (const { handler } of this.#connection.streams) {
      if (handler instanceof Http2ClientStream) handler.drainTunnel()
    }
  }

  destroy(): void {
    this.#connection.destroy('closed by the proxy')
    this.onGone()
  }

  /** Processes input, which includes the bytes that arrived before the connection was recognized as HTTP/2. */
  receive(bytes: Buffer, start: number, end: number): void {
    const pos = this.#unread === null ? this.#connection.receive(bytes, start, end) : start
    if (pos === end) return
    this.#unread = Buffer.concat([this.#unread ?? Buffer.alloc(0), bytes.subarray(pos, end)])
    this.#clientSocket.pause()
  }

  noteParty({ id }: Party): void {
    this.#onlyParty = this.#onlyParty === undefined || this.#onlyParty === id ? id : null
  }

  /** On the connection of a load balancer, a pause would hold up the requests of other parties too. */
  pause(): (() => void) | undefined {
    if (this.#onlyParty === null) return undefined
    this.#connection.interrupt(UNREAD_BYTES_MAX)
    return () => this.#readOn()
  }

  #readOn(): void {
    const unread = this.#unread
    if (unread === null) return
    const pos = this.#connection.receive(unread, 0, unread.length)
    this.#unread = pos < unread.length ? unread.subarray(pos) : null
    if (this.#unread === null) this.#clientSocket.resume()
  }

  // Callbacks from the socket.

  onBytes(bytes: Buffer, length: number): void {
    this.receive(bytes, 0, length)
  }

  /**
   * Treats the client's FIN as a disconnect. An HTTP/2 client that has only finished sending says so with END_STREAM,
   * not by half-closing the connection.
   */
  onEndOfInput(): void {
    this.#owner.context.chores.add(this.streamCount * WEIGHTS.stream, () => {
      if (!this.#connection.isOver) this.#connection.transportClosed('connection closed')
    })
  }

  onDrain(): void {
    this.#connection.drained()
  }

  onGone(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#socket.destroy()
    this.#owner.context.chores.add(this.streamCount * WEIGHTS.stream, () => {
      this.#connection.transportClosed('connection closed')
      this.#owner.forget(this)
    })
  }

  // Callbacks from the connection.

  onRequest(stream: Http2Stream, isEnd: boolean): Http2StreamHandler {
    const exchange = new Http2Exchange(this.#owner.context, this, stream, isEnd)
    this.#lastRequestTick = exchange.context.wheel.currentTick
    // Set the handler first, because `onExchange` may respond or fail synchronously.
    stream.handler = exchange.relayClient
    this.#owner.startHttp2Exchange(exchange)
    return exchange.relayClient
  }

  onRefused(status: number, message: string): void {
    const { context } = this.#owner
    context.counts.refusedTotal += 1
    const { remoteAddress, localPort } = this
    if (status !== 0) context.onRefusal?.({ status, message, remoteAddress, localPort })
  }

  onStreamLimit(): void {
    const { context } = this.#owner
    context.counts.streamLimitReachedTotal += 1
    context.onStreamLimit?.(this.remoteAddress)
  }

  renderRefusal(status: number, message: string, head: Http2RequestHead): RefusalPage {
    return renderRefusalPage(this.#owner.context, { status, message, head })
  }

  onCapacity(): void {}

  onClosed(end: Http2ConnectionEnd): void {
    if (end.by === 'us' && end.code !== 0) {
      const { log } = this.#owner.context
      log.debug({ code: end.code, detail: end.detail, client: this.remoteAddress }, 'closed an HTTP/2 connection')
    }
  }
}
