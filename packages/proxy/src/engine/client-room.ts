import { readFileSync } from 'node:fs'
import type { Logger } from '@waiter/base'
import type { ClientPeer } from '../client/connection-owner.ts'
import type { Clock } from '../time/clock.ts'

/**
 * At the connection limit, this many idle clients are closed at once, so that the limit is not reached again
 * immediately.
 */
const CLOSED_AT_ONCE = 64
/**
 * After a search for idle clients to close has found none, the next search waits this long. Searching thousands of
 * clients takes a fraction of a millisecond.
 */
const LOOK_PAUSE_MS = 100
const LOG_PAUSE_MS = 60_000
/** The share of file descriptors that clients may use. The rest is for connections to backends. */
export const CLIENTS_PART = 0.75
/** The error codes for a process or machine that has run out of file descriptors. */
const OUT_OF_FILES: ReadonlySet<string> = new Set(['EMFILE', 'ENFILE'])

export interface ClientRoomOptions {
  readonly clients: ReadonlySet<ClientPeer>
  readonly clientsMax: number
  readonly clock: Clock
  readonly log: Logger
  /** How many files this process may open. */
  readonly openFilesMax?: number
}

/** Makes room for new connections by closing idle ones. Their clients reconnect when they need to. */
export class ClientRoom {
  readonly #options: ClientRoomOptions
  readonly #clientsMax: number
  #nextLookAtMs = Number.NEGATIVE_INFINITY
  #nextLogAtMs = Number.NEGATIVE_INFINITY

  constructor(options: ClientRoomOptions) {
    this.#options = options
    const { clientsMax, openFilesMax = readOpenFilesMax() } = options
    this.#clientsMax = Math.min(clientsMax, Math.floor(openFilesMax * CLIENTS_PART))
  }

  /**
   * Whether another client connection fits under the connection limit. At the limit, it first tries to make room by
   * closing idle connections.
   */
  admits(pending = 0): boolean {
    const isFull = (): boolean => this.#options.clients.size + pending >= this.#clientsMax
    if (isFull()) this.#make('clients')
    return !isFull()
  }

  /** Closes idle clients if a socket could not be opened for lack of file descriptors. */
  noteError(code: string): void {
    if (OUT_OF_FILES.has(code)) this.#make('files')
  }

  #make(lack: 'clients' | 'files'): void {
    const { clients, clock, log } = this.#options
    const nowMs = clock.nowMs()
    if (nowMs < this.#nextLookAtMs) return
    const resting: ClientPeer[] = []
    for (const client of clients) {
      if (client.isIdle) resting.push(client)
      if (resting.length === CLOSED_AT_ONCE) break
    }
    for (const client of resting) client.destroy()
    if (resting.length === 0) this.#nextLookAtMs = nowMs + LOOK_PAUSE_MS
    if (nowMs < this.#nextLogAtMs) return
    this.#nextLogAtMs = nowMs + LOG_PAUSE_MS
    log.warn(
      { clients: clients.size, clientsMax: this.#clientsMax, closed: resting.length },
      lack === 'files'
        ? 'out of file descriptors; closing idle connections. Raise the open file limit (ulimit -n)'
        : 'client connection limit reached; closing idle connections. Raise the open file limit (ulimit -n)',
    )
  }
}

function readOpenFilesMax(): number {
  try {
    const [, soft] = /^Max open files\s+(\d+)/m.exec(readFileSync('/proc/self/limits', 'latin1')) ?? []
    return soft === undefined ? Number.POSITIVE_INFINITY : Number(soft)
  } catch {
    return Number.POSITIVE_INFINITY // /proc is available only on Linux.
  }
}
