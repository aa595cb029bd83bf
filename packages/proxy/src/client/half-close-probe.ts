/** Every client must skip this interim response (RFC 9110 §15.2). */
export const CONTINUE = 'HTTP/1.1 100 Continue\r\n\r\n'

/** How every response begins. */
const RESPONSE_START = 'HTTP/1.1 '
const INTERVAL_MS_MAX = 8_000
/** The first one makes a closed peer send RST, the second one meets it. A chunk size has few digits in all. */
const ZEROS_MAX = 2

/** Writes the chunks of a response. */
export interface ChunkWriter {
  /** All that was written ends with a whole chunk, so that a chunk size comes next. */
  readonly isBetweenChunks: boolean
}

/**
 * FIN means "gone" from most clients and "finished sending" from a few. Only bytes tell them apart: a closed peer answers
 * them with RST. This finds bytes that change nothing for a client that still reads: 100 (Continue) before the response;
 * for HTTP/1.0, which knows no 1xx, the response's first letters, one by one; amid chunks a zero before the next size.
 */
export class HalfCloseProbe {
  #intervalMs: number
  #letters = 0
  #zeros = 0

  constructor(firstMs: number) {
    this.#intervalMs = firstMs
  }

  /** So many letters of the response's beginning have been sent. */
  get letters(): number {
    return this.#letters
  }

  /** Doubles from one to the next: a client that still waits needs no reminder. */
  nextDelayMs(): number {
    const delayMs = this.#intervalMs
    this.#intervalMs = Math.min(delayMs * 2, INTERVAL_MS_MAX)
    return delayMs
  }

  beforeResponse(minorVersion: number): string {
    if (minorVersion > 0) return CONTINUE
    // The space is never sent as a probe, so the remaining text is never empty.
    return this.#letters < RESPONSE_START.length - 1 ? RESPONSE_START[this.#letters++]! : ''
  }

  amidChunks(chunks: ChunkWriter): string {
    if (!chunks.isBetweenChunks || this.#zeros === ZEROS_MAX) return ''
    this.#zeros += 1
    return '0'
  }
}
