import { createServer, type Server } from 'node:net'

/** A test locks a network by listening on this port of its first address, so that no other test uses the network. */
const LOCK_PORT = 10_250
const NETWORK_FIRST = 64
const NETWORKS = 160

/**
 * Allocates pod addresses from a network 127.N.0.0/16. Linux routes them all to loopback, and each has its own ports.
 */
export class AddressPool {
  readonly #lock: Server
  readonly #network: number
  #last = 256
  readonly #released: string[] = []

  private constructor(lock: Server, network: number) {
    this.#lock = lock
    this.#network = network
  }

  static async claim(): Promise<AddressPool> {
    for (let attempt = 0; attempt < NETWORKS; attempt++) {
      const network = NETWORK_FIRST + ((process.pid + attempt * 7) % NETWORKS)
      const lock = createServer(socket => socket.destroy())
      const isFree = await new Promise<boolean>(resolve => {
        lock.once('error', () => resolve(false))
        lock.listen(LOCK_PORT, `127.${network}.0.1`, () => resolve(true))
      })
      if (isFree) {
        lock.unref()
        return new AddressPool(lock, network)
      }
    }
    throw new Error(`tests use all networks from 127.${NETWORK_FIRST}.0.0 to 127.${NETWORK_FIRST + NETWORKS - 1}.0.0`)
  }

  /** The address on which the cluster's API server listens. */
  get host(): string {
    return `127.${this.#network}.0.1`
  }

  take(): string {
    // Reuse released addresses only once the unused ones have run out, so that a client with a deleted pod's address
    // does not reach another pod.
    if (this.#last >= 65_000) {
      const oldest = this.#released.shift()
      if (oldest === undefined) throw new Error(`no address of 127.${this.#network}.0.0/16 is left for a pod`)
      return oldest
    }
    this.#last += 1
    return `127.${this.#network}.${this.#last >> 8}.${this.#last & 255}`
  }

  release(address: string): void {
    this.#released.push(address)
  }

  close(): void {
    this.#lock.close()
  }
}
