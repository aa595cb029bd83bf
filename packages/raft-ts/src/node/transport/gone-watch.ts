import { connect, type Socket } from 'node:net'
import type { NodeId } from '../../index.ts'
import type { PeerAddress } from './tcp-options.ts'

/**
 * How many times a peer's port is probed to learn whether its process has exited. One probe is not enough, because an
 * exiting process may still hold its port when its connections close.
 */
const ASKED_MAX = 3
/** The delay between two probes. */
const ASK_AGAIN_MS = 30

/** The inputs and callbacks of the watch. */
export interface GoneWatchOptions {
  readonly timeoutMs: number
  addressOf(peer: NodeId): PeerAddress | undefined
  /** Whether a connection from the peer is open. */
  isConnected(peer: NodeId): boolean
  onGone(peer: NodeId): void
}

/**
 * Distinguishes a peer that has exited from an unreachable one. When a connection ends, the peer's port is probed. If
 * the host refuses the probe and no connection from the peer is open, the process has ended. An unanswered probe does
 * not show an exit, because the network may be down. An accepted probe means that the peer runs or has restarted.
 */
export class GoneWatch {
  readonly #options: GoneWatchOptions
  readonly #knocking = new Map<NodeId, Socket>()
  readonly #timers = new Map<NodeId, NodeJS.Timeout>()
  #isEnded = false

  constructor(options: GoneWatchOptions) {
    this.#options = options
  }

  /** Called when a connection to or from the peer has closed. */
  onLost(peer: NodeId): void {
    this.#ask(peer, 1)
  }

  end(): void {
    this.#isEnded = true
    for (const socket of this.#knocking.values()) socket.destroy()
    for (const timer of this.#timers.values()) clearTimeout(timer)
    this.#timers.clear()
  }

  #ask(peer: NodeId, count: number): void {
    const address = this.#options.addressOf(peer)
    if (this.#isEnded || this.#knocking.has(peer) || address === undefined || this.#options.isConnected(peer)) return
    clearTimeout(this.#timers.get(peer))
    this.#timers.delete(peer)
    const socket = connect({ ...address })
    this.#knocking.set(peer, socket)
    socket.setTimeout(this.#options.timeoutMs, () => socket.destroy())
    socket.on('connect', () => {
      socket.destroy()
      if (count < ASKED_MAX) this.#askLater(peer, count + 1)
    })
    socket.on('error', (error: NodeJS.ErrnoException) => {
      if (error.code === 'ECONNREFUSED' && !this.#isEnded && !this.#options.isConnected(peer))
        this.#options.onGone(peer)
    })
    socket.on('close', () => this.#knocking.delete(peer))
  }

  #askLater(peer: NodeId, count: number): void {
    if (this.#isEnded) return
    this.#timers.set(
      peer,
      setTimeout(() => this.#ask(peer, count), ASK_AGAIN_MS),
    )
  }
}
