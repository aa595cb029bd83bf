import { writeSync } from 'node:fs'
import type { Socket } from 'node:net'
import { TLSSocket } from 'node:tls'
import { descriptorOf } from './descriptor.ts'
import { flushSoon } from './write-batch.ts'

/**
 * The longest text whose write may be deferred to the end of the event loop iteration. Longer text is written
 * immediately, because deferred text does not count toward back-pressure.
 */
const DEFERRED_CHARS_MAX = 16 * 1024

/** The errors of a write that only has to wait. macOS reports ENOBUFS while it is short of network memory. */
const BUSY_CODES: ReadonlySet<string | undefined> = new Set(['EAGAIN', 'ENOBUFS'])

/**
 * Writes to one socket, in order. Short text may be deferred to the end of the event loop iteration, and is then
 * written along with that of other sockets: see `flushSoon`.
 */
export class TextWriter {
  readonly #socket: Socket
  readonly #isPlain: boolean
  readonly #onDrain: () => void
  readonly #onFailed: ((error: NodeJS.ErrnoException) => boolean) | undefined
  /** The descriptor of a plain socket that is connected, or -1. */
  #fd = -1
  #isWatching = false
  #deferred = ''

  /**
   * @param onFailed called if a write fails. If it returns true, the socket stays readable. Otherwise it is destroyed,
   * as in Node.
   */
  constructor(socket: Socket, onDrain: () => void, onFailed?: (error: NodeJS.ErrnoException) => boolean) {
    this.#socket = socket
    this.#isPlain = !(socket instanceof TLSSocket)
    this.#onFailed = onFailed
    this.#onDrain = onDrain
    if (onFailed !== undefined) surviveFailedWrites(socket, onFailed)
    socket.on('drain', onDrain)
  }

  /** Bytes that the kernel has not taken yet, without deferred text. */
  get length(): number {
    return this.#socket.writableLength
  }

  get hasDeferred(): boolean {
    return this.#deferred !== ''
  }

  /**
   * Like `writeText`, but may defer the write to the end of the event loop turn. Call `flush` before using the socket.
   */
  deferText(text: string): void {
    if (this.#deferred !== '' || text.length > DEFERRED_CHARS_MAX || this.length > 0) {
      this.writeText(text)
      return
    }
    this.#deferred = text
    flushSoon(this)
  }

  flush(): void {
    if (this.#deferred !== '') this.writeText('')
  }

  dropDeferred(): void {
    this.#deferred = ''
  }

  /** Writes Latin-1 text in one system call. */
  writeText(more: string): void {
    const text = this.#deferred + more
    this.#deferred = ''
    const sent = this.#isPlain ? this.#writeDirectly(text) : 0
    if (sent === text.length) return
    this.#socket.write(text.slice(sent), 'latin1')
    // A TLS write is always pending at first, so watching it would double the writes.
    if (this.#isPlain && this.length > 0) this.watchDrain()
  }

  /**
   * Hands text to the kernel without Node's stream, which would create a native request object for each write. Returns
   * the number of bytes that are sent or lost. The descriptor is non-blocking, and the stream takes whatever the kernel does not.
   */
  #writeDirectly(text: string): number {
    const socket = this.#socket
    // Node closes the descriptor only when the socket is destroyed, and then the socket is not writable.
    if (!socket.writable || socket.writableLength > 0) return 0
    if (this.#fd < 0 && !socket.connecting) this.#fd = descriptorOf(socket)
    if (this.#fd < 0) return 0
    try {
      return writeSync(this.#fd, text, null, 'latin1')
    } catch (thrown) {
      const error = thrown as NodeJS.ErrnoException
      // The kernel reports the cause of a failure only once. The stream's own write would see just EPIPE.
      if (BUSY_CODES.has(error.code) || this.#onFailed?.(error) === true) return 0
      socket.destroy(error)
      // The stream would only create a second error.
      return text.length
    }
  }

  /** @param onSent called asynchronously once `bytes` may be reused; with an error if they were not sent */
  writeBytes(bytes: Uint8Array, onSent?: (error?: Error | null) => void): void {
    this.flush()
    this.#socket.write(bytes, onSent)
  }

  /** Writes text and bytes in one system call. See `writeBytes` for `onSent`. */
  writePair(text: string, bytes: Uint8Array, onSent?: (error?: Error | null) => void): void {
    if (text === '') {
      this.writeBytes(bytes, onSent)
      return
    }
    this.flush()
    this.#socket.cork()
    this.#socket.write(text, 'latin1')
    this.#socket.write(bytes, onSent)
    this.#socket.uncork()
  }

  /** Sends FIN after the queued data. */
  end(): void {
    this.flush()
    this.#socket.end()
  }

  /** Closes the socket after the queued data has been sent. */
  destroySoon(): void {
    this.flush()
    this.#socket.destroySoon()
  }

  /**
   * Detects with an empty write when the socket's buffer has been sent. Node's `drain` event is not enough, because it
   * fires only after Node's own high-water mark was reached, and a writer may wait at a lower mark.
   */
  watchDrain(): void {
    if (this.#isWatching || !this.#socket.writable) return
    this.#isWatching = true
    this.#socket.write('', 'latin1', error => {
      this.#isWatching = false
      if (error || this.#socket.destroyed) return
      if (this.length > 0) this.watchDrain()
      else this.#onDrain()
    })
  }
}

/**
 * Keeps a socket readable after a failed write. Node would destroy the socket, which loses the peer's unread data. So
 * the write's callback is never called: writing stops and reading continues.
 */
function surviveFailedWrites(socket: Socket, onFailed: (error: NodeJS.ErrnoException) => boolean): void {
  const { _write, _writev } = socket
  type Callback = (error?: Error | null) => void
  const guard =
    (callback: Callback): Callback =>
    error => {
      if (!error || !onFailed(error)) callback(error)
    }
  socket._write = (chunk, encoding, callback) => _write.call(socket, chunk, encoding, guard(callback))
  if (_writev) socket._writev = (chunks, callback) => _writev.call(socket, chunks, guard(callback))
}
