import { isEventStream } from '@waiter/base'
import type { ForwardTarget } from '../contract/exchange.ts'
import type { AbandonedOutcome, ClientPhase, FailureReason, NotSentReason, Outcome } from '../contract/outcome.ts'
import type { EngineContext } from '../engine/engine-context.ts'
import { ErrorCode, type HeaderField } from '../h2/index.ts'
import { UNREACHABLE } from '../sockets/upstream-socket.ts'
import { getterOver } from './fields.ts'
import type {
  RelayBodySink,
  RelayClient,
  RelayFailure,
  RelayHead,
  RelayResponse,
  RelayUpstream,
  RelayUpstreamHandler,
} from './sides.ts'
import { Tunnel, type TunnelEnd } from './tunnel.ts'

const IDEMPOTENT_METHODS = new Set(['GET', 'HEAD', 'OPTIONS', 'PUT', 'DELETE', 'TRACE'])

/**
 * How long to wait for the backend's `100 Continue`. A server that supports `Expect` responds immediately. With other
 * servers the client would wait for its own timeout, which is one second in curl.
 */
const CONTINUE_PATIENCE_MS = 300

/** The interval at which `ForwardTarget.onProgress` is called while a body is flowing. */
const PROGRESS_MS = 10_000

/** How often to check whether an upload without a time limit has ended, so that the response timeout can start. */
const UPLOAD_CHECK_MS = 1_000

/**
 * How long to wait for a backend to end an event stream after the stream's client has become unreachable. The wait is
 * limited, because an idle stream may never write or close, and so never notice.
 */
const VANISHED_STREAM_WAIT_MS = 15_000

const Stage = { CONNECTING: 0, WAITING: 1, STREAMING: 2, TUNNEL: 3, OVER: 4 } as const

/** The part of an exchange that its relay uses. */
export interface RelayOwner {
  readonly head: { readonly method: string }
  readonly context: EngineContext
  /** Whether the client stopped acknowledging packets without closing its connection. */
  readonly hasClientVanished: boolean
  /** Called when the relay ends, before it reports its outcome. */
  onForwardingOver(isExchangeOver: boolean): void
}

/**
 * One `forward()`: relays one request to one backend and its response back, and reports exactly one outcome.
 *
 * This class handles stages, timeouts, retries, back-pressure and termination. The client side and the upstream side
 * move the bytes, and there is a pair of them for each combination of protocols. Request and response never wait for
 * each other.
 */
export class Relay<Response = RelayResponse> implements RelayBodySink, RelayUpstreamHandler<Response> {
  readonly #owner: RelayOwner
  readonly #client: RelayClient<Response>
  readonly #target: ForwardTarget
  /** The maximum of unsent bytes for one side. Above it, reading from the other side is paused. */
  readonly #bufferBytesMax: number
  /** The idle timeout, in both directions, while the response body streams. */
  #streamIdleTimeoutMs: number
  #upstream!: RelayUpstream
  #stage: number = Stage.CONNECTING
  #status = 0
  /** Whether the request was already resent because its backend connection was dead. That is allowed only once. */
  #hasReplaced = false
  /** Whether the request may have reached the backend over a connection that then died and was replaced. */
  #mayHaveArrived = false
  /**
   * Whether the request has already been retried after it may have reached a backend. Only one such retry is allowed.
   */
  #isRepeated: boolean
  #hasSent = false
  #hasResponseBody = false
  #lastPendingBytes = 0
  /** The timer wheel's tick from which the interval until the next `onProgress` call is measured. */
  #untoldSinceTick: number
  /** Whether the timer is waiting for the backend to read pending body bytes. */
  #isUploadWatched = false
  #tunnel: Tunnel | null = null

  constructor(owner: RelayOwner, client: RelayClient<Response>, target: ForwardTarget, bufferBytesMax: number) {
    this.#owner = owner
    this.#client = client
    this.#target = target
    this.#bufferBytesMax = bufferBytesMax
    this.#streamIdleTimeoutMs = target.streamIdleTimeoutMs
    this.#isRepeated = target.isRepeated === true
    this.#untoldSinceTick = owner.context.wheel.currentTick
  }

  /** True once the client has seen a byte of the response. */
  get hasResponse(): boolean {
    return this.#stage === Stage.STREAMING || this.#stage === Stage.TUNNEL
  }

  start(upstream: RelayUpstream): void {
    this.#upstream = upstream
    upstream.start(this.#mayRepeat() && this.#client.isRequestComplete)
  }

  /** Aborts the relay at the owner's request. */
  cancel(): void {
    this.#client.closeBody()
    this.#abandon({ kind: 'aborted' }, false)
  }

  onClientGone(): void {
    if (this.#tunnel !== null) this.#tunnel.finish('client')
    else this.#abandon({ kind: 'client-gone', phase: this.#clientPhase() }, true)
  }

  /** Called when the engine has reset the client's stream because the client stopped reading. */
  onClientStalled(): void {
    this.#abandon({ kind: 'client-stalled', phase: this.#clientPhase() }, true)
  }

  onClientDrain(): void {
    if (!this.#isOver()) this.#upstream.resume()
  }

  onClientTunnelBytes(bytes: Buffer): void {
    this.#tunnel?.passToBackend(bytes, 0, bytes.length)
  }

  onClientTunnelEnd(): void {
    this.#tunnel?.halfClose('client')
  }

  /** Closes an upgraded connection according to its protocol. */
  drainTunnel(): void {
    this.#tunnel?.close('drain')
  }

  // Callbacks for the client's request body.

  onRequestBody(bytes: Buffer, start: number, end: number): void {
    if (this.#isOver()) return
    if (this.#tunnel !== null) {
      this.#tunnel.passToBackend(bytes, start, end)
      return
    }
    this.#upstream.sendBody(bytes, start, end)
    // `sendBody` may have failed and ended the relay.
    if (this.#isOver()) return
    const { pendingBytes } = this.#upstream
    if (pendingBytes > this.#bufferBytesMax) this.#client.holdBody()
    // Each write to the backend restarts its timeout. While the backend is not reading the request body, a shorter
    // timeout applies, because we stop reading from the client meanwhile and would not notice its disconnect.
    const isWaiting = this.#stage === Stage.WAITING
    if (isWaiting) {
      this.#isUploadWatched = pendingBytes > 0
      this.#lastPendingBytes = pendingBytes
    }
    if (!isWaiting) this.#upstream.arm(this.#streamIdleTimeoutMs)
    else this.#upstream.arm(pendingBytes === 0 ? this.#target.responseTimeoutMs : this.#uploadCheckMs())
    this.#noteProgress()
  }

  #uploadCheckMs(): number {
    return Number.isFinite(this.#streamIdleTimeoutMs) ? this.#streamIdleTimeoutMs : UPLOAD_CHECK_MS
  }

  #noteProgress(): void {
    const { wheel } = this.#owner.context
    if (wheel.msSince(this.#untoldSinceTick) < PROGRESS_MS) return
    this.#untoldSinceTick = wheel.currentTick
    this.#target.onProgress?.()
  }

  onRequestEnd(trailers: readonly HeaderField[] | null): void {
    if (this.#tunnel !== null) this.#tunnel.halfClose('client')
    else if (!this.#isOver()) {
      this.#target.onRequestSent?.()
      this.#upstream.sendEnd(trailers)
    }
  }

  onRequestMalformed(detail: string): void {
    this.#failClient(400, detail, { kind: 'client-malformed', detail })
  }

  onRequestStalled(): void {
    this.#failClient(408, 'the request body took too long', { kind: 'client-stalled', phase: 'request-body' })
  }

  // Callbacks for the backend's response.

  onConnected(): void {
    this.#target.onConnected?.()
    this.#stage = Stage.WAITING
    if (this.#mayHaveArrived) this.#isRepeated = true
    this.#upstream.arm(this.#target.responseTimeoutMs)
    try {
      this.#upstream.sendHead()
    } catch (error) {
      // The head could not be sent: it is valid in the client's protocol but not in the backend's, so reject the
      // request.
      this.onRequestMalformed((error as Error).message)
      return
    }
    if (this.#client.isRequestComplete) return
    if (this.#hasSent) this.#client.releaseBody()
    else this.#client.openBody(this)
    this.#hasSent = true
    if (this.#isOver()) return
    this.#client.continueIfKept()
    if (this.#client.awaitsContinue) this.#upstream.arm(CONTINUE_PATIENCE_MS)
  }

  onInterim(head: RelayHead<Response>): void {
    if (this.#stage === Stage.WAITING) this.#client.writeInterim(head.render(null))
  }

  onHead(head: RelayHead<Response>): void {
    if (head.status === 101) {
      this.#failBeforeResponse('unexpected-upgrade', 'status 101 without an upgrade that was asked for')
      return
    }
    if (!this.#beginResponse(head, head.status)) return
    this.#client.writeHead(head.render(this.#target))
    this.#upstream.arm(this.#streamIdleTimeoutMs)
  }

  onUpgraded(head: RelayHead<Response>, upgradeProtocol: string): void {
    // The owner sees every successful upgrade as status 101, whichever protocols are used.
    if (!this.#beginResponse(head, 101)) return
    const { context } = this.#owner
    const { tunnelIdleTimeoutMs, streamIdleTimeoutMs } = this.#target
    this.#stage = Stage.TUNNEL
    this.#tunnel = new Tunnel({
      client: this.#client,
      upstream: this.#upstream,
      context,
      idleTimeoutMs: tunnelIdleTimeoutMs ?? streamIdleTimeoutMs,
      bufferBytesMax: this.#bufferBytesMax,
      protocol: upgradeProtocol,
      onTraffic: () => this.#target.onTunnelTraffic?.(),
      onEnd: (end, isClean) => this.#onTunnelOver(end, isClean),
    })
    this.#client.openTunnel(head.render(this.#target), upgradeProtocol)
    if (context.isDraining) this.#tunnel.close('drain')
  }

  onBody(bytes: Buffer, start: number, end: number): void {
    if (!this.#hasResponseBody && this.#stage === Stage.STREAMING && end > start) {
      this.#hasResponseBody = true
      this.#target.onResponseBody?.()
    }
    if (this.#stage === Stage.STREAMING) this.#client.writeBody(bytes, start, end)
    else this.#tunnel?.passToClient(bytes, start, end)
  }

  onReadDone(): void {
    if (this.#stage !== Stage.STREAMING) return
    const { pendingBytes } = this.#client
    this.#upstream.arm(this.#streamIdleTimeoutMs)
    this.#noteProgress()
    if (pendingBytes > this.#bufferBytesMax) {
      this.#lastPendingBytes = pendingBytes
      this.#upstream.pause()
    }
  }

  onEnd(trailers: readonly HeaderField[] | null): void {
    if (this.#tunnel !== null) {
      this.#tunnel.halfClose('upstream')
      return
    }
    if (this.#stage !== Stage.STREAMING) return
    if (trailers !== null) this.#target.onResponseTrailers?.(getterOver(trailers))
    if (this.#isOver()) return
    this.#client.writeEnd(trailers)
    this.#complete()
  }

  onDrain(): void {
    this.#client.releaseBody()
  }

  onBroken(failure: RelayFailure): void {
    switch (this.#stage) {
      case Stage.CONNECTING:
        this.#onNoConnection(failure.kind === 'refused' ? 'refused' : 'connect-error', failure.detail)
        return
      case Stage.WAITING:
        this.#onUnanswered(failure)
        return
      case Stage.STREAMING:
        this.#failMidResponse(failure)
        return
      default:
        this.#tunnel?.finish('upstream')
    }
  }

  onTimeout(): void {
    switch (this.#stage) {
      case Stage.CONNECTING:
        this.#onNoConnection('connect-timeout', 'ETIMEDOUT')
        return
      case Stage.WAITING:
        this.#onResponseTimer()
        return
      case Stage.STREAMING:
        this.#onStreamTimer()
        return
      default:
        this.#tunnel?.onTimeout()
    }
  }

  #isOver(): boolean {
    return this.#stage === Stage.OVER
  }

  /** Whether the request may be retried even if the backend has already received it (RFC 9110 §9.2.2). */
  #mayRepeat(): boolean {
    return !this.#isRepeated && this.#isIdempotent()
  }

  #isIdempotent(): boolean {
    return IDEMPOTENT_METHODS.has(this.#owner.head.method)
  }

  /** Notifies the owner of the response head. Returns false if the owner ended the exchange in its callback. */
  #beginResponse(head: RelayHead<Response>, status: number): boolean {
    this.#status = status
    this.#stage = Stage.STREAMING
    this.#target.onResponseHead?.(status, head.get, head.fieldCount)
    if (this.#target.isDeclined === true) this.#report({ kind: 'declined' }, false)
    return !this.#isOver()
  }

  // Handling of backend failures.

  #onNoConnection(reason: NotSentReason, code: string): void {
    const hasBeenSent = this.#mayHaveArrived || this.#client.hasBodyBeenTaken
    if (hasBeenSent) this.#failBeforeResponse('closed', `${code} when the request was repeated`)
    else this.#notSent(reason, code)
  }

  #onUnanswered(failure: RelayFailure): void {
    const { kind, detail, isStale, isUnsent } = failure
    const isUntouched = !this.#client.hasBodyBeenTaken
    // Any method may be retried if nothing was sent, or if the backend reports that it did not process the request.
    const isUnseen = isUnsent || kind === 'gone-away'
    const canReplace = isUnseen ? !isUntouched || (isStale && this.#isIdempotent()) : isStale && this.#mayRepeat()
    if (canReplace && detail !== UNREACHABLE && this.#replace(isUnseen)) return
    if (kind === 'unprocessed' && isUntouched) this.#notSent('unprocessed', detail)
    else if (isUnseen && isUntouched) this.#notSent('stale', detail)
    else if (kind === 'malformed') this.#failBeforeResponse('malformed-response', detail)
    else this.#failBeforeResponse(kind === 'closed' || kind === 'gone-away' ? kind : 'reset', detail, failure)
  }

  /** Sends the request again, on another connection to the same backend. */
  #replace(isUnseen: boolean): boolean {
    if (this.#hasReplaced) return false
    this.#hasReplaced = true
    this.#mayHaveArrived = !isUnseen
    this.#stage = Stage.CONNECTING
    if (!this.#client.isRequestComplete) this.#client.holdBody()
    if (this.#upstream.replay()) {
      this.#owner.context.counts.staleRetriesTotal += 1
      return true
    }
    this.#mayHaveArrived = false
    this.#stage = Stage.WAITING
    return false
  }

  // Handling of timeouts.

  #onResponseTimer(): void {
    const { responseTimeoutMs, streamIdleTimeoutMs } = this.#target
    const { pendingBytes } = this.#upstream
    if (pendingBytes > 0) {
      if (pendingBytes === this.#lastPendingBytes && Number.isFinite(streamIdleTimeoutMs)) {
        const detail = 'the backend stopped reading the request body'
        const retryable = this.#isRetryable()
        this.#client.closeBody()
        this.#timeOut({ kind: 'failed-before-response', reason: 'request-stalled', detail, retryable }, false)
        return
      }
      this.#lastPendingBytes = pendingBytes
      this.#upstream.arm(this.#uploadCheckMs())
      return
    }
    if (this.#isUploadWatched || !this.#client.isRequestComplete) {
      // Restart the response timeout, because the backend is not at fault: the upload has just finished, the client is
      // slow (another timer handles that), or the client is waiting for `100 Continue`.
      this.#client.sendContinue()
      this.#isUploadWatched = false
      this.#upstream.arm(responseTimeoutMs)
      return
    }
    this.#client.closeBody()
    this.#timeOut({ kind: 'response-timeout' }, false)
  }

  #onStreamTimer(): void {
    const silentMs = this.#streamIdleTimeoutMs
    if (!this.#upstream.isPaused) {
      const { eventStreamIdleTimeoutMs = 0 } = this.#target
      if (eventStreamIdleTimeoutMs > silentMs && isEventStream(this.#upstream.get('content-type'))) {
        // Switch to the longer idle timeout of event streams. The content type is checked only now that the response is
        // idle.
        this.#streamIdleTimeoutMs = eventStreamIdleTimeoutMs
        this.#upstream.arm(eventStreamIdleTimeoutMs - silentMs)
        return
      }
      const detail = `no bytes from the backend for ${silentMs} ms`
      this.#timeOut({ kind: 'failed-mid-response', status: this.#status, detail, isStalled: true }, true)
      this.#breakOff({ kind: 'closed', code: ErrorCode.INTERNAL_ERROR })
      return
    }
    const { pendingBytes } = this.#client
    if (pendingBytes !== this.#lastPendingBytes) {
      this.#lastPendingBytes = pendingBytes
      this.#upstream.arm(silentMs)
      return
    }
    this.#abandon({ kind: 'client-stalled', phase: 'response' }, true)
    this.#client.breakOff(ErrorCode.CANCEL, true)
  }

  // Ending the relay.

  #clientPhase(): ClientPhase {
    if (this.#stage === Stage.STREAMING) return 'response'
    return this.#client.isRequestComplete ? 'waiting' : 'request-body'
  }

  #complete(): void {
    const { isRequestComplete, requestBytes } = this.#client
    const { responseBytes } = this.#upstream
    this.#upstream.release(isRequestComplete)
    this.#report({ kind: 'completed', status: this.#status, requestBytes, responseBytes }, true)
    this.#client.finish()
  }

  #onTunnelOver(tunnelEnd: TunnelEnd, isClean: boolean): void {
    const { requestBytes } = this.#client
    const { responseBytes } = this.#upstream
    this.#upstream.finishTunnel(isClean)
    this.#report({ kind: 'completed', status: 101, requestBytes, responseBytes, tunnelEnd }, true)
    this.#client.finishTunnel(isClean)
  }

  #notSent(reason: NotSentReason, code: string): void {
    this.#client.closeBody()
    this.#report({ kind: 'not-sent', reason, code }, false)
  }

  #failBeforeResponse(reason: FailureReason, detail: string, cause?: RelayFailure): void {
    this.#client.closeBody()
    const retryable = reason !== 'malformed-response' && this.#isRetryable()
    const isRetryReset = this.#isRepeated && RESET_CODES.has(detail) && this.#isSafeToSend()
    const marks = { ...markCancel(cause), ...(isRetryReset && { isRetryReset }) }
    this.#report({ kind: 'failed-before-response', reason, detail, retryable, ...marks }, false)
  }

  #isRetryable(): boolean {
    return !this.#isRepeated && this.#isSafeToSend()
  }

  #isSafeToSend(): boolean {
    return this.#upstream.responseBytes === 0 && !this.#client.hasBodyBeenTaken && this.#isIdempotent()
  }

  #failMidResponse(failure: RelayFailure): void {
    this.#report(
      { kind: 'failed-mid-response', status: this.#status, detail: failure.detail, ...markCancel(failure) },
      true,
    )
    this.#breakOff(failure)
  }

  #breakOff({ kind, code }: Pick<RelayFailure, 'kind' | 'code'>): void {
    // Distinguish a backend that is gone from one that aborted the response or sent an invalid one.
    const isGone = kind === 'closed' || kind === 'gone-away'
    if (isGone && this.#client.endAsUnavailable?.('the backend is gone') === true) return
    this.#client.breakOff(code === ErrorCode.NO_ERROR ? ErrorCode.INTERNAL_ERROR : code)
  }

  #failClient(status: number, message: string, outcome: AbandonedOutcome): void {
    if (this.#isOver()) return
    this.#abandon(outcome, true)
    if (this.#client.hasResponseStarted) this.#client.breakOff(ErrorCode.PROTOCOL_ERROR)
    else this.#client.refuse(status, message)
  }

  /**
   * Ends a request whose backend has timed out. If the target sets `abandonedTimeoutMs`, the relay keeps waiting for
   * the backend to finish, and then calls `onBackendFree`.
   */
  #timeOut(outcome: AbandonedOutcome, isExchangeOver: boolean): void {
    if (this.#target.abandonedTimeoutMs === undefined) this.#report(outcome, isExchangeOver)
    else this.#abandon(outcome, isExchangeOver)
  }

  /** Ends a relay whose response is no longer needed, although the backend may still be working on it. */
  #abandon(outcome: AbandonedOutcome, isExchangeOver: boolean): void {
    if (this.#isOver()) return
    const target = this.#target
    const isAnswering = this.#stage === Stage.STREAMING
    const isAtWork = isAnswering || this.#stage === Stage.WAITING
    const isBusy =
      isAtWork &&
      target.onBackendFree !== undefined &&
      this.#upstream.abandon(isAnswering, this.#abandonedTimeoutMs(), (status, hasAnswered) =>
        target.onBackendFree?.(status, hasAnswered),
      )
    this.#report(isBusy ? { ...outcome, isBackendBusy: true } : outcome, isExchangeOver)
  }

  #abandonedTimeoutMs(): number {
    const timeoutMs = this.#target.abandonedTimeoutMs ?? this.#target.responseTimeoutMs
    const isLostStream =
      this.#owner.hasClientVanished &&
      this.#stage === Stage.STREAMING &&
      isEventStream(this.#upstream.get('content-type'))
    return isLostStream ? Math.min(timeoutMs, VANISHED_STREAM_WAIT_MS) : timeoutMs
  }

  /** Ends the relay and reports its outcome. Every relay ends here. */
  #report(outcome: Outcome, isExchangeOver: boolean): void {
    if (this.#isOver()) return
    this.#stage = Stage.OVER
    this.#upstream.destroy()
    this.#owner.onForwardingOver(isExchangeOver)
    try {
      this.#target.onOutcome(outcome)
    } catch (error) {
      this.#owner.context.log.error(
        { error: String(error), outcome: outcome.kind },
        'proxy: the onOutcome callback threw',
      )
    }
  }
}

/** The kernel resets a connection whose request the process has not read. A write to it then fails with EPIPE. */
const RESET_CODES: ReadonlySet<string> = new Set(['ECONNRESET', 'EPIPE'])

function markCancel(failure: RelayFailure | undefined): { readonly isCancelled: true } | undefined {
  return failure?.kind === 'reset' && failure.code === ErrorCode.CANCEL ? { isCancelled: true } : undefined
}
