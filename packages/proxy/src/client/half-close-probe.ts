/**
 * The bytes that test whether a half-closed client is still connected. They are harmless, because clients must ignore
 * an unexpected interim response (RFC 9110 §15.2).
 */
export const CONTINUE = 'HTTP/1.1 100 Continue\r\n\r\n'

/**
 * The first characters of every response. They can be sent early, one at a time, to probe a half-closed HTTP/1.0
 * client.
 */
const RESPONSE_START = 'HTTP/1.1 '
const INTERVAL_MS_MAX = 8_000
/**
 * How many leading zeros of a chunk size are sent to probe a half-closed client. The first makes a closed peer send
 * RST, and the second write detects that. No more are sent, because clients limit the digits of a chunk size.
 */
const ZEROS_MAX = 2

/** Writes the chunks of a response. */
export interface ChunkWriter {
  /** Whether the output ends with a complete chunk, so that a chunk size comes next. */
  readonly isBetweenChunks: boolean
}

/**
 * Detects whether a client that sent FIN has disconnected or has only finished sending. A closed peer answers any data
 * with RST, so this class picks bytes that are harmless to a client that still reads:
 * - before the response, `100 Continue`;
 * - for HTTP/1.0, which has no 1xx, the first letters of the status line, one at a time;
 * - between chunks, a leading zero of the next chunk size.
 */
export class HalfCloseProbe {
  #intervalMs: number
  #letters = 0
  #zeros = 0

  constructor(firstMs: number) {
    this.#intervalMs = firstMs
  }

  /** How many characters of the status line have been sent early to test whether the client is still connected. */
  get letters(): number {
    return this.#letters
  }

  /** Returns the delay before the next probe. It doubles each time, because the client is evidently still waiting. */
  nextDelayMs(): number {
    const delayMs = this.#intervalMs
    this.#intervalMs = Math.min(delayMs * 2, INTERVAL_MS_MAX)
    return delayMs
  }

  beforeResponse(minorVersion: number): string {
    if (minorVersion > 0) return CONTINUE
    // Stop before the space in `HTTP/1.1 `, so that at least one character of this prefix is left to send with the real
    // response.
    return this.#letters < RESPONSE_START.length - 1 ? RESPONSE_START[this.#letters++]! : ''
  }

  amidChunks(chunks: ChunkWriter): string {
    if (!chunks.isBetweenChunks || this.#zeros === ZEROS_MAX) return ''
    this.#zeros += 1
    return '0'
  }
}
