/** The consumer of a request body. */
export interface BodySink {
  /** Whether the sink receives the decoded payload (true) or the raw bytes with their chunk framing (false). */
  readonly wantsPayload: boolean
  /** Receives a range of the body. `bytes` is valid only during the call. */
  onRequestBody(bytes: Buffer, start: number, end: number): void
  /**
   * Called at the end of the request body. If a chunked body is delivered with its framing, `BodyDecoder.hasRelayedEnd`
   * tells whether the closing CRLF was among the delivered bytes.
   */
  onRequestEnd(): void
  onRequestMalformed(detail: string): void
  /** Called if the client sends the body too slowly. */
  onRequestStalled(): void
}

/**
 * Receives the first octet of a request body without consuming it.
 *
 * @param octet undefined if the body is empty or the client timed out
 */
export type BodyPeek = (octet: number | undefined) => void
