import type { CancelTimer, Clock } from '@waiter/base'
import { findSocketFiles, isSocketFile, listSocketsOn } from './listening-ports.ts'

/** A starting instance is probed every few milliseconds, and the tables of sockets are too costly for that. */
const CLOSED_FOR_MS = 20
/** How often the guard looks whether the sockets are still open. That costs one `readlink` for each. */
const WATCH_MS = 100

export interface PortGuardOptions {
  readonly port: number
  readonly clock: Clock
  /** Returns the processes that the instance has at present. */
  listPids(): Promise<readonly number[]>
}

export interface PortObserver {
  /** The instance has closed a socket that it had on the port. */
  onClosed(): void
  /** A socket on the port is not among the instance's open files, or Waiter may not read those. */
  onForeign(): void
}

/**
 * Verifies that an instance holds its fixed port. Other programs want the same well-known numbers, and a health check
 * cannot tell who answers it. So every socket that listens on the port, at any address, must be a file of the instance.
 */
export class PortGuard {
  readonly #options: PortGuardOptions
  /** The path in `/proc` of each socket that the instance has on the port, by inode. */
  #files: ReadonlyMap<string, string> = new Map()
  #closedUntilMs = Number.NEGATIVE_INFINITY
  #observer: PortObserver | undefined
  #cancelWatch: CancelTimer | undefined

  constructor(options: PortGuardOptions) {
    this.#options = options
  }

  watch(observer: PortObserver): void {
    this.#observer = observer
  }

  stop(): void {
    this.#observer = undefined
    this.#cancelWatch?.()
  }

  /** Whether the instance listens on the port, and nobody else does. */
  async holds(): Promise<boolean> {
    const { port, clock, listPids } = this.#options
    if (clock.nowMs() < this.#closedUntilMs) return false
    const sockets = listSocketsOn(port)
    if (sockets.length === 0) {
      this.#closedUntilMs = clock.nowMs() + CLOSED_FOR_MS
      return false
    }
    const areKnown = (inodes: readonly string[]): boolean => inodes.every(inode => this.#files.has(inode))
    if (areKnown(sockets) && this.#areOpen()) return true
    this.#files = findSocketFiles(await listPids(), sockets)
    this.#scheduleWatch()
    const now = listSocketsOn(port)
    // A socket that has been opened or closed during the search proves nothing.
    if (!areKnown(now.filter(inode => sockets.includes(inode)))) this.#observer?.onForeign()
    return now.length > 0 && areKnown(now)
  }

  #areOpen(): boolean {
    for (const [inode, path] of this.#files) if (!isSocketFile(path, inode)) return false
    return true
  }

  #scheduleWatch(): void {
    this.#cancelWatch?.()
    if (this.#observer === undefined || this.#files.size === 0) return
    this.#cancelWatch = this.#options.clock.schedule(WATCH_MS, () => {
      if (this.#areOpen()) this.#scheduleWatch()
      else this.#observer?.onClosed()
    })
  }
}
