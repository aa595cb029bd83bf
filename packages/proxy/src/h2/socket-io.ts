import type { Socket } from 'node:net'
import type { Http2Connection } from './connection.ts'
import type { Http2Io } from './io.ts'

/** An `Http2Io` over a socket, plain or TLS. */
export class SocketIo implements Http2Io {
  readonly #socket: Socket
  /**
   * Whether writes need a callback. TLS writes never complete synchronously. Plain writes usually do, so a callback for
   * each would be wasted.
   */
  readonly #tellsLater: boolean

  constructor(socket: Socket) {
    this.#socket = socket
    this.#tellsLater = 'encrypted' in socket
  }

  get writableLength(): number {
    return this.#socket.writableLength
  }

  write(chunks: readonly Buffer[], onTaken: () => void): boolean {
    const socket = this.#socket
    if (socket.destroyed || socket.writableEnded) return false
    const last = chunks.length - 1
    if (last > 0) socket.cork()
    for (let i = 0; i < last; i++) socket.write(chunks[i]!)
    if (this.#tellsLater) socket.write(chunks[last]!, onTaken)
    else socket.write(chunks[last]!)
    if (last > 0) socket.uncork()
    return !this.#tellsLater && socket.writableLength === 0
  }

  endWriting(): void {
    this.#socket.end()
  }

  destroy(): void {
    this.#socket.destroy()
  }
}

/**
 * Connects a socket's events to an HTTP/2 connection, and starts the connection. Input is read from `'data'` events; a
 * socket with `onread` must call `connection.receive` itself. A half-close counts as a disconnect, because HTTP/2 uses
 * END_STREAM to finish sending.
 */
export function attachSocket(socket: Socket, connection: Http2Connection): void {
  socket.setNoDelay(true)
  socket.on('data', (bytes: Buffer) => connection.receive(bytes, 0, bytes.length))
  socket.on('drain', () => connection.drained())
  socket.on('end', () => {
    // Ignore the peer's FIN if we have already ended the connection. Our last frames may still be unsent, and the
    // linger timeout limits the wait for them.
    if (!connection.isOver) connection.transportClosed('connection closed')
  })
  socket.on('error', error => connection.transportClosed((error as NodeJS.ErrnoException).code ?? error.message))
  socket.on('close', () => connection.transportClosed('connection closed'))
  connection.start()
}
