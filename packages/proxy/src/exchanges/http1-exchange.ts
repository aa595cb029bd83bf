import type { ClientConnection } from '../client/client-connection.ts'
import type { ExchangeSide } from '../client/exchange-side.ts'
import type { Claim, SharedResource } from '../contract/claim.ts'
import type { Exchange, ForwardTarget, OwnResponse, StreamWriter } from '../contract/exchange.ts'
import type { EngineContext } from '../engine/engine-context.ts'
import { renderConnection, renderOwnHead } from '../engine/own-response.ts'
import type { H1RequestHead } from '../h1/request-head.ts'
import type { HeaderField } from '../h2/header-field.ts'
import { DirectClient } from '../relay/direct-client.ts'
import { DirectUpstream } from '../relay/direct-upstream.ts'
import { openUpstreamSide } from '../relay/open-upstream-side.ts'
import { Relay, type RelayOwner } from '../relay/relay.ts'
import { trailerFields } from '../relay/request-fields.ts'
import { TranslatingClient } from '../relay/translating-client.ts'
import { BodyReader, type TakePiece } from './body-reader.ts'
import { type PieceSink, PieceWriter, toBytes } from './piece-writer.ts'

/** A response with a body up to this size is written as one string. */
const TEXT_BODY_BYTES_MAX = 8 * 1024

/**
 * The chunk state of a response that the proxy streams itself. Such a response is written in whole chunks, so its
 * output always ends at a chunk boundary.
 */
const WHOLE_CHUNKS = { isBetweenChunks: true }

/** The exchange of an HTTP/1.x client. */
export class Http1Exchange implements Exchange, ExchangeSide, RelayOwner {
  readonly client: ClientConnection
  readonly head: H1RequestHead
  readonly context: EngineContext
  readonly arrivedAtMs: number
  onClientGone: (() => void) | null = null
  isFinished = false
  claimant: Claim | null = null
  #relay: Relay<string> | Relay | null = null
  #reader: BodyReader | null = null
  #stream: PieceWriter | null = null

  constructor(client: ClientConnection, head: H1RequestHead) {
    this.client = client
    this.head = head
    this.context = client.context
    this.arrivedAtMs = client.context.clock.nowMs()
  }

  get remoteAddress(): string {
    return this.client.remoteAddress
  }

  get ends(): Exchange['ends'] {
    return this.client.socket.ends
  }

  get proof(): object | undefined {
    return this.client.socket.proof
  }

  get localPort(): number {
    return this.client.localPort
  }

  get hasClientVanished(): boolean {
    return this.client.socket.hasVanished
  }

  get isSecure(): boolean {
    return this.client.isSecure
  }

  get hasWithheldFields(): boolean {
    return this.head.hasWithheldFields
  }

  get isWaiting(): boolean {
    return this.#relay === null && !this.isFinished && this.#stream === null
  }

  get heldBytes(): number {
    return this.head.text.length + this.client.heldBytes
  }

  claim(claim: Claim): SharedResource | undefined {
    const shortage = this.context.shares.judge(this, claim.party, 1)
    this.claimant = claim
    return shortage
  }

  closeAfterResponse(): void {
    this.client.keepAlive = false
  }

  forward(target: ForwardTarget): void {
    if (this.isFinished) {
      target.onOutcome({ kind: 'client-gone', phase: 'waiting' })
      return
    }
    if (this.#relay !== null || this.client.body.hasBeenTaken) {
      throw new Error(
        'forward() while another forward is in progress, or after the request body was consumed: answer with respond()',
      )
    }
    const { client, head, context } = this
    if (target.protocol === 'h2c' || target.protocol === 'h2') {
      const relay = new Relay(this, new TranslatingClient(client, head), target, context.limits.relayBufferBytesMax)
      this.#relay = relay
      relay.start(openUpstreamSide(context, target, head, relay))
    } else {
      const side = new DirectClient(client, head)
      const relay = new Relay(this, side, target, context.limits.writeBufferBytesMax)
      this.#relay = relay
      relay.start(new DirectUpstream(side, target, relay))
    }
  }

  respond(response: OwnResponse): void {
    if (!this.#claim()) return
    const { client, head } = this
    const body = toBytes(response.body)
    const isBodyless = response.status === 204 || response.status === 304
    const framing = isBodyless ? '' : `content-length: ${body.length}\r\n`
    const text = this.#renderHead(response, framing, true)
    this.isFinished = true
    client.hasResponseStarted = true
    if (isBodyless || head.method === 'HEAD' || body.length === 0) client.writeText(text)
    else if (body.length <= TEXT_BODY_BYTES_MAX) client.writeText(text + body.toString('latin1'))
    else client.writePair(text, body)
    client.finishExchange()
  }

  respondStream(response: Omit<OwnResponse, 'body'>): StreamWriter {
    const { client, head } = this
    const isClaimed = this.#claim()
    const isBodyless = head.method === 'HEAD' || response.status === 204 || response.status === 304
    const isChunked = head.minorVersion === 1
    const stream = new PieceWriter({
      sink: piecesOf(client, isChunked, isBodyless),
      isBodyless,
      bufferBytesMax: this.context.limits.streamBufferBytesMax,
      onEnd: () => {
        this.isFinished = true
        client.finishExchange()
      },
      onStalled: () => {
        this.isFinished = true
        client.breakOff(true)
      },
    })
    if (!isClaimed) {
      queueMicrotask(() => stream.gone())
      return stream
    }
    const framing = isChunked && response.status !== 204 ? 'transfer-encoding: chunked\r\n' : ''
    const text = this.#renderHead(response, framing, isChunked)
    this.#stream = stream
    client.hasResponseStarted = true
    if (isChunked && !isBodyless) client.chunks = WHOLE_CHUNKS
    client.writeText(text)
    return stream
  }

  readBody(limitBytes: number): Promise<Uint8Array> {
    return this.#readBody(limitBytes)
  }

  async readBodyInPieces(limitBytes: number, take: TakePiece): Promise<void> {
    await this.#readBody(limitBytes, { take, flow: this.client })
  }

  #readBody(limitBytes: number, handOn?: ConstructorParameters<typeof BodyReader>[2]): Promise<Uint8Array> {
    const { client, head } = this
    const onOver = (isUnusable: boolean, status: number, message: string): void => {
      this.#reader = null
      client.detachSink()
      if (!isUnusable) return
      this.isFinished = true
      client.refuse(status, message, head)
    }
    const reader = new BodyReader(limitBytes, onOver, handOn)
    if (this.isFinished) reader.failClientGone()
    else if (this.#relay !== null) throw new Error('readBody() while a forward is in progress')
    else if (client.body.isComplete) reader.onRequestEnd()
    else if (head.contentLength > limitBytes) reader.failTooLarge()
    else {
      this.#reader = reader
      client.attachSink(reader)
      if (!client.body.isComplete && this.#reader === reader) client.sendContinue()
    }
    return reader.promise
  }

  requestTrailers(): readonly HeaderField[] {
    return trailerFields(this.client.body.decoder, this.context.policy.requestTable) ?? []
  }

  peekBody(callback: (octet: number | undefined) => void): void {
    if (!this.isFinished) this.client.peekBody(callback)
  }

  abort(): void {
    if (this.isFinished) return
    this.isFinished = true
    this.#relay?.cancel()
    this.#reader?.failClientGone()
    this.client.breakOff(true)
    this.#stream?.gone()
  }

  onForwardingOver(isExchangeOver: boolean): void {
    this.#relay = null
    if (isExchangeOver) this.isFinished = true
  }

  onGone(): void {
    this.isFinished = true
    this.#relay?.onClientGone()
    this.#reader?.failClientGone()
    this.#stream?.gone()
    const { onClientGone } = this
    this.onClientGone = null
    onClientGone?.()
  }

  onDrain(): void {
    this.#relay?.onClientDrain()
    this.#stream?.drained()
  }

  onTunnelBytes(bytes: Buffer): void {
    this.client.body.requestBytes += bytes.length
    this.#relay?.onClientTunnelBytes(bytes)
  }

  onTunnelEnd(): void {
    this.#relay?.onClientTunnelEnd()
  }

  closeTunnel(): void {
    this.#relay?.drainTunnel()
  }

  onTunnelDrain(): void {
    this.#relay?.drainTunnel()
  }

  /** Reserves the exchange for a response that the proxy generates. Returns false if it is too late for one. */
  #claim(): boolean {
    if (this.isFinished || this.#stream !== null) return false
    if (this.#relay !== null) {
      if (this.#relay.hasResponse) return false
      this.#relay.cancel()
    }
    this.#reader?.failClientGone()
    return !this.isFinished
  }

  #renderHead(response: Omit<OwnResponse, 'body'>, framing: string, isFramed: boolean): string {
    const { client, head, context } = this
    const keepAlive = client.settleKeepAlive(isFramed)
    const connection = renderConnection(keepAlive, head.minorVersion)
    return renderOwnHead(context, { status: response.status, headers: response.headers, framing, connection })
  }
}

/** @param isChunked false for HTTP/1.0, where the body is unframed and ends when the connection closes */
function piecesOf(client: ClientConnection, isChunked: boolean, isBodyless: boolean): PieceSink {
  return {
    get writableLength() {
      return client.writableLength
    },
    writePiece: bytes => {
      if (isChunked) client.writeChunk(bytes)
      else client.writeBytes(bytes)
      if (client.writableLength === 0) return true
      client.socket.watchDrain()
      return false
    },
    endPieces: () => {
      if (isChunked && !isBodyless) client.writeText('0\r\n\r\n')
    },
  }
}
