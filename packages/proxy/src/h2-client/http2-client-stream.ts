import { BodyRateWatch, type WatchedBody } from '../client/body-rate-watch.ts'
import type { BodyPeek } from '../client/body-sink.ts'
import type { EngineContext } from '../engine/engine-context.ts'
import { FieldCode } from '../h1/field-table.ts'
import { FieldKind } from '../h2/field-name.ts'
import { ErrorCode, HeaderField, type Http2Stream, type Http2StreamHandler, type StreamReset } from '../h2/index.ts'
import { dateField, hasDate, statusField } from '../relay/fields.ts'
import { isGrpcContentType } from '../relay/request-fields.ts'
import type { RelayBodySink, RelayClient, RelayResponse } from '../relay/sides.ts'
import { WheelTimer } from '../time/timer-wheel.ts'
import { renderRefusalPage } from './own-fields.ts'

const OWN_PIECE_BYTES = 64 * 1024

const GRPC_UNAVAILABLE = new HeaderField('grpc-status', '14')

/** Receives the events of a client's stream: reset, writability and server drain. */
export interface ClientStreamOwner {
  onStreamReset(reset: StreamReset): void
  onDrain(): void
  /** Closes an upgraded stream according to its protocol, because the engine is draining. */
  onTunnelDrain(): void
}

/** Adapts a client's HTTP/2 stream for the exchange and its relay: delivers the request body and sends the response. */
export class Http2ClientStream implements RelayClient, Http2StreamHandler, WatchedBody {
  readonly stream: Http2Stream
  readonly context: EngineContext
  readonly owner: ClientStreamOwner
  #sink: RelayBodySink | null = null
  #peek: BodyPeek | null = null
  /** The data that `peekBody` has taken from the stream. */
  #firstPiece: Buffer | null = null
  trailers: readonly HeaderField[] | null = null
  /** The idle timer until the response begins. It is created on demand, because most requests have no body. */
  #idleTimer: WheelTimer | null = null
  #rateWatch: BodyRateWatch | null = null
  #patienceMs = 0
  #isHeld = false
  #hasContinued = false
  #isOver = false
  #ownBody: Buffer | null = null
  #ownSent = 0
  isRequestComplete: boolean
  hasBodyBeenTaken = false
  hasResponseStarted = false
  requestBytes = 0

  constructor(context: EngineContext, stream: Http2Stream, isEnd: boolean, owner: ClientStreamOwner) {
    this.context = context
    this.stream = stream
    this.owner = owner
    this.isRequestComplete = isEnd
    for (const field of stream.request!.fields) this.requestBytes += field.name.length + field.value.length
    context.counts.requestsTotal += 1
    context.activeExchanges += 1
    if (!isEnd) stream.wait()
  }

  get awaitsContinue(): boolean {
    return this.stream.request!.expectsContinue && !this.#hasContinued && !this.hasBodyBeenTaken
  }

  get isHeld(): boolean {
    return this.#isHeld
  }

  get pendingBytes(): number {
    return this.stream.writableLength
  }

  // Request side.

  openBody(sink: RelayBodySink): void {
    this.#sink = sink
    this.#isHeld = false
    this.stream.admit()
    if (!this.hasResponseStarted && !this.stream.request!.isUpgrade) this.#startWatching()
    if (this.context.limits.bodyBytesPerSecondMin > 0) this.#watchRate()
    const first = this.#firstPiece
    this.#firstPiece = null
    if (first !== null) this.onData(first, 0, first.length)
    if (this.#sink === sink && !this.#isHeld) this.stream.resume()
  }

  /** Reports the first octet of the body. A later reader still gets the whole body. */
  peekBody(peek: BodyPeek): void {
    if (this.isRequestComplete) {
      peek(undefined)
      return
    }
    this.#peek = peek
    this.sendContinue()
    this.#startWatching()
    this.stream.resume()
  }

  closeBody(): void {
    if (this.#sink === null) return
    this.#sink = null
    this.#idleTimer?.release()
    this.#rateWatch?.stop()
    if (!this.isRequestComplete) this.stream.pause()
  }

  onTooSlow(): void {
    this.#sink?.onRequestStalled()
  }

  holdBody(): void {
    if (this.#isHeld) return
    this.#isHeld = true
    this.stream.pause()
  }

  releaseBody(): void {
    if (!this.#isHeld) return
    this.#isHeld = false
    this.stream.resume()
  }

  continueIfKept(): void {
    const { requestTable } = this.context.policy
    if (requestTable.codeOfName('expect') === FieldCode.EXPECT_DROP) this.sendContinue()
  }

  sendContinue(): void {
    if (this.stream.request!.expectsContinue && !this.isRequestComplete) this.writeInterim({ status: 100, fields: [] })
  }

  // Response side.

  writeInterim({ status, fields }: Pick<RelayResponse, 'status' | 'fields'>): void {
    if (status === 100) {
      if (this.#hasContinued) return
      this.#hasContinued = true
    }
    this.#noteLife()
    this.stream.sendInterim([statusField(status), ...fields])
  }

  writeHead(response: RelayResponse): void {
    this.hasResponseStarted = true
    this.#idleTimer?.release()
    const fields = [statusField(response.status)]
    for (let i = 0; i < response.fields.length; i++) fields.push(response.fields[i]!)
    if (!hasDate(fields)) fields.push(dateField(this.context.httpDate()))
    this.stream.sendHead(fields, false)
  }

  writeBody(bytes: Buffer, start: number, end: number): void {
    this.stream.sendData(bytes, start, end)
  }

  writeEnd(trailers: readonly HeaderField[] | null): void {
    if (trailers === null) this.stream.end()
    else this.stream.sendTrailers(trailers)
  }

  finish(): void {
    this.#leave()
  }

  breakOff(code: number): void {
    this.#leave()
    this.stream.reset(code)
  }

  endAsUnavailable(message: string): boolean {
    if (!isGrpcContentType(this.stream.request!.get('content-type'))) return false
    this.#leave()
    this.stream.sendTrailers([GRPC_UNAVAILABLE, new HeaderField('grpc-message', message)])
    return true
  }

  refuse(status: number, message: string): void {
    const { context, stream } = this
    context.counts.refusedTotal += 1
    const { fields, body } = renderRefusalPage(context, { status, message, head: stream.request })
    this.writeOwn([statusField(status), ...fields], body)
    this.#leave()
  }

  /** Sends a complete response that the proxy generated. */
  writeOwn(fields: readonly HeaderField[], body: Buffer): void {
    const { stream } = this
    this.hasResponseStarted = true
    const status = fields[0]!.value
    const isBodyless = status === '204' || status === '304'
    const length = isBodyless ? [] : [new HeaderField('content-length', String(body.length))]
    stream.sendHead([...fields, ...length], body.length === 0)
    this.#ownBody = body
    this.#sendOwnBody()
  }

  /** Sends the body in pieces, because the send queue of a stream is limited. */
  #sendOwnBody(): void {
    const body = this.#ownBody
    if (body === null) return
    while (this.#ownSent < body.length) {
      const start = this.#ownSent
      this.#ownSent = Math.min(body.length, start + OWN_PIECE_BYTES)
      if (!this.stream.sendData(body, start, this.#ownSent)) return
    }
    this.#ownBody = null
    this.stream.end()
  }

  openTunnel(response: RelayResponse): void {
    this.hasResponseStarted = true
    const fields = response.fields.filter(field => field.about.kind !== FieldKind.CONTENT_LENGTH)
    this.stream.sendHead([statusField(200), ...fields], false)
  }

  writeTunnel(bytes: Buffer, start: number, end: number): void {
    this.stream.sendData(bytes, start, end)
  }

  endTunnel(): void {
    this.stream.end()
  }

  finishTunnel(isClean: boolean): void {
    if (isClean) this.#leave()
    else this.breakOff(ErrorCode.CANCEL)
  }

  // Callbacks from the engine.

  drainTunnel(): void {
    if (!this.#isOver) this.owner.onTunnelDrain()
  }

  // Callbacks from the stream.

  onData(bytes: Buffer, start: number, end: number): void {
    const length = end - start
    if (this.#peek !== null) {
      if (length === 0) return
      this.#firstPiece = Buffer.from(bytes.subarray(start, end))
      this.#endPeek(bytes[start])
      return
    }
    this.requestBytes += length
    this.hasBodyBeenTaken = true
    this.#noteLife()
    this.#sink?.onRequestBody(bytes, start, end)
  }

  onTrailers(fields: readonly HeaderField[]): void {
    this.trailers = fields
  }

  onEnd(): void {
    this.isRequestComplete = true
    this.#idleTimer?.release()
    this.#rateWatch?.stop()
    if (this.#peek !== null) this.#endPeek(undefined)
    this.#sink?.onRequestEnd(this.trailers)
  }

  onReset(reset: StreamReset): void {
    if (this.#isOver) return
    this.#leave()
    this.owner.onStreamReset(reset)
  }

  onDrain(): void {
    if (this.#ownBody !== null) this.#sendOwnBody()
    else this.owner.onDrain()
  }

  onHead(): void {}
  onInterim(): void {}

  #endPeek(octet: number | undefined): void {
    const peek = this.#peek
    this.#peek = null
    this.#idleTimer?.disarm()
    // Data that arrives before the body has a consumer stays buffered in the stream.
    if (!this.isRequestComplete) this.stream.pause()
    peek?.(octet)
  }

  #watchRate(): void {
    if (this.isRequestComplete || this.stream.request!.isUpgrade) return
    this.#rateWatch ??= new BodyRateWatch(this.context.limits, this.context.wheel, this)
    this.#rateWatch.start()
  }

  #startWatching(): void {
    const { wheel, limits } = this.context
    const isGrpc = isGrpcContentType(this.stream.request!.get('content-type'))
    this.#patienceMs = isGrpc ? limits.grpcBodyIdleTimeoutMs : limits.bodyIdleTimeoutMs
    this.#idleTimer ??= new WheelTimer(wheel, () => this.#onSilence())
    this.#idleTimer.arm(this.#patienceMs)
  }

  /** Restarts the idle timeout after activity of the client or the backend. */
  #noteLife(): void {
    if (!this.hasResponseStarted && !this.isRequestComplete) this.#idleTimer?.arm(this.#patienceMs)
  }

  #onSilence(): void {
    if (this.#peek !== null) {
      this.#endPeek(undefined)
      return
    }
    const sink = this.#sink
    if (sink === null || this.isRequestComplete) return
    if (this.#isHeld || this.awaitsContinue) this.#noteLife()
    else sink.onRequestStalled()
  }

  /** Marks the exchange as finished. Some of its data may still be waiting to be sent. */
  #leave(): void {
    if (this.#isOver) return
    this.#isOver = true
    this.#sink = null
    this.#peek = null
    this.#idleTimer?.release()
    this.#rateWatch?.stop()
    this.context.activeExchanges -= 1
  }
}
