import type { Logger, Millis } from '@waiter/base'
import { ForkServer } from './fork-server.ts'
import { type Child, type ShellSpawn, spawnShell } from './spawn-shell.ts'

/**
 * After this many instance starts in quick succession, Waiter starts a helper process (the fork server) that spawns
 * instances more cheaply. Starting the helper costs about as much as this many direct starts.
 */
const BURST_STARTS = 10
/** Two instance starts count as part of the same burst if they are at most this far apart. */
const BURST_PAUSE_MS_MAX = 1000

/** Starts shells. Occasional ones are spawned by this process, and bursts by a fork server. */
export class Spawner {
  readonly #log: Logger
  readonly #nowMs: () => Millis
  #server: ForkServer | undefined
  #startsInRow = 0
  #startedAtMs = Number.NEGATIVE_INFINITY

  constructor(log: Logger, nowMs: () => Millis) {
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
    this.#startsInRow = nowMs - this.#startedAtMs > BURST_PAUSE_MS_MAX ? 1 : this.#startsInRow + 1
    this.#startedAtMs = nowMs
    if (this.#startsInRow < BURST_STARTS) return
    this.#startsInRow = 0
    this.#server = new ForkServer(this.#log)
  }
}
