import type { Exchange, StreamWriter } from '@waiter/proxy'

/** Limits the documents queued for a slow watcher. Beyond it, the watcher is disconnected and must reconnect. */
export const STREAM_PENDING_MAX = 1_024
/**
 * The most characters in one write to the client. A large token listing is sent in several writes, so that a client
 * that is still reading it is not mistaken for a stalled one.
 */
const PIECE_CHARS_MAX = 64 * 1_024

export interface JsonStreamOptions {
  readonly exchange: Exchange
  readonly headers: readonly (readonly [name: string, value: string])[]
  /** The stream ends after this long without a message. */
  readonly idleTimeoutMs: number
  /** Called once when the stream ends, whichever side ends it. */
  readonly onEnd: () => void
}

/**
 * Streams JSON documents one after another, without separators. It never queues more than `STREAM_PENDING_MAX`
 * documents for its client.
 */
export class JsonStream {
  readonly #options: JsonStreamOptions
  readonly #writer: StreamWriter
  /** The queued documents. The first may be partly sent. */
  readonly #pending: string[] = []
  #isBlocked = false
  #isOver = false
  #timer: NodeJS.Timeout | undefined

  constructor(options: JsonStreamOptions) {
    this.#options = options
    const headers = [['content-type', 'application/json'] as const, ...options.headers]
    this.#writer = options.exchange.respondStream({ status: 200, headers })
    this.#writer.onDrain = () => {
      this.#isBlocked = false
      this.#pump()
    }
    this.#writer.onClosed = () => this.#finish()
    this.#rest()
  }

  send(document: unknown): void {
    if (this.#isOver) return
    if (this.#pending.length >= STREAM_PENDING_MAX) {
      this.#finish()
      this.#options.exchange.abort()
      return
    }
    this.#pending.push(JSON.stringify(document))
    this.#pump()
  }

  end(): void {
    if (this.#isOver) return
    this.#finish()
    this.#writer.end()
  }

  #pump(): void {
    while (!this.#isBlocked && !this.#isOver) {
      const next = this.#pending.shift()
      if (next === undefined) return
      if (next.length > PIECE_CHARS_MAX) this.#pending.unshift(next.slice(cutAt(next)))
      this.#isBlocked = !this.#writer.write(next.length > PIECE_CHARS_MAX ? next.slice(0, cutAt(next)) : next)
      this.#rest()
    }
  }

  /** Starts the idle timer. */
  #rest(): void {
    clearTimeout(this.#timer)
    this.#timer = setTimeout(() => this.end(), this.#options.idleTimeoutMs)
  }

  #finish(): void {
    if (this.#isOver) return
    this.#isOver = true
    this.#pending.length = 0
    clearTimeout(this.#timer)
    this.#options.onEnd()
  }
}

/** Finds a cut that does not split a surrogate pair, because each chunk is encoded separately. */
function cutAt(text: string): number {
  const code = text.charCodeAt(PIECE_CHARS_MAX - 1)
  return code >= 0xd800 && code < 0xdc00 ? PIECE_CHARS_MAX - 1 : PIECE_CHARS_MAX
}
