import type { Claim } from '../contract/claim.ts'
import type { EngineContext } from '../engine/engine-context.ts'
import type { Relay } from '../relay/relay.ts'
import { type BodyFlow, BodyReader, type TakePiece } from './body-reader.ts'
import type { PieceWriter } from './piece-writer.ts'

/** The client's side of a request body that the owner reads. */
export interface BodySource extends BodyFlow {
  readonly isRequestComplete: boolean
  openBody(reader: BodyReader): void
  closeBody(): void
  sendContinue(): void
  refuse(status: number, message: string): void
}

/**
 * The part of an exchange that is the same for all clients: whether a relay, a reader of the body or a streamed response
 * has the request, and how each of them ends. It is a base class, so that a request needs no second object.
 */
export abstract class BaseExchange {
  abstract readonly head: { readonly contentLength: number }
  readonly context: EngineContext
  readonly arrivedAtMs: number
  onClientGone: (() => void) | null = null
  isFinished = false
  claimant: Claim | null = null
  protected relay: Relay<string> | Relay | null = null
  protected writer: PieceWriter | null = null
  #reader: BodyReader | null = null

  constructor(context: EngineContext) {
    this.context = context
    this.arrivedAtMs = context.clock.nowMs()
  }

  protected abstract bodySource(): BodySource

  /** Ends the client's connection or stream, so that an unfinished response cannot look complete. */
  protected abstract breakOff(): void

  get isWaiting(): boolean {
    return this.relay === null && !this.isFinished && this.writer === null
  }

  readBody(limitBytes: number): Promise<Uint8Array> {
    return this.#readBody(limitBytes)
  }

  async readBodyInPieces(limitBytes: number, take: TakePiece): Promise<void> {
    await this.#readBody(limitBytes, take)
  }

  #readBody(limitBytes: number, take?: TakePiece): Promise<Uint8Array> {
    const source = this.bodySource()
    const onOver = (isUnusable: boolean, status: number, message: string): void => {
      this.#reader = null
      source.closeBody()
      if (!isUnusable) return
      this.isFinished = true
      source.refuse(status, message)
    }
    const reader = new BodyReader(limitBytes, onOver, take && { take, flow: source })
    if (this.isFinished) reader.failClientGone()
    else if (this.relay !== null) throw new Error('readBody() while a forward is in progress')
    else if (source.isRequestComplete) reader.onRequestEnd()
    else if (this.head.contentLength > limitBytes) reader.failTooLarge()
    else {
      this.#reader = reader
      source.openBody(reader)
      if (!source.isRequestComplete && this.#reader === reader) source.sendContinue()
    }
    return reader.promise
  }

  abort(): void {
    if (this.isFinished) return
    this.isFinished = true
    this.relay?.cancel()
    this.#reader?.failClientGone()
    this.breakOff()
    this.writer?.gone()
  }

  onForwardingOver(isExchangeOver: boolean): void {
    this.relay = null
    if (isExchangeOver) this.isFinished = true
  }

  onDrain(): void {
    this.relay?.onClientDrain()
    this.writer?.drained()
  }

  closeTunnel(): void {
    this.relay?.drainTunnel()
  }

  onTunnelDrain(): void {
    this.relay?.drainTunnel()
  }

  /** Tells the reader, the writer and the owner that the client is gone. The relay must have been told before. */
  protected reportGone(): void {
    this.#reader?.failClientGone()
    this.writer?.gone()
    const { onClientGone } = this
    this.onClientGone = null
    onClientGone?.()
  }

  /** Reserves the exchange for a response that the proxy generates. Returns false if it is too late for one. */
  protected reserve(): boolean {
    if (this.isFinished || this.writer !== null) return false
    if (this.relay !== null) {
      if (this.relay.hasResponse) return false
      this.relay.cancel()
    }
    this.#reader?.failClientGone()
    return !this.isFinished
  }
}
