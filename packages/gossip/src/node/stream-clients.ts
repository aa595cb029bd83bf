import { connect, type TLSSocket } from 'node:tls'
import type { Address } from '../index.ts'
import { splitAddress } from './address.ts'
import { encodeFrame } from './frames.ts'
import type { ClusterKey } from './keys.ts'
import { type AnswerFrame, BUFFERED_BYTES_MAX, PSK_CIPHERS, serveFrames, type Traffic } from './stream-server.ts'

const CONNECT_MS_MAX = 2_000
/** The delay before reconnecting to an unreachable peer. */
const RETRY_AFTER_MS = 500
/** The limit on open streams. Beyond it, a message that needs a new stream fails. */
const STREAMS_MAX = 1_024

export interface StreamClientsOptions {
  readonly answer: AnswerFrame
  readonly onFailed: (address: Address) => void
  readonly nowMs: () => number
  readonly traffic: Traffic
}

/** The outgoing streams to peers, which are opened on demand. */
export class StreamClients {
  readonly #key: ClusterKey
  readonly #options: StreamClientsOptions
  readonly #sockets = new Map<Address, TLSSocket>()
  readonly #failedAtMs = new Map<Address, number>()
  #isStopped = false
  failures = 0

  constructor(key: ClusterKey, options: StreamClientsOptions) {
    this.#key = key
    this.#options = options
  }

  get size(): number {
    return this.#sockets.size
  }

  send(address: Address, text: string): void {
    if (this.#isStopped) return
    const socket = this.#sockets.get(address) ?? this.#open(address)
    if (socket === undefined) {
      this.#fail(address)
      return
    }
    const frame = encodeFrame(text)
    this.#options.traffic.bytesSent += frame.length
    socket.write(frame)
    if (socket.writableLength > BUFFERED_BYTES_MAX) socket.destroy()
  }

  /** Closes the stream to an address. The next message opens a new one. */
  end(address: Address): void {
    this.#sockets.get(address)?.destroy()
  }

  stop(): void {
    this.#isStopped = true
    for (const socket of this.#sockets.values()) socket.destroy()
  }

  #open(address: Address): TLSSocket | undefined {
    const failedAtMs = this.#failedAtMs.get(address)
    if (failedAtMs !== undefined && failedAtMs + RETRY_AFTER_MS > this.#options.nowMs()) return undefined
    if (this.#sockets.size >= STREAMS_MAX) return undefined
    const { name, streams } = this.#key
    const socket = connect({
      ...splitAddress(address),
      ciphers: PSK_CIPHERS,
      minVersion: 'TLSv1.2',
      maxVersion: 'TLSv1.2',
      pskCallback: () => ({ psk: streams, identity: name }),
      // The pre-shared key authenticates the server, so there is no certificate to check.
      checkServerIdentity: () => undefined,
    })
    this.#sockets.set(address, socket)
    socket.setNoDelay(true)
    let isProved = false
    const giveUp = setTimeout(() => socket.destroy(), CONNECT_MS_MAX)
    socket.once('secureConnect', () => {
      clearTimeout(giveUp)
      isProved = true
    })
    socket.once('close', () => {
      clearTimeout(giveUp)
      this.#sockets.delete(address)
      if (!isProved) this.#noteFailure(address)
      this.#fail(address)
    })
    serveFrames(socket, this.#options.answer, this.#options.traffic)
    return socket
  }

  #noteFailure(address: Address): void {
    if (this.#failedAtMs.size >= STREAMS_MAX) this.#failedAtMs.clear()
    this.#failedAtMs.set(address, this.#options.nowMs())
  }

  #fail(address: Address): void {
    if (this.#isStopped) return
    this.failures++
    this.#options.onFailed(address)
  }
}
