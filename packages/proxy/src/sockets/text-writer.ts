import type { Socket } from 'node:net'
import { handleOf, type WriteRequest, type WriteRequestConstructor, writeError } from './direct-writes.ts'
import { flushSoon } from './write-batch.ts'

/** Longer text is written immediately, because deferred text is not counted for back-pressure. */
const DEFERRED_CHARS_MAX = 16 * 1024

/** A request object that all sockets reuse, because a write that completes synchronously leaves it unused. */
let spare: WriteRequest | null = null

/**
 * Writes to one socket. Text goes straight to the kernel if direct writes are supported and nothing is queued. Data
 * that the kernel does not accept is queued in order, as is all later data.
 */
export class TextWriter {
  readonly #socket: Socket
  readonly #WriteRequest: WriteRequestConstructor | null
  readonly #onDrain: () => void
  readonly #onFailed: ((error: NodeJS.ErrnoException) => boolean) | undefined
  /** The size of the pending direct write. There is at most one. */
  #waitingBytes = 0
  #isEnded = false
  #deferred = ''

  /**
   * @param onFailed called if a write fails. If it returns true, the socket stays readable. Otherwise it is destroyed,
   * as in Node.
   */
  constructor(
    socket: Socket,
    WriteRequest: WriteRequestConstructor | null,
    onDrain: () => void,
    onFailed?: (error: NodeJS.ErrnoException) => boolean,
  ) {
    this.#socket = socket
    this.#WriteRequest = WriteRequest
    this.#onDrain = onDrain
    this.#onFailed = onFailed
    if (onFailed !== undefined) surviveFailedWrites(socket, onFailed)
    socket.on('drain', () => {
      if (this.#waitingBytes === 0) onDrain()
    })
  }

  /** Bytes that the kernel has not taken yet, without deferred text. */
  get length(): number {
    return this.#socket.writableLength + this.#waitingBytes
  }

  get hasDeferred(): boolean {
    return this.#deferred !== ''
  }

  /**
   * Like `writeText`, but may defer the write to the end of the event loop turn. Call `flush` before using the socket.
   */
  deferText(text: string): void {
    if (this.#deferred !== '' || text.length > DEFERRED_CHARS_MAX || this.#WriteRequest === null || this.length > 0) {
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
    const socket = this.#socket
    const handle = handleOf(socket)
    if (
      this.#WriteRequest === null ||
      handle === null ||
      this.#waitingBytes > 0 ||
      this.#isEnded ||
      socket.writableLength > 0
    ) {
      socket.write(text, 'latin1')
      return
    }
    const request = spare ?? new this.#WriteRequest()
    spare = null
    const status = handle.writeLatin1String(request, text)
    if (status !== 0) this.#fail(status)
    else if (handle.writeQueueSize === 0) spare = request
    else this.#await(request, handle, text.length)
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
    this.#isEnded = true
    this.#socket.end()
  }

  /** Closes the socket after the queued data has been sent. */
  destroySoon(): void {
    this.flush()
    this.#isEnded = true
    this.#socket.destroySoon()
  }

  #fail(status: number): void {
    const error = writeError(status)
    if (this.#onFailed?.(error) !== true) this.#socket.destroy(error)
  }

  #await(request: WriteRequest, handle: object, bytes: number): void {
    this.#waitingBytes = bytes
    request.handle = handle
    request.oncomplete = status => {
      this.#waitingBytes = 0
      if (status < 0) this.#fail(status)
      else if (!this.#socket.writableNeedDrain) this.#onDrain()
    }
  }
}

/**
 * Node destroys a socket after a failed write, which loses the peer's unread data. If the write's callback is never
 * called, the stream stays intact: writing stops and reading continues.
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
