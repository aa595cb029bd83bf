import type { Socket } from 'node:net'
import { ServerInterceptingCall, type ServerInterceptor } from '@grpc/grpc-js'

/** The bounds of {@link PendingConnections}. */
export interface PendingLimits {
  /** The limit on pending connections. Beyond it, the oldest is closed. */
  readonly max: number
  readonly ageMsMax: number
}

/**
 * The default limits on unauthenticated connections. They let a thousand routers reconnect at once, and a node
 * authenticates right after connecting.
 */
export const PENDING_LIMITS: PendingLimits = { max: 1_024, ageMsMax: 10_000 }

interface FarEnd {
  readonly remoteAddress?: string | undefined
  readonly remotePort?: number | undefined
}

/**
 * Connections that have not made a call with a proof of membership yet. They may come from an attacker or a dead host,
 * so their number and lifetime are limited.
 */
export class PendingConnections {
  readonly #limits: PendingLimits
  readonly #sockets = new Map<string, Socket>()

  constructor(limits: PendingLimits) {
    this.#limits = limits
  }

  admit(socket: Socket): void {
    const name = nameOf(socket)
    this.#sockets.set(name, socket)
    const timer = setTimeout(() => {
      if (this.#sockets.get(name) === socket) socket.destroy()
    }, this.#limits.ageMsMax)
    socket.once('close', () => {
      clearTimeout(timer)
      if (this.#sockets.get(name) === socket) this.#sockets.delete(name)
    })
    const [oldest] = this.#sockets.values()
    if (this.#sockets.size > this.#limits.max) oldest?.destroy()
  }

  /**
   * Marks a call's connection as authenticated. It must run after the interceptor that checks proofs, so that only
   * calls of cluster members reach it.
   */
  readonly interceptor: ServerInterceptor = (_method, call) =>
    new ServerInterceptingCall(call, {
      start: next =>
        next({
          onReceiveMetadata: (metadata, pass) => {
            if (this.#sockets.size > 0) this.#sockets.delete(nameOf(call.getConnectionInfo()))
            pass(metadata)
          },
        }),
    })
}

function nameOf({ remoteAddress, remotePort }: FarEnd): string {
  return `${remoteAddress} ${remotePort}`
}
