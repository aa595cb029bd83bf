import { readFileSync } from 'node:fs'
import { attempt, type Logger } from '@waiter/base'
import type { ClientPeer } from '../client/connection-owner.ts'
import type { ProxyLimits } from '../contract/limits.ts'
import type { Clock } from '../time/clock.ts'
import type { Shares } from './shares.ts'

/** At a limit, this part of the clients is closed at once, so that the limit is not reached again immediately. */
const CLOSED_PART = 1 / 64
/**
 * After a search for idle clients to close has found none, the next search waits this long. Searching thousands of
 * clients takes a fraction of a millisecond.
 */
const LOOK_PAUSE_MS = 100
const LOG_PAUSE_MS = 60_000
/** The share of file descriptors that clients may use. The rest is for connections to backends. */
export const CLIENTS_PART = 0.75
/** The descriptors that stay free for the rest of the process, such as its listeners, logs and other connections. */
const OWN_FILES = { countMin: 96, part: 1 / 16 }
/** The error codes for a process or machine that has run out of file descriptors. */
const OUT_OF_FILES: ReadonlySet<string> = new Set(['EMFILE', 'ENFILE'])

/** How many connections of clients the server may have, and how many of clients and backends together. */
export interface SocketLimits {
  readonly connections: number
  readonly files: number
}

/** @param openFilesMax how many files this process may open */
export function computeSocketLimits(
  { clientConnectionsMax }: Pick<ProxyLimits, 'clientConnectionsMax'>,
  openFilesMax: number = readOpenFilesMax(),
): SocketLimits {
  const clientFiles = Math.floor(openFilesMax * CLIENTS_PART)
  const ownFiles = Math.max(OWN_FILES.countMin, Math.ceil(openFilesMax * OWN_FILES.part))
  return {
    connections: Math.min(clientConnectionsMax, clientFiles),
    files: Math.max(clientFiles, openFilesMax - ownFiles),
  }
}

/** A pool of connections to backends. */
interface Backends {
  readonly openCount: number
  readonly idleCount: number
  closeAll(scope: 'idle'): void
}

export interface ClientRoomOptions {
  readonly clients: ReadonlySet<Pick<ClientPeer, 'idleRank' | 'destroy'>>
  readonly pools: readonly Backends[]
  readonly limits: SocketLimits
  readonly shares: Pick<Shares, 'countIfStale' | 'noteGrowth'>
  readonly clock: Clock
  readonly log: Logger
}

/** Makes room for new connections by closing those without a request. Their clients reconnect when they need to. */
export class ClientRoom {
  readonly #options: ClientRoomOptions
  #nextLookAtMs = Number.NEGATIVE_INFINITY
  #nextLogAtMs = Number.NEGATIVE_INFINITY

  constructor(options: ClientRoomOptions) {
    this.#options = options
  }

  /** Whether another client connection fits. At a limit, it first tries to make room by closing idle connections. */
  admits(pending = 0): boolean {
    const { clients, limits } = this.#options
    if (this.#lacksFiles(pending)) this.#freeFiles()
    else if (clients.size + pending >= limits.connections) this.#closeIdleClients('clients')
    return clients.size + pending < limits.connections && !this.#lacksFiles(pending)
  }

  /** Makes room for a connection to a backend that is being opened. That happens later, as the caller may be amid a read. */
  noteBackendConnection(): void {
    this.#options.shares.noteGrowth('files', 1)
    if (this.#lacksFiles(0)) queueMicrotask(this.admits.bind(this, 0))
  }

  /** Closes idle connections if a socket could not be opened for lack of file descriptors. */
  noteError(code: string): void {
    if (OUT_OF_FILES.has(code)) this.#freeFiles()
  }

  #lacksFiles(pending: number): boolean {
    const { clients, pools, limits } = this.#options
    let files = clients.size + pending
    for (const pool of pools) files += pool.openCount
    return files >= limits.files
  }

  /** Connections to backends go first, because no request can be on its way over them. */
  #freeFiles(): void {
    let closed = 0
    for (const pool of this.#options.pools) {
      closed += pool.idleCount
      if (pool.idleCount > 0) pool.closeAll('idle')
    }
    if (closed < this.#closedAtOnce) this.#closeIdleClients('files')
  }

  get #closedAtOnce(): number {
    return Math.ceil(this.#options.limits.connections * CLOSED_PART)
  }

  #closeIdleClients(lack: 'clients' | 'files'): void {
    const { clients, limits, shares, clock, log } = this.#options
    const nowMs = clock.nowMs()
    if (nowMs < this.#nextLookAtMs) return
    // Requests that give way leave idle connections behind.
    shares.countIfStale()
    const idle = [...clients]
      .flatMap(client => {
        const rank = client.idleRank
        return rank === undefined ? [] : { client, rank }
      })
      .sort((one, other) => one.rank - other.rank)
      .slice(0, this.#closedAtOnce)
    for (const { client } of idle) client.destroy()
    if (idle.length === 0) this.#nextLookAtMs = nowMs + LOOK_PAUSE_MS
    if (nowMs < this.#nextLogAtMs) return
    this.#nextLogAtMs = nowMs + LOG_PAUSE_MS
    log.warn(
      { clients: clients.size, clientsMax: limits.connections, closed: idle.length },
      lack === 'files'
        ? 'out of file descriptors; closing idle connections. Raise the open file limit (ulimit -n)'
        : 'client connection limit reached; closing idle connections. Raise the open file limit (ulimit -n)',
    )
  }
}

function readOpenFilesMax(): number {
  const limits = attempt(() => readFileSync('/proc/self/limits', 'latin1')) ?? '' // /proc is available only on Linux.
  const [, soft] = /^Max open files\s+(\d+)/m.exec(limits) ?? []
  return soft === undefined ? Number.MAX_SAFE_INTEGER : Number(soft)
}
