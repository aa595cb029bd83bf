import type { Socket } from 'node:net'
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
