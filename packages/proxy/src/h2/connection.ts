import { ClosedStreams, Ended } from './closed-streams.ts'
import { ConnectionTimer } from './connection-timer.ts'
import { ErrorCode, errorCodeName } from './error-code.ts'
import { FieldKind } from './field-name.ts'
import { FloodGuard, type FloodKind } from './flood-guard.ts'
import { FrameReader } from './frames/frame-reader.ts'
import { INITIAL_WINDOW_BYTES, PREFACE } from './frames/frame-type.ts'
import { PeerSettings, SettingId } from './frames/settings.ts'
import {
  findTrailersFault,
  type HeadFault,
  readRequestHead,
  readResponseHead,
  sketchRequestHead,
} from './head-rules.ts'
import { HeaderField } from './header-field.ts'
import { Inbound, type InboundOwner } from './inbound.ts'
import type { Http2Clock, Http2Io } from './io.ts'
import { DEFAULT_HTTP2_LIMITS, type Http2Limits } from './limits.ts'
import { Outbound } from './outbound.ts'
import { Http2RequestHead } from './request-head.ts'
import { SettingsAcks } from './settings-acks.ts'
import { Http2Stream, type Http2StreamHandler, NO_HANDLER, type StreamHost, type StreamReset } from './stream.ts'
import { StreamTable } from './stream-table.ts'
import type { TurnScheduler } from './turn-scheduler.ts'
import { type SharedBudget, WaitingStreams } from './waiting-streams.ts'

/** How a connection ended. `code` is NO_ERROR for an orderly end. */
export interface Http2ConnectionEnd {
  readonly by: 'us' | 'peer' | 'transport'
  readonly code: number
  readonly detail: string
}

/** Callbacks from a connection to its owner. */
export interface Http2ConnectionOwner {
  /** Called synchronously and in order for each valid request (server role). Returns the handler of its stream. */
  onRequest(stream: Http2Stream, isEnd: boolean): Http2StreamHandler
  /** Called when the engine rejects a request (server role). `status` is the response status, or 0 for a reset. */
  onRefused(status: number, detail: string): void
  /** Called when a request has taken the last stream that the peer may have open (server role). */
  onStreamLimit?(): void
  /** Renders the content of a refusal. Without this method only the status is sent. */
  renderRefusal?(status: number, detail: string, head: Http2RequestHead): RefusalPage
  /**
   * Called in the client role when more streams may be opened, or when the connection stops allowing new ones.
   * `canRequest` tells which.
   */
  onCapacity(): void
  /** Called once when the connection has closed. No other callback follows. */
  onClosed(end: Http2ConnectionEnd): void
}

/** The fields (without `:status` and length) and the body of an error response that the engine sends itself. */
export interface RefusalPage {
  readonly fields: readonly HeaderField[]
  readonly body: Buffer
}

export interface Http2ConnectionOptions {
  readonly role: 'server' | 'client'
  readonly io: Http2Io
  readonly clock: Http2Clock
  readonly scheduler: TurnScheduler
  readonly owner: Http2ConnectionOwner
  readonly limits?: Partial<Http2Limits>
  /** The memory that this connection's waiting streams share with those of others (server role). */
  readonly waitingBudget?: SharedBudget
  /** Whether to advertise extended CONNECT (RFC 8441) in the server role. */
  readonly allowsConnectProtocol?: boolean
}

const LAST_STREAM_ID = 0x7fffffff
/** The stream limit that is assumed before a server's SETTINGS: the minimum that RFC 9113 §6.5.2 recommends. */
const STREAMS_BEFORE_SETTINGS_MAX = 100
/** The payload of the PING that a graceful shutdown sends between its two GOAWAY frames. */
const DRAIN_PING = Buffer.from('wtrdrain', 'latin1')
const NO_PAGE: RefusalPage = { fields: [], body: Buffer.alloc(0) }
const Draining = { NO: 0, ANNOUNCED: 1, FINAL: 2 } as const

/** One HTTP/2 connection, as client or server. Input is passed to `receive`, and output is written to the `Http2Io`. */
export class Http2Connection implements InboundOwner, StreamHost {
  readonly role: 'server' | 'client'
  readonly limits: Http2Limits
  readonly closedStreams: ClosedStreams = new ClosedStreams()
  readonly outbound: Outbound
  readonly settingsAcks: SettingsAcks
  readonly waitingStreams: WaitingStreams
  readonly #io: Http2Io
  readonly #owner: Http2ConnectionOwner
  readonly #peer: PeerSettings
  readonly #reader: FrameReader
  readonly #inbound: Inbound
  readonly #guard: FloodGuard
  readonly #timer: ConnectionTimer
  readonly #streams = new StreamTable()
  readonly #allowsConnectProtocol: boolean
  #lastPeerStreamId = 0
  /** The highest stream id that may have been processed. GOAWAY reports it as the last stream. */
  #lastProcessedId = 0
  #nextStreamId = 1
  #draining: number = Draining.NO
  #hasPeerGoaway = false
  #isOver = false

  constructor(options: Http2ConnectionOptions) {
    const { role, io, scheduler } = options
    const isServer = role === 'server'
    this.role = role
    this.limits = { ...DEFAULT_HTTP2_LIMITS, ...options.limits }
    this.#io = io
    this.#owner = options.owner
    this.#allowsConnectProtocol = isServer && options.allowsConnectProtocol === true
    this.#peer = new PeerSettings({ isPeerServer: !isServer })
    this.outbound = new Outbound({ io, scheduler, peer: this.#peer, limits: this.limits })
    this.settingsAcks = new SettingsAcks(this.outbound, options.clock)
    this.waitingStreams = new WaitingStreams(this, options.clock, options.waitingBudget)
    this.#guard = new FloodGuard(this.limits, () => options.clock.nowMs())
    this.#inbound = new Inbound(this)
    this.#reader = new FrameReader(this.#inbound, {
      frameBytesMax: this.limits.frameBytesMax,
      expectsPreface: isServer,
    })
    this.#timer = new ConnectionTimer(options.clock, this.limits, this)
  }

  get isOver(): boolean {
    return this.#isOver
  }

  get streamCount(): number {
    return this.#streams.size
  }

  /** A snapshot of the open streams. */
  get streams(): readonly Http2Stream[] {
    return this.#streams.snapshot()
  }

  get streamWindowBytes(): number {
    return this.limits.streamWindowBytes
  }

  get sendQueueBytesMax(): number {
    return this.limits.sendQueueBytesMax
  }

  get peerInitialWindowBytes(): number {
    return this.#peer.initialWindowBytes
  }

  /** The number of body bytes buffered in open streams. */
  get heldBytes(): number {
    return this.streams.reduce((bytes, stream) => bytes + stream.heldBytes, 0)
  }

  /** Whether the server supports extended CONNECT (RFC 8441). */
  get peerAllowsConnectProtocol(): boolean {
    return this.#peer.allowsConnectProtocol
  }

  /** Whether the peer's first SETTINGS frame has arrived, so that its limits are known. */
  get hasPeerSettings(): boolean {
    return this.#inbound.hasSettings
  }

  /** Whether `request` can open a stream now (client role). */
  get canRequest(): boolean {
    if (this.#isOver || this.#hasPeerGoaway || this.#draining !== Draining.NO) return false
    const { concurrentStreamsMax } = this.#peer
    const streamsMax = this.#inbound.hasSettings ? concurrentStreamsMax : STREAMS_BEFORE_SETTINGS_MAX
    return this.#streams.size < streamsMax && this.#nextStreamId <= LAST_STREAM_ID
  }

  /** Whether the connection has stopped opening new streams. */
  get isClosing(): boolean {
    return this.#isOver || this.#hasPeerGoaway || this.#draining !== Draining.NO
  }

  /** Sends the connection preface. Call it once, before any other method. */
  start(): void {
    const { limits } = this
    const { output } = this.outbound
    if (this.role === 'client') output.writeRaw(PREFACE)
    this.settingsAcks.send([
      ...(limits.decoderTableBytes === 4096 ? [] : [[SettingId.HEADER_TABLE_SIZE, limits.decoderTableBytes] as const]),
      ...(this.role === 'client' ? [[SettingId.ENABLE_PUSH, 0] as const] : []),
      [SettingId.MAX_CONCURRENT_STREAMS, limits.concurrentStreamsMax],
      [SettingId.INITIAL_WINDOW_SIZE, limits.streamWindowBytes],
      ...(limits.frameBytesMax === 16_384 ? [] : [[SettingId.MAX_FRAME_SIZE, limits.frameBytesMax] as const]),
      [SettingId.MAX_HEADER_LIST_SIZE, limits.headerListBytesMax],
      ...(this.#allowsConnectProtocol ? [[SettingId.ENABLE_CONNECT_PROTOCOL, 1] as const] : []),
    ])
    this.waitingStreams.narrowIfFull()
    const widening = limits.connectionWindowBytes - INITIAL_WINDOW_BYTES
    if (widening > 0) output.writeWindowUpdate(0, widening)
    this.outbound.schedule()
    this.#timer.start()
  }

  /** Processes received bytes up to the offset that it returns. The caller may reuse the range after the call. */
  receive(bytes: Buffer, start: number, end: number): number {
    if (this.#isOver) return end
    const pos = this.#reader.push(bytes, start, end)
    if (this.outbound.unsentControlFrames.count > this.limits.unsentControlFramesMax) {
      this.fail(ErrorCode.ENHANCE_YOUR_CALM, 'the peer does not read our answers')
    }
    return this.#isOver ? end : pos
  }

  /** Lets the current `receive` leave up to so many bytes unprocessed. */
  interrupt(restBytesMax: number): void {
    this.#reader.interrupt(restBytesMax)
  }

  /** Called when the transport has sent all buffered data. */
  drained(): void {
    if (!this.#isOver) this.outbound.drained()
  }

  /** Called when the transport has ended with FIN, an error or a close. */
  transportClosed(detail: string): void {
    this.#timer.release()
    if (this.#isOver) return
    this.#io.destroy()
    this.#finish({ by: 'transport', code: ErrorCode.NO_ERROR, detail })
  }

  /**
   * Opens a stream (client role). Returns null if `canRequest` is false.
   *
   * @throws {WaiterError} WTR_BAD_HEADER when a field breaks a rule; nothing was sent
   */
  request(fields: readonly HeaderField[], isEnd: boolean, handler: Http2StreamHandler): Http2Stream | null {
    if (!this.canRequest) return null
    const stream = new Http2Stream(this, this.#nextStreamId, null, handler)
    stream.isHeadRequest = fields.find(field => field.about.kind === FieldKind.METHOD)?.value === 'HEAD'
    stream.sendHead(fields, isEnd)
    this.#nextStreamId += 2
    this.#streams.add(stream)
    this.#timer.onStreamsChanged(this.#streams.size)
    return stream
  }

  /**
   * Shuts down gracefully: open streams finish, new ones are refused, and then the connection closes. A server first
   * announces the shutdown and waits until the peer has seen it (RFC 9113 §6.8), so that no request is lost.
   */
  shutdown(): void {
    if (this.#isOver || this.#draining !== Draining.NO) return
    const { output } = this.outbound
    if (this.role === 'client') {
      this.#drainFinally()
      return
    }
    this.#draining = Draining.ANNOUNCED
    output.writeGoaway(LAST_STREAM_ID, ErrorCode.NO_ERROR, '')
    output.writePing(false, DRAIN_PING, 0)
    this.outbound.schedule()
    this.#timer.onDrainAnnounced()
  }

  /** Closes the connection immediately, without GOAWAY. */
  destroy(detail: string): void {
    if (this.#isOver) return
    this.#io.destroy()
    this.#timer.release()
    this.#finish({ by: 'us', code: ErrorCode.CANCEL, detail })
  }

  // Callbacks from the timer.

  onHandshakeTimeout(): void {
    // A single-threaded backend may acknowledge our SETTINGS only after it has finished a request. So keep waiting
    // while requests are open; they have their own timeouts.
    if (this.role === 'client' && (this.#streams.size > 0 || this.settingsAcks.hasWaiters)) this.#timer.start()
    else this.fail(ErrorCode.SETTINGS_TIMEOUT, 'no SETTINGS or no acknowledgement in time')
  }

  onBlockTimeout(): void {
    this.fail(ErrorCode.ENHANCE_YOUR_CALM, 'the field block took too long')
  }

  onIdleTimeout(): void {
    if (this.settingsAcks.hasWaiters) this.#timer.extendIdle()
    else this.shutdown()
  }

  /** Checks periodically whether pending output is making progress. */
  onWatch(): void {
    if (this.outbound.isStalled()) {
      this.destroy('the peer takes no bytes')
      return
    }
    // The loop below resets streams whose peer has stopped reading. Skip it on connections to backends, where the code
    // that sent the request has its own timeout for a body that is not being read.
    if (this.role === 'client') return
    for (const stream of this.#streams.snapshot()) {
      const { sending } = stream
      const isStalled = sending.bytes > 0 && sending.watchedBytes === sending.sentBytes
      sending.watchedBytes = sending.bytes > 0 ? sending.sentBytes : -1
      if (!isStalled) continue
      const detail = 'the peer opens no window'
      stream.abort({ cause: 'stalled', code: ErrorCode.CANCEL, detail, isUnprocessed: false })
    }
  }

  onDrainGraceOver(): void {
    this.#drainFinally()
  }

  onLingerOver(): void {
    this.#timer.release()
    this.#io.destroy()
  }

  // Callbacks from `Inbound`.

  streamOf(streamId: number): Http2Stream | undefined {
    return this.#streams.get(streamId)
  }

  isIdle(streamId: number): boolean {
    const isOurs = (streamId & 1) === (this.role === 'client' ? 1 : 0)
    if (!isOurs) return streamId > this.#lastPeerStreamId
    return this.role === 'server' || streamId >= this.#nextStreamId
  }

  onPeerStream(streamId: number, fields: readonly HeaderField[], isEnd: boolean, excess: string): void {
    this.#lastPeerStreamId = streamId
    if (this.#draining === Draining.FINAL) {
      // Our last GOAWAY told the peer that this stream is not processed, so the peer retries it elsewhere.
      this.closedStreams.record(streamId, Ended.BY_US)
      return
    }
    this.#lastProcessedId = streamId
    const { concurrentStreamsMax, targetBytesMax } = this.limits
    if (this.#streams.size >= concurrentStreamsMax || this.outbound.unsentEnds.count > 4 * concurrentStreamsMax) {
      this.#refuseStream(streamId, ErrorCode.REFUSED_STREAM, 'too many streams')
      return
    }
    if (excess !== '') {
      this.#answer(streamId, sketchRequestHead(fields), isEnd, { status: 431, detail: excess })
      return
    }
    const allowsConnectProtocol = this.#allowsConnectProtocol
    const head = readRequestHead(fields, { targetBytesMax, allowsConnectProtocol, isEnd })
    if (!(head instanceof Http2RequestHead)) {
      if (head.status === 0) this.#refuseStream(streamId, ErrorCode.PROTOCOL_ERROR, head.detail)
      else this.#answer(streamId, head.head ?? new Http2RequestHead(fields), isEnd, head)
      return
    }
    const stream = this.#addPeerStream(streamId, head, isEnd)
    stream.handler = this.#owner.onRequest(stream, isEnd)
    if (!isEnd) stream.keepFullWindow()
    else if (!stream.isOver) stream.receiveEnd(null)
    if (this.#streams.size === concurrentStreamsMax) this.#owner.onStreamLimit?.()
  }

  onStreamFields(stream: Http2Stream, fields: readonly HeaderField[], isEnd: boolean, excess: string): void {
    if (excess !== '') {
      this.#malformed(stream, excess)
    } else if (stream.hasHead) {
      const fault = isEnd ? findTrailersFault(fields) : 'HEADERS without END_STREAM behind the head'
      if (fault !== '') this.#malformed(stream, fault)
      else stream.receiveEnd(fields)
    } else {
      this.#onResponse(stream, fields, isEnd)
    }
  }

  onPeerReset(stream: Http2Stream, code: number): void {
    if (this.role === 'server' && !this.allows('reset')) {
      this.fail(ErrorCode.ENHANCE_YOUR_CALM, 'too many streams cancelled')
      return
    }
    if (this.role === 'client' && code === ErrorCode.NO_ERROR && stream.isRemoteEnded) {
      stream.stopSending()
      return
    }
    const isUnprocessed = this.role === 'client' && code === ErrorCode.REFUSED_STREAM
    stream.abort({ cause: 'peer', code, detail: `the peer reset the stream: ${errorCodeName(code)}`, isUnprocessed })
  }

  onSettings(bytes: Buffer, start: number, end: number): void {
    const before = this.#peer.initialWindowBytes
    const fault = this.#peer.apply(bytes, start, end)
    if (fault !== null) {
      this.fail(fault.code, fault.detail)
      return
    }
    this.outbound.applyPeerSettings()
    // Acknowledge the peer's SETTINGS before sending DATA that relies on a larger window in them, because the peer
    // enforces its old settings until the acknowledgement arrives (RFC 9113 §6.5.3).
    this.outbound.output.writeSettingsAck()
    this.#noteControlFrame()
    const change = this.#peer.initialWindowBytes - before
    if (change === 0 || this.#changeWindows(change)) this.#owner.onCapacity()
  }

  onSettingsAck(): void {
    if (!this.settingsAcks.receive()) {
      this.fail(ErrorCode.PROTOCOL_ERROR, 'acknowledgement of SETTINGS that were not sent')
      return
    }
    this.#timer.onHandshakeDone(this.#streams.size)
    if (!this.settingsAcks.isPending) this.waitingStreams.onAcknowledged()
  }

  onPing(isAck: boolean, bytes: Buffer, start: number): void {
    if (!isAck) {
      this.outbound.output.writePing(true, bytes, start)
      this.#noteControlFrame()
    } else if (this.#draining === Draining.ANNOUNCED && DRAIN_PING.compare(bytes, start, start + 8) === 0) {
      this.#drainFinally()
    }
  }

  onGoaway(lastStreamId: number, code: number, debug: string): void {
    this.#hasPeerGoaway = true
    const detail = `the peer goes away: ${errorCodeName(code)} ${debug}`.trimEnd()
    if (this.role === 'client') {
      for (const stream of this.#streams.snapshot()) {
        if (stream.id > lastStreamId) stream.abort({ cause: 'peer', code, detail, isUnprocessed: true })
      }
    }
    if (this.#isOver) return
    this.#owner.onCapacity()
    this.#closeIfDone()
  }

  onWindowUpdate(streamId: number, increment: number): void {
    if (streamId === 0) {
      if (!this.outbound.widen(increment)) this.fail(ErrorCode.FLOW_CONTROL_ERROR, 'window beyond 2^31-1')
      return
    }
    const stream = this.#streams.get(streamId)
    if (stream === undefined || this.outbound.widenStream(stream.sending, increment)) return
    this.resetStream(streamId, ErrorCode.FLOW_CONTROL_ERROR, 'window beyond 2^31-1')
  }

  onBlockPending(isPending: boolean): void {
    this.#timer.onBlockPending(isPending, this.#streams.size)
  }

  allows(kind: FloodKind): boolean {
    return this.#guard.allows(kind)
  }

  writeConnectionWindow(increment: number): void {
    if (this.#isOver) return
    this.outbound.output.writeWindowUpdate(0, increment)
    this.outbound.schedule()
  }

  /** Resets a stream because of a protocol error of the peer. */
  resetStream(streamId: number, code: number, detail: string): void {
    this.#streams.get(streamId)?.abort({ cause: 'malformed', code, detail, isUnprocessed: false })
    this.#countReset()
  }

  /** Handles a connection error: sends GOAWAY, notifies every stream, and closes once the frame is sent. */
  fail(code: number, detail: string): void {
    if (this.#isOver) return
    this.outbound.output.writeGoaway(this.#lastProcessedId, code, detail)
    this.#sayFarewell({ by: 'us', code, detail })
  }

  // Callbacks from streams.

  creditConnection(bytes: number): void {
    this.#inbound.credit(bytes)
  }

  writeReset(streamId: number, code: number): void {
    this.outbound.output.writeReset(streamId, code)
    this.#noteControlFrame()
  }

  onStreamOver(stream: Http2Stream, isResetByUs: boolean): void {
    if (!this.#streams.delete(stream.id)) return
    this.closedStreams.record(stream.id, isResetByUs ? Ended.BY_US : Ended.BY_PEER)
    if (this.#isOver) return
    this.#timer.onStreamsChanged(this.#streams.size)
    if (this.role === 'client') this.#owner.onCapacity()
    this.#closeIfDone()
  }

  #onResponse(stream: Http2Stream, fields: readonly HeaderField[], isEnd: boolean): void {
    const head = readResponseHead(fields, isEnd)
    if (typeof head === 'string') {
      this.#malformed(stream, head)
      return
    }
    if (head.status < 200) {
      stream.interimCount += 1
      if (isEnd) this.#malformed(stream, '1xx response with END_STREAM')
      else if (stream.interimCount > this.limits.interimResponsesMax) this.#malformed(stream, 'too many 1xx responses')
      else stream.handler.onInterim(head)
      return
    }
    stream.receiveResponse(head)
    if (isEnd && !stream.isOver) stream.receiveEnd(null)
  }

  #addPeerStream(streamId: number, head: Http2RequestHead, isEnd: boolean): Http2Stream {
    const stream = new Http2Stream(this, streamId, head, NO_HANDLER)
    // Record the end of the request before `onRequest` runs, so that a response from within that callback ends the
    // stream instead of resetting it.
    stream.isRemoteEnded = isEnd
    this.#streams.add(stream)
    this.#timer.onStreamsChanged(this.#streams.size)
    return stream
  }

  /** Sends an error response that the engine generates itself. */
  #answer(streamId: number, head: Http2RequestHead, isEnd: boolean, { status, detail }: HeadFault): void {
    const stream = this.#addPeerStream(streamId, head, isEnd)
    this.#owner.onRefused(status, detail)
    const { fields, body } = this.#owner.renderRefusal?.(status, detail, head) ?? NO_PAGE
    const length = new HeaderField('content-length', String(body.length))
    stream.sendHead([new HeaderField(':status', String(status)), ...fields, length], body.length === 0)
    stream.sendData(body, 0, body.length)
    stream.end()
  }

  #refuseStream(streamId: number, code: number, detail: string): void {
    this.closedStreams.record(streamId, Ended.BY_US)
    this.#owner.onRefused(0, detail)
    this.writeReset(streamId, code)
    this.#countReset()
  }

  /**
   * Counts a stream reset toward the peer's rate limit, and closes the connection if a client exceeds it. Resets that
   * we send because of the peer's errors count like those that the peer sends.
   */
  #countReset(): void {
    if (this.role === 'server' && !this.allows('reset')) {
      this.fail(ErrorCode.ENHANCE_YOUR_CALM, 'too many streams reset')
    }
  }

  #malformed(stream: Http2Stream, detail: string): void {
    this.resetStream(stream.id, ErrorCode.PROTOCOL_ERROR, detail)
  }

  #changeWindows(change: number): boolean {
    for (const { sending } of this.#streams.snapshot()) {
      if (this.outbound.widenStream(sending, change)) continue
      this.fail(ErrorCode.FLOW_CONTROL_ERROR, 'SETTINGS_INITIAL_WINDOW_SIZE makes a window overflow')
      return false
    }
    return true
  }

  #noteControlFrame(): void {
    this.outbound.schedule()
    this.outbound.unsentControlFrames.add()
  }

  #drainFinally(): void {
    if (this.#isOver || this.#draining === Draining.FINAL) return
    this.#draining = Draining.FINAL
    this.outbound.output.writeGoaway(this.#lastProcessedId, ErrorCode.NO_ERROR, '')
    this.outbound.schedule()
    this.#timer.onDrainFinal(this.#streams.size)
    this.#closeIfDone()
  }

  #closeIfDone(): void {
    if (this.#isOver || this.#streams.size > 0) return
    const by = this.#draining === Draining.FINAL ? 'us' : 'peer'
    if (by === 'us' || this.#hasPeerGoaway) this.#sayFarewell({ by, code: ErrorCode.NO_ERROR, detail: 'drained' })
  }

  /** Sends the pending output and FIN, then gives the peer some time to read it. */
  #sayFarewell(end: Http2ConnectionEnd): void {
    this.#isOver = true
    this.#reader.stop()
    this.outbound.flush()
    this.#io.endWriting()
    this.#timer.onFarewell()
    this.#finish(end)
  }

  #finish(end: Http2ConnectionEnd): void {
    this.#isOver = true
    this.#reader.stop()
    this.outbound.close()
    const reset: StreamReset = { cause: 'connection', code: end.code, detail: end.detail, isUnprocessed: false }
    for (const stream of this.#streams.snapshot()) stream.abort(reset)
    this.#owner.onClosed(end)
    this.settingsAcks.close()
  }
}
