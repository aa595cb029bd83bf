import { WaiterError } from '@waiter/base'
import { ErrorCode } from './error-code.ts'
import type { Http2ResponseHead } from './head-rules.ts'
import type { HeaderField } from './header-field.ts'
import type { Outbound } from './outbound.ts'
import { ReceiveWindow } from './receive-window.ts'
import type { Http2RequestHead } from './request-head.ts'
import { SendSide, type SendSideOwner } from './send-side.ts'
import type { WaitingStreams } from './waiting-streams.ts'

/** Why a stream ended prematurely. */
export interface StreamReset {
  /**
   * The cause is RST_STREAM or GOAWAY (`peer`), a protocol error of the peer (`malformed`), a peer that does not read
   * (`stalled`), or the loss of the whole connection (`connection`).
   */
  readonly cause: 'peer' | 'malformed' | 'stalled' | 'connection'
  readonly code: number
  readonly detail: string
  /** The peer guarantees that it did not process the request, so any method is safe to retry. */
  readonly isUnprocessed: boolean
}

/** The events of a stream. Byte ranges are valid only during the call. After `onReset` nothing follows. */
export interface Http2StreamHandler {
  /** Called with the final response head (client role). */
  onHead(head: Http2ResponseHead): void
  /** Called with a 1xx response (client role). */
  onInterim(head: Http2ResponseHead): void
  onData(bytes: Buffer, start: number, end: number): void
  onTrailers(fields: readonly HeaderField[]): void
  /** Called when the peer has finished sending. */
  onEnd(): void
  onReset(reset: StreamReset): void
  /** Called when the data of a `sendData` that returned false has been sent. */
  onDrain(): void
}

/** A placeholder handler that ignores all events. */
export const NO_HANDLER: Http2StreamHandler = {
  onHead() {},
  onInterim() {},
  onData() {},
  onTrailers() {},
  onEnd() {},
  onReset() {},
  onDrain() {},
}

/** The part of a connection that its streams use. */
export interface StreamHost {
  readonly role: 'server' | 'client'
  readonly outbound: Outbound
  readonly waitingStreams: WaitingStreams
  readonly sendQueueBytesMax: number
  readonly streamWindowBytes: number
  readonly peerInitialWindowBytes: number
  /** Returns flow-control credit for received octets that were consumed or dropped. */
  creditConnection(bytes: number): void
  writeReset(streamId: number, code: number): void
  /** Resets the stream after a protocol violation, and counts the reset toward the peer's rate limit. */
  resetStream(streamId: number, code: number, detail: string): void
  /** Called when both sides have ended the stream, or one has reset it. */
  onStreamOver(stream: Http2Stream, isResetByUs: boolean): void
}

/** A stream is WIDENED once it has got back what `WaitingStreams` takes from all windows. It needs that only once. */
const Standing = { USUAL: 0, WAITING: 1, WIDENED: 2 } as const

/**
 * One stream, in either role. `handler` receives the peer's messages, and the `send*` methods send ours. Calls on a
 * closed stream are ignored, so callers need not handle races with the peer.
 */
export class Http2Stream implements SendSideOwner {
  readonly id: number
  /** The request (server role). */
  readonly request: Http2RequestHead | null
  handler: Http2StreamHandler
  readonly sending: SendSide
  readonly #host: StreamHost
  readonly #window: ReceiveWindow
  /** The declared content-length, or -1. */
  #expectedBytes = -1
  #receivedBytes = 0
  #isPaused = false
  #standing: number = Standing.USUAL
  /** The data buffered while the stream is paused. The list is created on demand. */
  #held: Buffer[] | null = null
  #heldBytes = 0
  #heldTrailers: readonly HeaderField[] | null = null
  #owesEnd = false
  #hasSentHead = false
  /** Whether the request's method is HEAD (client role). */
  isHeadRequest = false
  /** Whether the response must not have a body (HEAD, 204 or 304). */
  isBodyless = false
  isRemoteEnded = false
  isOver = false
  /** Whether the request head or the final response head has been received. */
  hasHead: boolean
  interimCount = 0

  constructor(host: StreamHost, id: number, request: Http2RequestHead | null, handler: Http2StreamHandler) {
    this.#host = host
    this.id = id
    this.request = request
    this.handler = handler
    this.hasHead = request !== null
    this.#window = new ReceiveWindow(host.streamWindowBytes)
    this.sending = new SendSide(this, id, host.peerInitialWindowBytes)
    if (request !== null && request.bodyKind === 'length') this.#expectedBytes = request.contentLength
  }

  /** The number of bytes queued until the peer's window or the socket allows sending them. */
  get writableLength(): number {
    return this.sending.bytes
  }

  /** The number of received bytes that are buffered while the stream is paused. */
  get heldBytes(): number {
    return this.#heldBytes
  }

  get isPaused(): boolean {
    return this.#isPaused
  }

  // Sending side.

  /**
   * Sends the headers, which must start with the pseudo-headers. `isEnd` also ends the stream.
   *
   * @throws {WaiterError} WTR_BAD_HEADER when a field breaks a rule; nothing was sent
   */
  sendHead(fields: readonly HeaderField[], isEnd: boolean): void {
    assertSendable(fields)
    if (this.isOver || this.#hasSentHead) return
    this.#hasSentHead = true
    const isWhole = isEnd || (this.#host.role === 'server' && this.#hasBodylessAnswer(fields))
    this.#host.outbound.sendHeaders(this.id, fields, isWhole)
    if (!isWhole) return
    this.#host.outbound.unsentEnds.add()
    this.sending.close()
    this.onSendEnded()
  }

  /** Sends a 1xx head (server role); ignored once the final head is sent. */
  sendInterim(fields: readonly HeaderField[]): void {
    assertSendable(fields)
    if (!this.isOver && !this.#hasSentHead) this.#host.outbound.sendHeaders(this.id, fields, false)
  }

  /** Sends body octets. Returns false if the peer or the socket is slow; then wait for `onDrain`. */
  sendData(bytes: Buffer, start: number, end: number): boolean {
    const { sending } = this
    if (this.isOver || sending.isOver || sending.isEnding || !this.#hasSentHead || start >= end) return true
    const isSent = this.#host.outbound.sendData(sending, bytes, start, end)
    if (sending.bytes > this.#host.sendQueueBytesMax) {
      this.abort({ cause: 'stalled', code: ErrorCode.CANCEL, detail: 'send queue is full', isUnprocessed: false })
    }
    return isSent
  }

  /** Sends trailers and ends the sending side of the stream. */
  sendTrailers(fields: readonly HeaderField[]): void {
    assertSendable(fields)
    this.#endSending(fields)
  }

  /** Ends the sending side of the stream. */
  end(): void {
    this.#endSending(null)
  }

  /** Resets the stream. The handler gets no more calls. */
  reset(code: number): void {
    if (this.isOver) return
    this.#host.writeReset(this.id, code)
    this.#finish(true)
  }

  /**
   * Pauses a new stream whose body has no consumer yet, and marks it as waiting until `admit`. The window of a waiting
   * stream may be narrow, so before `admit` a handler can rely on `resume` only for the first bytes.
   */
  wait(): void {
    this.#standing = Standing.WAITING
    this.#isPaused = true
  }

  /** Ends the wait, and gives the stream its full window. The stream stays paused until `resume`. */
  admit(): void {
    if (this.#standing !== Standing.WAITING) return
    this.#standing = Standing.USUAL
    const { waitingStreams } = this.#host
    waitingStreams.release(this.#heldBytes)
    waitingStreams.widenIfEmpty()
    this.keepFullWindow()
  }

  /** Makes up for the narrow windows of the connection, unless this stream waits. */
  keepFullWindow(): void {
    const bytes = this.#host.waitingStreams.narrowingBytes
    if (bytes === 0 || this.#standing !== Standing.USUAL) return
    this.#standing = Standing.WIDENED
    this.#window.widen(bytes)
    this.#announceWindow(bytes)
  }

  /** Buffers incoming data. The peer may send up to one more window. */
  pause(): void {
    this.#isPaused = true
  }

  /** Delivers the buffered data and lets the peer send again. */
  resume(): void {
    if (!this.#isPaused) return
    this.#isPaused = false
    while (this.#heldBytes > 0 && !this.#isPaused) {
      const bytes = this.#held!.shift()!
      this.#heldBytes -= bytes.length
      if (this.#standing === Standing.WAITING) this.#host.waitingStreams.release(bytes.length)
      this.#creditStream(bytes.length)
      this.handler.onData(bytes, 0, bytes.length)
    }
    if (!this.#isPaused && this.#owesEnd) this.#deliverEnd()
  }

  // Receiving: callbacks from the connection.

  /** Handles the response headers (client role). */
  receiveResponse(head: Http2ResponseHead): void {
    this.hasHead = true
    this.isBodyless = this.isHeadRequest || head.status === 204 || head.status === 304
    this.#expectedBytes = this.isBodyless ? 0 : head.contentLength
    this.handler.onHead(head)
  }

  /** Counts a DATA frame, padding included, against the stream's window. */
  takeWindow(bytes: number): boolean {
    return this.#window.take(bytes)
  }

  /**
   * Returns flow-control credit to the peer at once for octets that never reach the stream's handler, such as padding.
   */
  creditUnseen(bytes: number): void {
    this.#creditStream(bytes)
  }

  receiveData(bytes: Buffer, start: number, end: number): void {
    const length = end - start
    this.#receivedBytes += length
    if (this.#expectedBytes >= 0 && this.#receivedBytes > this.#expectedBytes) {
      this.#host.creditConnection(length)
      this.#malformed(this.isBodyless ? 'body where none may be' : 'more DATA than content-length')
      return
    }
    if (this.#isPaused || this.#heldBytes > 0) {
      if (this.#held === null) this.#held = []
      this.#held.push(Buffer.from(bytes.subarray(start, end)))
      this.#heldBytes += length
      if (this.#standing === Standing.WAITING) this.#host.waitingStreams.hold(length)
      else this.#host.creditConnection(length)
      return
    }
    this.#host.creditConnection(length)
    this.#creditStream(length)
    this.handler.onData(bytes, start, end)
  }

  /** Handles END_STREAM, with or without trailers. */
  receiveEnd(trailers: readonly HeaderField[] | null): void {
    if (this.#expectedBytes >= 0 && this.#receivedBytes !== this.#expectedBytes) {
      this.#malformed('less DATA than content-length')
      return
    }
    this.isRemoteEnded = true
    this.#heldTrailers = trailers
    this.#owesEnd = true
    const isHeldBack = this.#isPaused || this.#heldBytes > 0
    if (this.sending.isOver) this.#leaveTable()
    if (!isHeldBack) this.#deliverEnd()
  }

  /** Aborts the stream because of the peer or the connection, and notifies the handler. */
  abort(reset: StreamReset): void {
    if (this.isOver) return
    if (reset.cause === 'malformed' || reset.cause === 'stalled') this.#host.writeReset(this.id, reset.code)
    this.#finish(reset.cause !== 'peer' && reset.cause !== 'connection')
    this.handler.onReset(reset)
  }

  /**
   * Stops sending, because the peer has sent its whole response and declines the rest of the request (RFC 9113 §8.1).
   * Buffered response data is kept.
   */
  stopSending(): void {
    if (this.isOver) return
    this.sending.close()
    this.#leaveTable()
  }

  onSendEnded(): void {
    if (this.isOver) return
    if (this.isRemoteEnded) this.#leaveTable()
    else if (this.#host.role === 'server') this.reset(ErrorCode.NO_ERROR)
  }

  onSendDrained(): void {
    if (!this.isOver) this.handler.onDrain()
  }

  #hasBodylessAnswer(fields: readonly HeaderField[]): boolean {
    const status = fields[0]?.value
    return this.request?.method === 'HEAD' || status === '204' || status === '304'
  }

  #endSending(trailers: readonly HeaderField[] | null): void {
    const { sending } = this
    if (this.isOver || sending.isOver || sending.isEnding || !this.#hasSentHead) return
    this.#host.outbound.endData(sending, trailers)
  }

  #deliverEnd(): void {
    this.#owesEnd = false
    const trailers = this.#heldTrailers
    this.#heldTrailers = null
    if (trailers !== null) this.handler.onTrailers(trailers)
    this.handler.onEnd()
  }

  #creditStream(bytes: number): void {
    const increment = this.#window.credit(bytes)
    if (increment > 0) this.#announceWindow(increment)
  }

  #announceWindow(increment: number): void {
    if (this.isRemoteEnded || this.isOver) return
    this.#host.outbound.output.writeWindowUpdate(this.id, increment)
    this.#host.outbound.schedule()
  }

  #malformed(detail: string): void {
    this.#host.resetStream(this.id, ErrorCode.PROTOCOL_ERROR, detail)
  }

  /**
   * Closes the stream after both sides have ended normally. Buffered data may still be delivered, unless the request
   * was answered while it waited.
   */
  #leaveTable(): void {
    this.isOver = true
    if (this.#standing === Standing.WAITING) this.#dropHeld()
    this.#host.onStreamOver(this, false)
  }

  #finish(isResetByUs: boolean): void {
    this.isOver = true
    this.sending.close()
    this.#dropHeld()
    this.#host.onStreamOver(this, isResetByUs)
  }

  #dropHeld(): void {
    if (this.#standing === Standing.WAITING) this.#host.waitingStreams.release(this.#heldBytes)
    this.#held = null
    this.#heldBytes = 0
    this.#owesEnd = false
  }
}

function assertSendable(fields: readonly HeaderField[]): void {
  for (const field of fields) {
    if (field.fault === '') continue
    throw new WaiterError(`field ${JSON.stringify(field.name.slice(0, 80))} cannot be sent: ${field.fault}`, {
      code: 'WTR_BAD_HEADER',
    })
  }
}
