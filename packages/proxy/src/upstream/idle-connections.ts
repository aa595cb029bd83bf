import type { UpstreamConnection } from './upstream-connection.ts'

/** The keep-alive timeout that is assumed until the backend's own is known. */
const KEPT_MS_GUESS = 2_000
/**
 * Stop reusing a connection this long before the backend's keep-alive timeout, to allow for network and event loop
 * delays.
 */
const MARGIN_MS_MAX = 1_000

/**
 * The idle connections to one host and port, most recently used last. Also estimates the backend's keep-alive timeout.
 */
export class IdleConnections {
  readonly #resting: UpstreamConnection[] = []
  /** The timeout that the backend announced, as in `Keep-Alive: timeout=5`. */
  #promisedMs = Number.POSITIVE_INFINITY
  /**
   * The backend's keep-alive timeout as last observed from the closing of idle connections, or NaN if it is unknown.
   */
  #keptMs = Number.NaN

  get count(): number {
    return this.#resting.length
  }

  /**
   * How long a connection may have been idle and still be used for a request that cannot be retried. After that, the
   * backend's keep-alive timeout might close it just as the request is sent.
   */
  get safeAgeMs(): number {
    const fallbackMs = this.#promisedMs === Number.POSITIVE_INFINITY ? KEPT_MS_GUESS : this.#promisedMs
    const keptMs = Math.min(this.#promisedMs, Number.isNaN(this.#keptMs) ? fallbackMs : this.#keptMs)
    return keptMs - Math.min(MARGIN_MS_MAX, keptMs / 2)
  }

  /**
   * How long the backend can be trusted to keep a connection, or 0 if it has announced no timeout. Such a backend may
   * give each connection one of a few threads, and an idle one would then keep other clients out.
   */
  get announcedMs(): number {
    return this.#promisedMs === Number.POSITIVE_INFINITY ? 0 : this.#promisedMs - MARGIN_MS_MAX
  }

  /** Takes the most recently used connection. It is the most likely to be alive, and the others can then expire. */
  take(isRepeatable: boolean): UpstreamConnection | undefined {
    if (!isRepeatable) {
      const youngest = this.#resting.at(-1)
      if (youngest === undefined || youngest.idleMs > this.safeAgeMs) return undefined
    }
    return this.#resting.pop()
  }

  add(connection: UpstreamConnection): void {
    this.#resting.push(connection)
  }

  /** Removes a connection. Returns false if it was not in this list. */
  remove(connection: UpstreamConnection): boolean {
    const index = this.#resting.lastIndexOf(connection)
    if (index < 0) return false
    this.#resting.splice(index, 1)
    return true
  }

  /** Updates the estimate after the backend, or the proxy, has closed a connection that was idle for `idleMs`. */
  learn(idleMs: number, byBackend: boolean): void {
    if (byBackend || !(idleMs < this.#keptMs)) this.#keptMs = idleMs
  }

  /** Records the timeout in a response's `keep-alive` field. */
  learnPromise(keepAlive: string): void {
    const seconds = /(?:^|[,;\s])timeout=(\d{1,6})\b/i.exec(keepAlive)?.[1]
    if (seconds !== undefined) this.#promisedMs = Number(seconds) * 1000
  }
}
