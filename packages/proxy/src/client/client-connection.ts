import type { Socket } from 'node:net'
import type { Greet } from '../contract/greeting.ts'
import { WEIGHTS } from '../engine/chores.ts'
import type { EngineContext } from '../engine/engine-context.ts'
import { renderRefusal } from '../engine/own-response.ts'
import { type HeadScanner, Scan } from '../h1/head-scanner.ts'
import { H1RequestHead, type HeadRefusal, readRequestHead } from '../h1/request-head.ts'
import { guessPreface } from '../h2/index.ts'
import { ClientSocket, type SocketListener } from '../sockets/client-socket.ts'
import { InputBuffer } from '../sockets/input-buffer.ts'
import { WheelTimer } from '../time/timer-wheel.ts'
import type { BodyPeek, BodySink } from './body-sink.ts'
import type { ConnectionOwner } from './connection-owner.ts'
import type { ExchangeSide } from './exchange-side.ts'
import { GreetingReader, isGreeting } from './greeting-reader.ts'
import { type ChunkWriter, CONTINUE, HalfCloseProbe } from './half-close-probe.ts'
import { ReadAhead } from './read-ahead.ts'
import { RequestBody } from './request-body.ts'

/**
 * How often the linger timeout (2 s by default) may be extended while a closing connection still receives input. The
 * total matches nginx's `lingering_time`.
 */
const LINGER_ROUNDS_MAX = 15

/**
 * Decides what a client's FIN means when no probe bytes can be sent to test whether the client is still reading. A FIN
 * within this time of the request's start means that the client has only finished sending. A later FIN means that it
 * has disconnected.
 */
const FINISHING_MS_MAX = 1_000

/** An HTTP/1.1 client connection. It parses request heads and serves one request at a time, in pipeline order. */
export class ClientConnection implements SocketListener {
  readonly context: EngineContext
  readonly body: RequestBody
  readonly #owner: ConnectionOwner
  readonly #socket: ClientSocket
  readonly #timer: WheelTimer
  readonly #input = new InputBuffer()
  /** The parser of an incomplete request head. It is borrowed from a pool. */
  #scanner: HeadScanner | null = null
  #minorVersion = 1
  #side: ExchangeSide | null = null
  #peek: BodyPeek | null = null
  #readAhead: ReadAhead | null = null
  #isPumping = false
  #isTunnel = false
  #isLingering = false
  /** How often the linger timeout of a closing connection has been extended. */
  #lingerRounds = 0
  #hasSwallowed = false
  #isClosed = false
  #hasHalfClosed = false
  #hasSentInterim = false
  #probe: HalfCloseProbe | null = null
  /** When the last request or its head began, or else when the connection was accepted. */
  #begunAtTick: number
  #lastWritableLength = 0
  /** True until the first request arrives. */
  #isFirst = true
  #greeting: GreetingReader | undefined
  /** Whether the first byte of the final response has been written. */
  hasResponseStarted = false
  /** Whether the connection may be reused after this request. */
  keepAlive = false
  /** Set if the current response is chunked. */
  chunks: ChunkWriter | null = null

  /**
   * @param socket must allow half-open connections, and must be paused if `readsStatically` is true
   * @param readsStatically whether it is a plain TCP socket that may read straight into the one buffer that all sockets
   * share. Other sockets deliver their input through Node's `'data'` events, which allocate a buffer per read.
   */
  constructor(owner: ConnectionOwner, socket: Socket, readsStatically: boolean) {
    this.#owner = owner
    this.context = owner.context
    const { limits, wheel, readBuffer } = this.context
    this.#timer = new WheelTimer(wheel, () => this.#onTimer())
    this.#timer.arm(limits.clientIdleTimeoutMs)
    this.#begunAtTick = wheel.currentTick
    this.body = new RequestBody(limits, wheel, this.#timer)
    this.#socket = new ClientSocket(socket, this, readsStatically ? readBuffer : null)
  }

  get remoteAddress(): string {
    return this.#socket.remoteAddress
  }

  get localPort(): number {
    return this.#socket.localPort
  }

  get isSecure(): boolean {
    return this.#socket.isSecure
  }

  get writableLength(): number {
    return this.#socket.writableLength
  }

  get bufferedBytes(): number {
    return this.#socket.bufferedBytes + this.#input.length
  }

  #isReading(): boolean {
    return !this.#isLingering && !this.#isClosed
  }

  /** The memory of the input that nothing has consumed yet. */
  get heldBytes(): number {
    return this.#input.capacity + this.#socket.pausedBytesMax
  }

  /** A connection that has been closed on our side goes first, and one with an unsent response goes last. */
  get idleRank(): number | undefined {
    if (this.#side !== null) return undefined
    if (this.#socket.writableLength > 0) return Number.MAX_SAFE_INTEGER
    return this.#isLingering ? -1 : this.#begunAtTick
  }

  get requests(): readonly ExchangeSide[] {
    return this.#side === null ? [] : [this.#side]
  }

  /** A client that has been sent nothing for its request has nothing to acknowledge, and TCP keep-alive watches it. */
  get oldestRequest(): object | null {
    return this.hasResponseStarted || this.#hasSentInterim || this.#probe !== null ? this.#side : null
  }

  get socket(): ClientSocket {
    return this.#socket
  }

  writeText(text: string): void {
    // Interim responses show that the backend is alive, so they restart the idle timeout.
    if (!this.hasResponseStarted) {
      this.body.noteLife()
      this.#hasSentInterim = true
    }
    this.#socket.writeText(this.#probe === null ? text : this.#withoutLetters(text))
  }

  /** Writes without a copy. The caller must not modify `bytes` until they are sent. */
  writeBytes(bytes: Uint8Array): void {
    this.#socket.writeBytes(bytes)
  }

  /** Writes optional text and bytes in one system call. See `ClientSocket.writePair`. */
  writePair(text: string, bytes: Uint8Array, onSent?: (error?: Error | null) => void): void {
    this.#socket.writePair(this.#probe === null ? text : this.#withoutLetters(text), bytes, onSent)
  }

  /**
   * Removes the first characters of a status line if they have already been sent. The proxy sends them early, one at a
   * time, to test whether an HTTP/1.0 client that sent FIN is still connected.
   */
  #withoutLetters(text: string): string {
    const { letters } = this.#probe!
    if (letters === 0) return text
    this.#probe = null
    return text.slice(letters)
  }

  /** Writes one chunk of a chunked response. */
  writeChunk(bytes: Uint8Array): void {
    this.#socket.writeChunk(bytes)
  }

  /** Sends `100 Continue` to a client that waits for it, at most once. */
  sendContinue(): void {
    if (!this.body.awaitsContinue || this.hasResponseStarted) return
    this.body.hasSentContinue = true
    this.writeText(CONTINUE)
  }

  /** Streams the request body to `sink`, starting with the buffered bytes. */
  attachSink(sink: BodySink): void {
    this.body.attach(sink)
    if (this.#isPumping) {
      while (this.body.feed(this.#input));
      return
    }
    this.#pump()
    // The buffered body may have filled the input buffer and paused the socket, so check whether to resume.
    this.#updateFlow()
  }

  detachSink(): void {
    this.body.detach()
  }

  /** Reports the first octet of the body without consuming it. */
  peekBody(peek: BodyPeek): void {
    this.#peek = peek
    this.sendContinue()
    this.#timer.arm(this.context.limits.bodyIdleTimeoutMs)
    this.#showFirstOctet()
  }

  /** Pauses delivery of the body until `releaseBody`. The socket is paused once the input buffer is full. */
  holdBody(): void {
    if (this.#isTunnel) this.#socket.pause()
    else this.body.hold()
  }

  releaseBody(): void {
    if (this.#isTunnel) this.#socket.resume()
    if (this.#isTunnel || !this.body.release()) return
    this.#pump()
    this.#updateFlow()
  }

  /** Switches to tunnel mode. All buffered and future input goes to the exchange unparsed. */
  enterTunnel(): void {
    this.#isTunnel = true
    this.hasResponseStarted = true
    this.keepAlive = false
    this.#timer.disarm()
    this.#endReadAhead()
    this.#pump()
  }

  endWriting(): void {
    this.#socket.endWriting()
  }

  /**
   * Decides whether the connection stays open after the response that is about to start. The decision is final, because
   * the response headers announce it.
   */
  settleKeepAlive(isFramed: boolean): boolean {
    if (!isFramed || this.context.refusesKeepAlive || !this.body.canBeSkipped()) this.keepAlive = false
    return this.keepAlive
  }

  /**
   * Ends the current exchange. Then reads the next request, discards the rest of this one, or closes the connection.
   */
  finishExchange(): void {
    if (this.#side === null) return
    this.#side = null
    this.#peek = null
    this.context.activeExchanges -= 1
    this.detachSink()
    if (!this.keepAlive || (this.#hasHalfClosed && this.#input.length === 0)) {
      this.#linger()
      return
    }
    if (this.body.isComplete) {
      this.#awaitHead()
    } else {
      this.body.startDiscarding()
      this.#timer.arm(this.context.limits.headTimeoutMs)
    }
    this.#pump()
    // No bytes follow the client's FIN, so a partial head or body can never be completed.
    if (this.#hasHalfClosed && this.#side === null) this.#linger()
    else this.#updateFlow()
  }

  /** Sends an error response for an invalid request, and closes the connection. */
  refuse(status: number, message: string, head: H1RequestHead | null): void {
    this.context.counts.refusedTotal += 1
    this.keepAlive = false
    const { text, body } = renderRefusal(this.context, { status, message, head })
    if (head?.method === 'HEAD') this.writeText(text)
    else this.writePair(text, body)
    if (head === null) {
      const { remoteAddress, localPort } = this
      this.context.onRefusal?.({ status, message, remoteAddress, localPort })
    }
    this.#leaveExchange()
    this.#linger()
  }

  /** Aborts the response so that the client notices. A clean close could make a truncated response look complete. */
  breakOff(isCloseDelimited: boolean): void {
    this.#leaveExchange()
    if (isCloseDelimited) this.#socket.reset()
    else this.#socket.destroySoon()
    if (isCloseDelimited || this.#socket.writableLength === 0) this.destroy()
    else this.#linger()
  }

  /** Closes the connection immediately. */
  destroy(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#timer.release()
    this.#input.clear()
    this.#endReadAhead()
    this.body.detach()
    this.#socket.destroy()
    this.#owner.forget(this)
    const side = this.#leaveExchange()
    side?.onGone()
    this.#returnScanner()
  }

  onBytes(bytes: Buffer, length: number): void {
    if (!this.#isReading()) {
      this.#hasSwallowed = true
      return
    }
    if (this.#isTunnel) {
      this.#side?.onTunnelBytes(bytes.subarray(0, length))
      return
    }
    const { heldBytes } = this
    this.#input.lend(bytes, length)
    this.#pump()
    this.#input.keepLent()
    this.#updateFlow()
    if (this.#input.length > 0) this.context.shares.noteGrowth('memory', Math.max(0, this.heldBytes - heldBytes))
  }

  onDrain(): void {
    if (this.#side !== null) {
      this.#side.onDrain()
      return
    }
    this.#pump()
    this.#updateFlow()
  }

  onGone(): void {
    this.destroy()
  }

  /** Closes an idle connection, or marks a busy one to close after its response. */
  drain(): void {
    if (this.#isTunnel) this.#side?.onTunnelDrain()
    if (this.#side !== null || this.#input.length > 0) return
    this.#socket.flush()
    if (this.#socket.writableLength > 0) this.#linger()
    else this.destroy()
  }

  #leaveExchange(): ExchangeSide | null {
    const side = this.#side
    if (side === null) return null
    this.#side = null
    this.#peek = null
    this.detachSink()
    this.context.activeExchanges -= 1
    return side
  }

  #pump(): void {
    if (this.#isPumping) return
    this.#isPumping = true
    try {
      while (this.#step());
    } finally {
      this.#isPumping = false
    }
  }

  /** Processes some input. Returns false if no progress is possible now. */
  #step(): boolean {
    if (!this.#isReading() || this.#input.length === 0) return false
    if (this.#isTunnel) {
      const { bytes, start, end } = this.#input
      this.#input.clear()
      this.#side?.onTunnelBytes(bytes.subarray(start, end))
      return false
    }
    if (this.body.isDiscarding) return this.#discard()
    if (this.#side !== null) return this.#showFirstOctet() || this.body.feed(this.#input)
    // A client that pipelines gets no further response until it has read the earlier ones.
    return this.#socket.writableLength <= this.context.limits.writeBufferBytesMax && this.#readHead()
  }

  /**
   * Passes the first body byte to a pending `peekBody` callback. Returns false if there is no callback or no byte yet.
   */
  #showFirstOctet(): boolean {
    const peek = this.#peek
    const octet = peek === null ? null : this.body.firstOctet(this.#input)
    if (peek === null || octet === null) return false
    this.#peek = null
    this.#timer.disarm()
    peek(octet)
    return true
  }

  /** Pauses the socket while unread input exceeds its limit, and resumes it afterwards. */
  #updateFlow(): void {
    if (this.#isClosed || this.#isTunnel) return
    if (this.#readAhead !== null) this.#updateReadAhead(this.#readAhead)
    else if (this.#input.length === 0 || !this.body.isInputFull(this.#input.length)) this.#socket.resume()
    else this.#pause()
  }

  #pause(): void {
    this.#socket.pause()
    if (this.body.isWaiting) this.#readAhead = new ReadAhead(this.context, this.body, this.#input, this.#socket)
  }

  #updateReadAhead(readAhead: ReadAhead): void {
    if (!readAhead.isDone) {
      readAhead.updateFlow()
      return
    }
    this.#endReadAhead()
    this.#updateFlow()
    // The end of the body has stopped the timer, but a client whose FIN came before that must still be probed.
    if (this.#probe !== null && this.#side !== null) this.#timer.arm(this.context.limits.halfCloseProbeMs)
  }

  #endReadAhead(): void {
    this.#readAhead?.release()
    this.#readAhead = null
  }

  #awaitHead(): void {
    this.#timer.arm(this.context.limits.clientIdleTimeoutMs)
  }

  #returnScanner(): void {
    if (this.#scanner === null) return
    this.context.returnScanner(this.#scanner)
    this.#scanner = null
  }

  #readHead(): boolean {
    const input = this.#input
    const { greet } = this.context
    if (this.#isFirst && greet !== undefined && isGreeting(input, this.#socket)) return this.#readGreeting(greet)
    this.#scanner ??= this.context.takeScanner()
    const scanner = this.#scanner
    const wasInside = scanner.isInside
    const result = scanner.scan(input.bytes, input.start, input.end)
    if (result === Scan.MORE) {
      // The timeout starts once per head, so a client that sends single bytes gets no extra time.
      if (wasInside || !scanner.isInside) return false
      this.#timer.arm(this.context.limits.headTimeoutMs)
      this.#begunAtTick = this.context.wheel.currentTick
      return false
    }
    if (result === Scan.BAD) {
      this.#onBadHead(scanner, wasInside)
      return false
    }
    const head = readRequestHead(input.bytes, input.start, scanner)
    if (!(head instanceof H1RequestHead)) {
      const refusal: HeadRefusal = head
      this.refuse(refusal.status, refusal.message, null)
      return false
    }
    input.consumeTo(input.start + scanner.headEnd)
    this.#returnScanner()
    this.#begin(head)
    return true
  }

  #readGreeting(greet: Greet): boolean {
    this.#greeting ??= new GreetingReader(greet, this.#socket, (status, text) => this.refuse(status, text, null))
    return this.#greeting.read(this.#input)
  }

  /** Handles an invalid request head, which may also be the (partial) connection preface of an HTTP/2 client. */
  #onBadHead(scanner: HeadScanner, wasInside: boolean): void {
    const input = this.#input
    const { bytes, start, end } = input
    const guess = this.#isFirst ? guessPreface(bytes, start, end) : 'not-h2'
    if (guess === 'not-h2') {
      this.refuse(scanner.errorStatus, scanner.errorMessage, null)
      return
    }
    if (guess === 'more') {
      if (!wasInside) this.#timer.arm(this.context.limits.headTimeoutMs)
      return
    }
    // The HTTP/2 connection takes over the socket and the buffered input, so this connection ends.
    this.#isClosed = true
    this.#timer.release()
    this.#returnScanner()
    this.#owner.becomeHttp2(this, this.#socket).receive(bytes, start, end)
    input.clear()
  }

  #begin(head: H1RequestHead): void {
    const { context } = this
    this.#isFirst = false
    this.#timer.disarm()
    this.body.begin(head)
    this.#minorVersion = head.minorVersion
    this.hasResponseStarted = false
    this.#hasSentInterim = false
    this.keepAlive = head.keepAlive
    this.chunks = null
    this.#probe = null
    this.#begunAtTick = context.wheel.currentTick
    context.counts.requestsTotal += 1
    context.activeExchanges += 1
    const side = this.#owner.createExchange(this, head)
    this.#side = side
    this.#owner.startExchange(side)
    if (this.#hasHalfClosed && this.#side === side) this.#onNothingMore()
  }

  /** Discards more of an unread request body. Returns true when the body has ended. */
  #discard(): boolean {
    const discarded = this.body.discard(this.#input)
    if (discarded === 'done') this.#awaitHead()
    else if (discarded === 'too-much') this.#linger()
    return discarded === 'done'
  }

  /** Only an idle connection may wait for its turn. For a request or a tunnel, the moment of the FIN has a meaning. */
  onEndOfInput(): void {
    const isIdle = this.#side === null && !this.#isLingering
    if (isIdle) this.context.chores.add(WEIGHTS.connection, () => this.#endInput())
    else this.#endInput()
  }

  #endInput(): void {
    if (this.#isClosed) return
    this.#hasHalfClosed = true
    // The client has sent FIN, so no more of the body can arrive. Shorten the body's idle timeout: from now on, its
    // timer only serves to check whether the remaining input has been read.
    this.body.patienceMs = this.context.limits.halfCloseProbeMs
    if (this.#isTunnel) {
      this.#side?.onTunnelEnd()
      return
    }
    if (this.#side === null) {
      if (!this.#isLingering) this.#linger()
      return
    }
    this.#onNothingMore()
  }

  /** Handles the end of the client's input while a request is in progress. */
  #onNothingMore(): void {
    const { wheel, limits } = this.context
    // Testing whether a client that sent FIN is still connected takes a few harmless extra bytes. They cannot be
    // inserted into a response body that has a fixed length or that ends when the connection closes.
    const isAskable = !this.hasResponseStarted || this.chunks !== null || this.#input.length > 0
    const hasLeft = !isAskable && wheel.msSince(this.#begunAtTick) > FINISHING_MS_MAX
    if (hasLeft || this.body.isCutShort(this.#input.length)) {
      this.destroy()
    } else if (this.#probe === null) {
      this.#probe = new HalfCloseProbe(limits.halfCloseProbeMs)
      this.#inTurn(() => {
        this.#sendProbe()
        // The next write shows the RST. It follows at the next tick, because the request may be about to get a slot.
        const isWaiting = this.#minorVersion > 0 && !this.hasResponseStarted && this.body.isComplete
        if (isWaiting && !this.#isClosed) this.#timer.arm(0)
      })
    }
  }

  /** Probes as a chore, because thousands of clients may leave at once. The probe is void once its request has ended. */
  #inTurn(probe: () => void): void {
    const side = this.#side
    this.context.chores.add(WEIGHTS.probe, () => {
      if (this.#side === side) probe()
    })
  }

  #sendProbe(): void {
    const probe = this.#probe
    if (probe === null || (this.hasResponseStarted && this.chunks === null)) return
    const text = this.chunks === null ? probe.beforeResponse(this.#minorVersion) : probe.amidChunks(this.chunks)
    if (text !== '') this.#socket.writeProbe(text)
    if (!this.#isClosed) this.#timer.arm(probe.nextDelayMs())
  }

  #onTimer(): void {
    const pending = this.#socket.writableLength
    // A client that is still reading its last response is slow, not idle, so its timeout is extended.
    const isTaking = this.#side === null && pending > 0 && pending !== this.#lastWritableLength
    this.#lastWritableLength = pending
    if (this.#isLingering) {
      // Keep lingering while the client sends, because most clients read the response only after they have finished
      // sending.
      const isSending = this.#hasSwallowed && this.#lingerRounds < LINGER_ROUNDS_MAX
      this.#lingerRounds += 1
      this.#hasSwallowed = false
      if (isTaking || isSending) this.#armLinger()
      else this.destroy()
    } else if (isTaking) {
      this.#timer.arm(this.context.limits.clientIdleTimeoutMs)
    } else if (this.#side !== null) {
      this.#onExchangeTimer()
    } else if (this.body.isDiscarding) {
      this.destroy()
    } else if (this.#scanner?.isInside !== true) {
      // A request may have arrived while this process was busy. Closing the connection now would lose it. The timer is
      // for empty lines, which begin no request.
      this.#timer.arm(0)
      if (pending > 0 || !this.#socket.readNow()) this.destroy()
    } else {
      this.refuse(408, 'the request head took too long', null)
    }
  }

  #onExchangeTimer(): void {
    const { body } = this
    const { sink } = body
    const peek = this.#peek
    if (peek !== null) {
      this.#peek = null
      peek(undefined)
      return
    }
    if (this.#hasHalfClosed) {
      if (sink !== null && !body.isHeld && body.isCutShort(this.#input.length)) this.destroy()
      else this.#inTurn(() => this.#sendProbe())
      return
    }
    // The body timeout does not apply once the response has begun, because the stream idle timeout then covers both
    // directions.
    if (sink === null || body.isComplete || this.hasResponseStarted) return
    if (body.isHeld || body.awaitsContinue) body.noteLife()
    else sink.onRequestStalled()
  }

  /** Sends FIN and discards input for a while. Closing with unread input would send RST and lose the last response. */
  #linger(): void {
    if (this.#isClosed || this.#isLingering) return
    this.#isLingering = true
    this.#input.clear()
    this.#endReadAhead()
    this.#socket.resume()
    this.#socket.endWriting()
    this.#armLinger()
  }

  #armLinger(): void {
    this.#lastWritableLength = this.#socket.writableLength
    this.#timer.arm(this.context.limits.lingerTimeoutMs)
  }
}
