import type { ClientConnection } from '../client/client-connection.ts'
import type { ExchangeSide } from '../client/exchange-side.ts'
import type { Claim, SharedResource } from '../contract/claim.ts'
import type { Exchange, ForwardTarget, OwnResponse, StreamWriter } from '../contract/exchange.ts'
import { renderConnection, renderOwnHead } from '../engine/own-response.ts'
import type { H1RequestHead } from '../h1/request-head.ts'
import type { HeaderField } from '../h2/header-field.ts'
import { DirectClient } from '../relay/direct-client.ts'
import { DirectUpstream } from '../relay/direct-upstream.ts'
import { openUpstreamSide } from '../relay/open-upstream-side.ts'
import { Relay, type RelayOwner } from '../relay/relay.ts'
import { trailerFields } from '../relay/request-fields.ts'
import { TranslatingClient } from '../relay/translating-client.ts'
import { BaseExchange, type BodySource } from './base-exchange.ts'
import { type PieceSink, PieceWriter, toBytes } from './piece-writer.ts'

/** A response with a body up to this size is written as one string. */
const TEXT_BODY_BYTES_MAX = 8 * 1024

/**
 * The chunk state of a response that the proxy streams itself. Such a response is written in whole chunks, so its
 * output always ends at a chunk boundary.
 */
const WHOLE_CHUNKS = { isBetweenChunks: true }

/** The exchange of an HTTP/1.x client. */
export class Http1Exchange extends BaseExchange implements Exchange, ExchangeSide, RelayOwner {
  readonly client: ClientConnection
  readonly head: H1RequestHead

  constructor(client: ClientConnection, head: H1RequestHead) {
    super(client.context)
    this.client = client
    this.head = head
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
    if (this.relay !== null || this.client.body.hasBeenTaken) {
      throw new Error(
        'forward() while another forward is in progress, or after the request body was consumed: answer with respond()',
      )
    }
    const { client, head, context } = this
    if (target.protocol === 'h2c' || target.protocol === 'h2') {
      const relay = new Relay(this, new TranslatingClient(client, head), target, context.limits.relayBufferBytesMax)
      this.relay = relay
      relay.start(openUpstreamSide(context, target, head, relay))
    } else {
      const side = new DirectClient(client, head)
      const relay = new Relay(this, side, target, context.limits.writeBufferBytesMax)
      this.relay = relay
      relay.start(new DirectUpstream(side, target, relay))
    }
  }

  respond(response: OwnResponse): void {
    if (!this.reserve()) return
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
    const isClaimed = this.reserve()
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
    this.writer = stream
    client.hasResponseStarted = true
    if (isChunked && !isBodyless) client.chunks = WHOLE_CHUNKS
    client.writeText(text)
    return stream
  }

  requestTrailers(): readonly HeaderField[] {
    return trailerFields(this.client.body.decoder, this.context.policy.requestTable) ?? []
  }

  peekBody(callback: (octet: number | undefined) => void): void {
    if (!this.isFinished) this.client.peekBody(callback)
  }

  onGone(): void {
    this.isFinished = true
    this.relay?.onClientGone()
    this.reportGone()
  }

  onTunnelBytes(bytes: Buffer): void {
    this.client.body.requestBytes += bytes.length
    this.relay?.onClientTunnelBytes(bytes)
  }

  onTunnelEnd(): void {
    this.relay?.onClientTunnelEnd()
  }

  protected bodySource(): BodySource {
    const { client, head } = this
    return {
      get isRequestComplete() {
        return client.body.isComplete
      },
      openBody: reader => client.attachSink(reader),
      closeBody: () => client.detachSink(),
      holdBody: () => client.holdBody(),
      releaseBody: () => client.releaseBody(),
      sendContinue: () => client.sendContinue(),
      refuse: (status, message) => client.refuse(status, message, head),
    }
  }

  protected breakOff(): void {
    this.client.breakOff(true)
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
