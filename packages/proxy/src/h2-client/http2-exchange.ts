import type { Claim, Party, SharedResource } from '../contract/claim.ts'
import type { Exchange, ForwardTarget, OwnResponse, StreamWriter } from '../contract/exchange.ts'
import type { EngineContext } from '../engine/engine-context.ts'
import type { HoldingRequest } from '../engine/shares.ts'
import { BaseExchange, type BodySource } from '../exchanges/base-exchange.ts'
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
export class Http2Exchange extends BaseExchange implements Exchange, RelayOwner, ClientStreamOwner, HoldingRequest {
  readonly head: Http2RequestHead
  readonly relayClient: Http2ClientStream
  readonly #peer: Http2Peer

  constructor(context: EngineContext, peer: Http2Peer, stream: Http2Stream, isEnd: boolean) {
    super(context)
    this.#peer = peer
    this.head = stream.request!
    this.relayClient = new Http2ClientStream(context, stream, isEnd, this)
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
    if (this.relay !== null || this.relayClient.hasBodyBeenTaken) {
      throw new Error(
        'forward() while another forward is in progress, or after the request body was consumed: answer with respond()',
      )
    }
    const { context, head } = this
    const relay = new Relay(this, this.relayClient, target, context.limits.relayBufferBytesMax)
    this.relay = relay
    relay.start(openUpstreamSide(context, target, head, relay))
  }

  respond(response: OwnResponse): void {
    const fields = renderOwnFields(this.context, response)
    if (!this.reserve()) return
    this.isFinished = true
    this.relayClient.writeOwn(fields, toBytes(response.body))
    this.relayClient.finish()
  }

  respondStream(response: Omit<OwnResponse, 'body'>): StreamWriter {
    const fields = renderOwnFields(this.context, response)
    const isClaimed = this.reserve()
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
    this.writer = writer
    this.relayClient.hasResponseStarted = true
    stream.sendHead(fields, false)
    return writer
  }

  requestTrailers(): readonly HeaderField[] {
    return collectTrailers(this.relayClient.trailers, this.context.policy.requestTable) ?? []
  }

  peekBody(callback: (octet: number | undefined) => void): void {
    if (!this.isFinished) this.relayClient.peekBody(callback)
  }

  onStreamReset(reset: StreamReset): void {
    this.isFinished = true
    const relay = this.relay
    if (reset.cause === 'malformed') relay?.onRequestMalformed(reset.detail)
    else if (reset.cause === 'stalled') relay?.onClientStalled()
    else relay?.onClientGone()
    this.reportGone()
  }

  protected bodySource(): BodySource {
    return this.relayClient
  }

  protected breakOff(): void {
    this.relayClient.breakOff(ErrorCode.INTERNAL_ERROR)
  }
}
