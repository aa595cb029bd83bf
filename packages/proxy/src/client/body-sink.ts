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
 * Receives the start of a request body before the body is read.
 *
 * @param octet the first one; undefined: the body is empty, or its client is silent for too long
 */
export type BodyPeek = (octet: number | undefined) => void
