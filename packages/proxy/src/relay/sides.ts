import type { ForwardTarget, HeaderGetter } from '../contract/exchange.ts'
import type { HeaderField } from '../h2/index.ts'

/** A response head as received. It may be read and rendered only during `onHead`. */
export interface RelayHead<Response = RelayResponse> {
  readonly status: number
  /** The number of header fields. Each occurrence of a repeated field counts. */
  readonly fieldCount: number
  readonly get: HeaderGetter
  /**
   * Renders the response head for the client: the backend's forwarded headers, plus the extra header lines of `target`.
   * `target` is null for a 1xx response.
   */
  render(target: ForwardTarget | null): Response
}

/** A response head for a client, used if either side speaks HTTP/2. */
export interface RelayResponse {
  readonly status: number
  /** The declared length of the body, or -1. */
  readonly contentLength: number
  /** Whether the head is the whole response. */
  readonly isEnd: boolean
  /** Whether trailers may follow a body of declared length, as HTTP/2 allows. */
  readonly mayEndInTrailers: boolean
  /** The header fields, with lower-case names and without pseudo-header fields. */
  readonly fields: readonly HeaderField[]
}

/** Why an upstream side failed. */
export interface RelayFailure {
  readonly kind: 'refused' | 'connect' | 'closed' | 'reset' | 'malformed' | 'unprocessed' | 'gone-away'
  readonly detail: string
  /** The error code of RST_STREAM, if there was one. */
  readonly code: number
  /** Whether a pooled connection was dead and no response byte arrived, so that the request may be retried. */
  readonly isStale: boolean
  /** For a stale connection, whether the kernel accepted no byte of the request. */
  readonly isUnsent: boolean
}

/** The consumer of a request body. Ranges are valid only during the call. */
export interface RelayBodySink {
  onRequestBody(bytes: Buffer, start: number, end: number): void
  onRequestEnd(trailers: readonly HeaderField[] | null): void
  onRequestMalformed(detail: string): void
  onRequestStalled(): void
}

/** The client's side of one exchange. A relay reads the request from it and writes the response to it. */
export interface RelayClient<Response = RelayResponse> {
  readonly isRequestComplete: boolean
  readonly hasBodyBeenTaken: boolean
  readonly hasResponseStarted: boolean
  /** Whether the client waits for `100 Continue` before it sends its body. */
  readonly awaitsContinue: boolean
  readonly requestBytes: number
  /** The number of octets that have not been sent to the client yet. */
  readonly pendingBytes: number
  openBody(sink: RelayBodySink): void
  closeBody(): void
  holdBody(): void
  releaseBody(): void
  /** Sends `100 Continue` if the header policy does not forward `Expect` to the backend. */
  continueIfKept(): void
  /** Sends `100 Continue` if the client waits for it. */
  sendContinue(): void
  /** Sends a 1xx response if the protocol supports it. 100 is sent only once. */
  writeInterim(response: Response): void
  writeHead(response: Response): void
  writeBody(bytes: Buffer, start: number, end: number): void
  writeEnd(trailers: readonly HeaderField[] | null): void
  /** Called when the response is complete. */
  finish(): void
  /**
   * Aborts the response in a way that the client can detect.
   * @param isStalled the client is not reading, so its pending data is dropped
   */
  breakOff(code: number, isStalled?: boolean): void
  /** Ends a gRPC response with a gRPC status. For other responses it returns false or is absent. */
  endAsUnavailable?(message: string): boolean
  /** Sends the engine's own error response for an invalid request. */
  refuse(status: number, message: string): void
  /** Accepts the upgrade. All later bytes are relayed without parsing. */
  openTunnel(response: Response, upgradeProtocol: string): void
  writeTunnel(bytes: Buffer, start: number, end: number): void
  endTunnel(): void
  /** @param isClean true if both directions ended normally; otherwise the open ones are aborted */
  finishTunnel(isClean: boolean): void
}

/** Callbacks from an upstream side to its relay. */
export interface RelayUpstreamHandler<Response = RelayResponse> {
  onConnected(): void
  onInterim(head: RelayHead<Response>): void
  onHead(head: RelayHead<Response>): void
  /** Called when the backend has accepted the upgrade and the tunnel starts. */
  onUpgraded(head: RelayHead<Response>, upgradeProtocol: string): void
  onBody(bytes: Buffer, start: number, end: number): void
  onEnd(trailers: readonly HeaderField[] | null): void
  onReadDone(): void
  onDrain(): void
  onTimeout(): void
  /** Called when the upstream side fails. No other callback follows. */
  onBroken(failure: RelayFailure): void
}

/** The backend's side of one `forward()`. */
export interface RelayUpstream {
  readonly responseBytes: number
  /** The number of bytes that have not been sent to the backend yet. */
  readonly pendingBytes: number
  readonly isPaused: boolean
  /** Looks up a field of the current response. */
  readonly get: HeaderGetter
  /**
   * Takes a connection, or opens one; `onConnected` may be called before this returns.
   *
   * @param isRepeatable the request may be sent again should the connection turn out to be dead
   */
  start(isRepeatable: boolean): void
  arm(delayMs: number): void
  sendHead(): void
  sendBody(bytes: Buffer, start: number, end: number): void
  sendEnd(trailers: readonly HeaderField[] | null): void
  pause(): void
  resume(): void
  /** Retries on a new connection after a stale one failed. Returns false if the request cannot be retried. */
  replay(): boolean
  /** Releases the connection or stream after the response is complete. */
  release(isRequestComplete: boolean): void
  /** Aborts the request. The handler gets no more calls. */
  destroy(): void
  /**
   * Signals to the backend that the response is no longer needed, and waits until it has noticed. Returns false if that
   * cannot be detected, or the backend has nothing to do. Otherwise `onFree` is called once, at the latest after
   * `timeoutMs`.
   */
  abandon(isAnswering: boolean, timeoutMs: number, onFree: (status?: number, hasAnswered?: boolean) => void): boolean
  writeTunnel(bytes: Buffer, start: number, end: number): void
  endTunnel(): void
  finishTunnel(isClean: boolean): void
}
