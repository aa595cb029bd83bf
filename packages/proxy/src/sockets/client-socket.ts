import { fstatSync, readSync } from 'node:fs'
import { Socket } from 'node:net'
import { TLSSocket } from 'node:tls'
import { withoutIpv4Mapping } from '@waiter/base'
import type { SocketEnds } from '../contract/exchange.ts'
import { descriptorOf } from './descriptor.ts'
import { TextWriter } from './text-writer.ts'

/** The errors with which the kernel gives up on a peer that does not answer. */
const VANISHED_CODES: ReadonlySet<string | undefined> = new Set(['ETIMEDOUT', 'EHOSTUNREACH', 'ENETUNREACH'])

/** Callbacks from a client's socket to its connection. */
export interface SocketListener {
  /** Receives `length` bytes at the start of a buffer that the next read overwrites. */
  onBytes(bytes: Buffer, length: number): void
  onEndOfInput(): void
  onDrain(): void
  /** Called when the socket has closed or failed. */
  onGone(): void
}

/**
 * Wraps a client's socket. Each write is one system call, and reads allocate nothing if `supportsStaticReads` is true.
 */
export class ClientSocket {
  /** An IPv4 client has its IPv4 address here, also on a socket that serves both families. */
  readonly remoteAddress: string
  readonly isIpv6Socket: boolean
  readonly localPort: number
  /** Whether the socket uses TLS. */
  readonly isSecure: boolean
  /** Whether the client stopped acknowledging packets without closing the connection. */
  hasVanished = false
  /** The result of the client's greeting. */
  proof: object | undefined
  readonly #socket: Socket
  readonly #writer: TextWriter
  readonly #readBuffer: Buffer | null
  /** The current listener. `handOver` replaces it. */
  #listener: SocketListener
  #isPaused = false

  /**
   * @param accepted must be paused (`pauseOnConnect`) and allow half-open connections
   * @param readBuffer shared memory to read into, for plain TCP only: see `supportsStaticReads`
   */
  constructor(accepted: Socket, listener: SocketListener, readBuffer: Buffer | null) {
    this.#listener = listener
    const socket = readBuffer === null ? accepted : withStaticReads(accepted, readBuffer, this)
    this.#socket = socket
    this.#readBuffer = readBuffer
    this.#writer = new TextWriter(socket, () => this.#listener.onDrain())
    const address = socket.remoteAddress ?? ''
    this.remoteAddress = withoutIpv4Mapping(address)
    this.isIpv6Socket = address.includes(':')
    this.localPort = socket.localPort ?? 0
    this.isSecure = socket instanceof TLSSocket
    socket.on('end', () => this.#listener.onEndOfInput())
    socket.on('error', (error: NodeJS.ErrnoException) => {
      if (VANISHED_CODES.has(error.code)) this.hasVanished = true
      this.#listener.onGone()
    })
    socket.on('close', () => this.#listener.onGone())
    if (readBuffer === null) {
      socket.on('data', (chunk: Buffer) => this.onBytes(chunk, chunk.length))
      socket.resume()
    }
  }

  /** Passes the bytes of a read to the current listener. */
  onBytes(bytes: Buffer, length: number): void {
    this.#listener.onBytes(bytes, length)
  }

  /** Reads what has arrived since the event loop last looked. Returns false if there is nothing, or with TLS. */
  readNow(): boolean {
    if (this.#readBuffer === null || this.#isPaused) return false
    const buffer = this.#readBuffer
    let length = 0
    try {
      length = withoutStackTraces(() => readSync(descriptorOf(this.#socket), buffer))
    } catch {
      // Nothing has arrived (EAGAIN), or the connection has failed.
    }
    if (length > 0) this.onBytes(buffer, length)
    return length > 0
  }

  /** Passes the socket to another listener when the connection switches protocols. */
  handOver(listener: SocketListener): Socket {
    this.#listener = listener
    return this.#socket
  }

  /** Bytes that the kernel has not taken yet. */
  get writableLength(): number {
    return this.#writer.length
  }

  /** Bytes held in user space for this socket. */
  get bufferedBytes(): number {
    return this.#writer.length + this.#socket.readableLength
  }

  /** The most unread input that Node holds. It reads on from a paused socket, unless that reads into the shared buffer. */
  get pausedBytesMax(): number {
    if (this.#readBuffer !== null || !this.#isPaused) return 0
    return Math.max(this.#socket.readableLength, this.#socket.readableHighWaterMark)
  }

  get isPaused(): boolean {
    return this.#isPaused
  }

  get ends(): SocketEnds {
    return this.#socket
  }

  /** Returns the socket's inode number, which identifies it in `/proc/net/tcp`. Returns undefined once it is closed. */
  readInode(): number | undefined {
    const fd = descriptorOf(this.#socket)
    return fd < 0 ? undefined : fstatSync(fd).ino
  }

  /** Writes text. Short writes are deferred until the end of the event loop turn. */
  writeText(text: string): void {
    this.#writer.deferText(text)
  }

  /**
   * Writes text at once to a client that has probably left. The error gets no stack trace, because those took an eighth
   * of a router's CPU while the clients of an overloaded service gave up.
   */
  writeProbe(text: string): void {
    withoutStackTraces(() => this.#writer.writeText(text))
  }

  /**
   * Writes the text that is waiting for the end of the event loop iteration now, so that `writableLength` includes it.
   */
  flush(): void {
    this.#writer.flush()
  }

  /** Writes without a copy. The caller must not modify `bytes` until they are sent. */
  writeBytes(bytes: Uint8Array): void {
    this.#writer.writeBytes(bytes)
  }

  /** @param onSent called asynchronously once `bytes` may be reused; with an error if they were not sent */
  writePair(text: string, bytes: Uint8Array, onSent?: (error?: Error | null) => void): void {
    this.#writer.writePair(text, bytes, onSent)
  }

  /** Writes one chunk of a chunked response. */
  writeChunk(bytes: Uint8Array): void {
    this.flush()
    this.#socket.cork()
    this.#socket.write(`${bytes.length.toString(16)}\r\n`, 'latin1')
    this.#socket.write(bytes)
    this.#socket.write('\r\n', 'latin1')
    this.#socket.uncork()
  }

  /** Calls the listener's `onDrain` once the queued data has been sent, however little it is. */
  watchDrain(): void {
    this.#writer.watchDrain()
  }

  pause(): void {
    if (this.#isPaused) return
    this.#isPaused = true
    this.#socket.pause()
  }

  resume(): void {
    if (!this.#isPaused) return
    this.#isPaused = false
    this.#socket.resume()
  }

  /** Sends FIN after the queued data. */
  endWriting(): void {
    this.#writer.end()
  }

  /** Closes the socket after the queued data has been sent. */
  destroySoon(): void {
    this.#writer.destroySoon()
  }

  /** Closes with RST, so that the client cannot mistake the end for a clean one. */
  reset(): void {
    this.flush()
    // TLS sockets cannot be reset, but a missing close_notify has the same effect. After our FIN, libuv refuses a
    // reset, and Node would leak the descriptor.
    if (this.isSecure || this.#socket.writableEnded) this.#socket.destroy()
    else this.#socket.resetAndDestroy()
  }

  /** Closes the socket of a client that has lost its network, and tells the listener. */
  cutVanished(): void {
    this.hasVanished = true
    this.reset()
    this.#listener.onGone()
  }

  destroy(): void {
    this.flush()
    this.#socket.destroy()
  }
}

function withoutStackTraces<Value>(act: () => Value): Value {
  const { stackTraceLimit } = Error
  Error.stackTraceLimit = 0
  try {
    return act()
  } finally {
    Error.stackTraceLimit = stackTraceLimit
  }
}

/**
 * Creates a socket that reads into `readBuffer`. Node offers `onread` only for outgoing connections, so the handle of
 * the accepted socket is moved to a new socket.
 */
export function withStaticReads(
  accepted: Socket,
  readBuffer: Buffer,
  listener: Pick<SocketListener, 'onBytes'>,
): Socket {
  const donor = accepted as unknown as { _handle: object | null }
  const handle = donor._handle
  if (handle === null) return accepted
  donor._handle = null
  const onread = {
    buffer: readBuffer,
    callback: (length: number) => {
      listener.onBytes(readBuffer, length)
      return true
    },
  }
  // `handle` and `onread` are options of the constructor that its type does not list.
  return new Socket({ handle, onread, allowHalfOpen: true } as ConstructorParameters<typeof Socket>[0])
}
