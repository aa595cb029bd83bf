import { once } from 'node:events'
import { createServer } from 'node:net'

/** Ports for the instances of one Waiter. */
export interface ClaimedPorts {
  readonly first: number
  readonly last: number
  /** Releases the ports. They are also released when this process exits. */
  release(): void
}

/** The first port that tests may claim. Ports are handed out in blocks, all below the system's ephemeral port range. */
const PORT_FIRST = 11_000
const PORTS_PER_SLICE = 200
const SLICES = 100
let claims = 0

/**
 * Claims a slice of ports that no other test on this machine uses. The owner locks a slice by listening on one reserved
 * port of it.
 */
export async function claimPorts(): Promise<ClaimedPorts> {
  for (let attempt = 0; attempt < SLICES; attempt++) {
    const slice = (process.pid + claims++ * 7) % SLICES
    const lock = PORT_FIRST + slice * PORTS_PER_SLICE
    const server = createServer(socket => socket.destroy())
    try {
      server.listen(lock, '127.0.0.1')
      await once(server, 'listening')
      server.unref()
      return { first: lock + 1, last: lock + PORTS_PER_SLICE - 1, release: () => void server.close() }
    } catch {
      // Another test holds this slice.
    }
  }
  throw new Error(`all ports from ${PORT_FIRST} to ${PORT_FIRST + SLICES * PORTS_PER_SLICE - 1} are in use by tests`)
}
