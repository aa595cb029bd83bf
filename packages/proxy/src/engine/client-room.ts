import { readFileSync } from 'node:fs'
import type { Logger } from '@waiter/base'
import type { ClientPeer } from '../client/connection-owner.ts'
import type { Clock } from '../time/clock.ts'

/** Closed at a time: so many that room is not needed again at once. */
const CLOSED_AT_ONCE = 64
/** When no client rests, the next look is so much later: a look at thousands takes a part of a millisecond. */
const LOOK_PAUSE_MS = 100
const LOG_PAUSE_MS = 60_000
/** The other files are for connections to backends. */
export const CLIENTS_PART = 0.75
/** Codes of errors that say: this process, or the machine, has no file descriptor left. */
const OUT_OF_FILES: ReadonlySet<string> = new Set(['EMFILE', 'ENFILE'])

export interface ClientRoomOptions {
  readonly clients: ReadonlySet<ClientPeer>
  readonly clientsMax: number
  readonly clock: Clock
  readonly log: Logger
  /** How many files this process may open. */
  readonly openFilesMax?: number
}

/** Makes room for new connections by closing those of clients that rest: a client opens another when it needs one. */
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

  /** Whether another client can be admitted, possibly in place of an idle one. */
  admits(pending = 0): boolean {
    const isFull = (): boolean => this.#options.clients.size + pending >= this.#clientsMax
    if (isFull()) this.#make('clients')
    return !isFull()
  }

  /** Looks at the error of a socket that could not be opened. */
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
        ? 'no file descriptor is left: idle clients are disconnected. Let this process open more files (ulimit -n)'
        : 'as many clients as allowed: idle ones are disconnected. The limit grows with that of open files (ulimit -n)',
    )
  }
}

function readOpenFilesMax(): number {
  try {
    const [, soft] = /^Max open files\s+(\d+)/m.exec(readFileSync('/proc/self/limits', 'latin1')) ?? []
    return soft === undefined ? Number.POSITIVE_INFINITY : Number(soft)
  } catch {
    return Number.POSITIVE_INFINITY // another system than Linux
  }
}
