/** The consumer of a request body. */
export interface BodySink {
  /** True for payload ranges, false for the bytes as framed. */
  readonly wantsPayload: boolean
  /** `bytes` are valid only during the call. */
  onRequestBody(bytes: Buffer, start: number, end: number): void
  /** For a chunked body that keeps its framing, the decoder shows whether the final CRLF was included. */
  onRequestEnd(): void
  onRequestMalformed(detail: string): void
  /** The client sends too slowly. */
  onRequestStalled(): void
}

/**
 * Receives the first octet of a request body without consuming it.
 *
 * @param octet undefined if the body is empty or the client timed out
 */
export type BodyPeek = (octet: number | undefined) => void
