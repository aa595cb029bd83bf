import type { Logger, Millis } from '@waiter/base'
import { ForkServer } from './fork-server.ts'
import { type Child, type ShellSpawn, spawnShell } from './spawn-shell.ts'

/**
 * After this many instance starts in quick succession, Waiter starts a helper process (the fork server) that spawns
 * instances more cheaply. Starting the helper costs about as much as this many direct starts.
 */
const BURST_STARTS = 10
/** A direct start copies this process's page tables. So it counts as one more start for each this much of its memory. */
const BYTES_PER_START = 100 * 2 ** 20
/** Two instance starts count as part of the same burst if they are at most this far apart. */
const BURST_PAUSE_MS_MAX = 1000

/** Starts shells. Occasional ones are spawned by this process, and bursts by a fork server. */
export class Spawner {
  readonly #log: Logger
  readonly #nowMs: () => Millis
  readonly #readBytes: () => number
  #server: ForkServer | undefined
  #startsInRow = 0
  #startedAtMs = Number.NEGATIVE_INFINITY

  constructor(log: Logger, nowMs: () => Millis, readBytes: () => number = process.memoryUsage.rss) {
    this.#readBytes = readBytes
    this.#log = log
    this.#nowMs = nowMs
  }

  /** Starts a shell. If this throws, the shell may still be running. */
  async spawn(wanted: ShellSpawn): Promise<Child> {
    const server = this.#server
    if (server !== undefined) await server.started
    if (server?.isOpen) return await server.spawn(wanted)
    if (this.#server === server) this.#countStart()
    return await spawnShell(wanted, (details, message) => this.#log.warn(details, message))
  }

  /** Closes the fork server. The shells keep running. */
  close(): void {
    this.#server?.close()
  }

  #countStart(): void {
    const nowMs = this.#nowMs()
    const cost = Math.max(1, Math.floor(this.#readBytes() / BYTES_PER_START))
    this.#startsInRow = nowMs - this.#startedAtMs > BURST_PAUSE_MS_MAX ? 1 : this.#startsInRow + cost
    this.#startedAtMs = nowMs
    if (this.#startsInRow < BURST_STARTS) return
    this.#startsInRow = 0
    this.#server = new ForkServer(this.#log)
  }
}
