import type { Claim, Party, SharedResource } from '../contract/claim.ts'
import type { Exchange, ForwardTarget, OwnResponse, StreamWriter } from '../contract/exchange.ts'
import type { EngineContext } from '../engine/engine-context.ts'
import type { HoldingRequest } from '../engine/shares.ts'
import { BodyReader, type TakePiece } from '../exchanges/body-reader.ts'
import { PieceWriter, toBytes } from '../exchanges/piece-writer.ts'
import { FieldCode } from '../h1/field-table.ts'
import { ErrorCode, type HeaderField, type Http2RequestHead, type Http2Stream, type StreamReset } from '../h2/index.ts'
import { collectTrailers } from '../relay/fields.ts'
import { openUpstreamSide } from '../relay/open-upstream-side.ts'
import { Relay, type RelayOwner } from '../relay/relay.ts'
import { type ClientStreamOwner, Http2ClientStream } from './http2-client-stream.ts'
import { renderOwnFields } from './own-fields.ts'

/** About the size of the objects of a waiting stream. They count as memory, because no limit on connections bounds them. */
const STREAM_BYTES = 4 * 1024

/** The client connection that a stream belongs to. */
export interface Http2Peer {
  readonly remoteAddress: string
  readonly localPort: number
  readonly isSecure: boolean
  readonly streamCount: number
  readonly socket: { readonly hasVanished: boolean } & Pick<Exchange, 'proof' | 'ends'>
  noteParty(party: Party): void
  pause(): (() => void) | undefined
}

/** The exchange of an HTTP/2 client: one stream. */
export class Http2Exchange implements Exchange, RelayOwner, ClientStreamOwner, HoldingRequest {
  readonly head: Http2RequestHead
  readonly context: EngineContext
  readonly relayClient: Http2ClientStream
  readonly arrivedAtMs: number
  onClientGone: (() => void) | null = null
  isFinished = false
  claimant: Claim | null = null
  readonly #peer: Http2Peer
  #relay: Relay | null = null
  #reader: BodyReader | null = null
  #writer: PieceWriter | null = null

  constructor(context: EngineContext, peer: Http2Peer, stream: Http2Stream, isEnd: boolean) {
    this.context = context
    this.#peer = peer
    this.head = stream.request!
    this.relayClient = new Http2ClientStream(context, stream, isEnd, this)
    this.arrivedAtMs = context.clock.nowMs()
  }

  get remoteAddress(): string {
    return this.#peer.remoteAddress
  }

  get ends(): Exchange['ends'] {
    return this.#peer.socket.ends
  }

  get proof(): object | undefined {
    return this.#peer.socket.proof
  }

  get localPort(): number {
    return this.#peer.localPort
  }

  get hasClientVanished(): boolean {
    return this.#peer.socket.hasVanished
  }

  get isSecure(): boolean {
    return this.#peer.isSecure
  }

  get hasWithheldFields(): boolean {
    const { requestTable } = this.context.policy
    for (const field of this.head.fields) if (field.about.codeIn(requestTable) === FieldCode.WITHHELD) return true
    return false
  }

  get isWaiting(): boolean {
    return this.#relay === null && !this.isFinished && this.#writer === null
  }

  get heldBytes(): number {
    const { hasBodyBeenTaken, requestBytes, stream } = this.relayClient
    return STREAM_BYTES + stream.heldBytes + (hasBodyBeenTaken ? 0 : requestBytes)
  }

  claim(claim: Claim): SharedResource | undefined {
    const shortage = this.context.shares.judge(this, claim.party, this.#peer.streamCount > 1 ? 0 : 1)
    this.claimant = claim
    this.#peer.noteParty(claim.party)
    return shortage
  }

  pauseConnection(): (() => void) | undefined {
    return this.#peer.pause()
  }

  closeAfterResponse(): void {}

  forward(target: ForwardTarget): void {
    if (this.isFinished) {
      target.onOutcome({ kind: 'client-gone', phase: 'waiting' })
      return
    }
    if (this.#relay !== null || this.relayClient.hasBodyBeenTaken) {
      throw new Error(
        'forward() while another forward is in progress, or after the request body was consumed: answer with respond()',
      )
    }
    const { context, head } = this
    const relay = new Relay(this, this.relayClient, target, context.limits.relayBufferBytesMax)
    this.#relay = relay
    relay.start(openUpstreamSide(context, target, head, relay))
  }

  respond(response: OwnResponse): void {
    const fields = renderOwnFields(this.context, response)
    if (!this.#claim()) return
    this.isFinished = true
    this.relayClient.writeOwn(fields, toBytes(response.body))
    this.relayClient.finish()
  }

  respondStream(response: Omit<OwnResponse, 'body'>): StreamWriter {
    const fields = renderOwnFields(this.context, response)
    const isClaimed = this.#claim()
    const { stream } = this.relayClient
    const writer = new PieceWriter({
      sink: {
        get writableLength() {
          return stream.writableLength
        },
        writePiece: bytes => stream.sendData(bytes, 0, bytes.length),
        endPieces: () => stream.end(),
      },
      isBodyless: this.head.method === 'HEAD' || response.status === 204 || response.status === 304,
      bufferBytesMax: this.context.limits.streamBufferBytesMax,
      onEnd: () => {
        this.isFinished = true
        this.relayClient.finish()
      },
      onStalled: () => {
        this.isFinished = true
        this.relayClient.breakOff(ErrorCode.CANCEL)
      },
    })
    if (!isClaimed) {
      queueMicrotask(() => writer.gone())
      return writer
    }
    this.#writer = writer
    this.relayClient.hasResponseStarted = true
    stream.sendHead(fields, false)
    return writer
  }

  readBody(limitBytes: number): Promise<Uint8Array> {
    return this.#readBody(limitBytes)
  }

  async readBodyInPieces(limitBytes: number, take: TakePiece): Promise<void> {
    await this.#readBody(limitBytes, { take, flow: this.relayClient })
  }

  #readBody(limitBytes: number, handOn?: ConstructorParameters<typeof BodyReader>[2]): Promise<Uint8Array> {
    const client = this.relayClient
    const onOver = (isUnusable: boolean, status: number, message: string): void => {
      this.#reader = null
      client.closeBody()
      if (!isUnusable) return
      this.isFinished = true
      client.refuse(status, message)
    }
    const reader = new BodyReader(limitBytes, onOver, handOn)
    if (this.isFinished) reader.failClientGone()
    else if (this.#relay !== null) throw new Error('readBody() while a forward is in progress')
    else if (client.isRequestComplete) reader.onRequestEnd()
    else if (this.head.contentLength > limitBytes) reader.failTooLarge()
    else {
      this.#reader = reader
      client.openBody(reader)
      if (!client.isRequestComplete && this.#reader === reader) client.sendContinue()
    }
    return reader.promise
  }

  requestTrailers(): readonly HeaderField[] {
    return collectTrailers(this.relayClient.trailers, this.context.policy.requestTable) ?? []
  }

  peekBody(callback: (octet: number | undefined) => void): void {
    if (!this.isFinished) this.relayClient.peekBody(callback)
  }

  abort(): void {
    if (this.isFinished) return
    this.isFinished = true
    this.#relay?.cancel()
    this.#reader?.failClientGone()
    this.relayClient.breakOff(ErrorCode.INTERNAL_ERROR)
    this.#writer?.gone()
  }

  onForwardingOver(isExchangeOver: boolean): void {
    this.#relay = null
    if (isExchangeOver) this.isFinished = true
  }

  onStreamReset(reset: StreamReset): void {
    this.isFinished = true
    const relay = this.#relay
    if (reset.cause === 'malformed') relay?.onRequestMalformed(reset.detail)
    else if (reset.cause === 'stalled') relay?.onClientStalled()
    else relay?.onClientGone()
    this.#reader?.failClientGone()
    this.#writer?.gone()
    const { onClientGone } = this
    this.onClientGone = null
    onClientGone?.()
  }

  onStreamDrain(): void {
    this.#relay?.onClientDrain()
    this.#writer?.drained()
  }

  closeTunnel(): void {
    this.#relay?.drainTunnel()
  }

  onTunnelDrain(): void {
    this.#relay?.drainTunnel()
  }

  /** Reserves the exchange for a response that the proxy generates. Returns false if it is too late for one. */
  #claim(): boolean {
    if (this.isFinished || this.#writer !== null) return false
    if (this.#relay !== null) {
      if (this.#relay.hasResponse) return false
      this.#relay.cancel()
    }
    this.#reader?.failClientGone()
    return !this.isFinished
  }
}
