import type { Http2Clock } from './io.ts'
import type { Outbound } from './outbound.ts'
import { TokenBucket } from './token-bucket.ts'

/**
 * The burst limit for the empty SETTINGS frames that we send to learn when the peer has read our output. It is well
 * below what servers treat as a flood.
 */
const SYNCS_BURST = 20
const SYNCS_PER_SECOND = 2

/**
 * Tracks the acknowledgements of our SETTINGS frames. The peer handles frames in order, so an acknowledgement also
 * shows that it has read everything that we sent earlier.
 *
 * A PING would show the same, but gRPC servers close the connection after three PINGs (`too_many_pings`).
 */
export class SettingsAcks {
  readonly #outbound: Outbound
  readonly #clock: Http2Clock
  /** How many of our SETTINGS frames await their acknowledgement. */
  #pendingCount = 0
  #isClosed = false
  /**
   * The callbacks that wait for the next SETTINGS acknowledgement. The set and the rate limiter are created on first
   * use.
   */
  #waiters: Set<() => void> | null = null
  #syncs: TokenBucket | null = null

  constructor(outbound: Outbound, clock: Http2Clock) {
    this.#outbound = outbound
    this.#clock = clock
  }

  get isPending(): boolean {
    return this.#pendingCount > 0
  }

  get hasWaiters(): boolean {
    return this.#waiters !== null && this.#waiters.size > 0
  }

  /** Sends a SETTINGS frame. */
  send(settings: readonly (readonly [id: number, value: number])[]): void {
    this.#pendingCount += 1
    this.#outbound.output.writeSettings(settings)
    this.#outbound.schedule()
  }

  /** Handles a SETTINGS acknowledgement. Returns false if none was expected. */
  receive(): boolean {
    if (!this.isPending) return false
    this.#pendingCount -= 1
    this.#callWaiters()
    return true
  }

  /**
   * Calls back at the next acknowledgement, or when the connection ends. Returns false, and does not call back, if the
   * connection is over or the rate limit is reached.
   */
  wait(callback: () => void): boolean {
    if (this.#isClosed) return false
    if (!this.isPending) {
      this.#syncs ??= new TokenBucket(SYNCS_BURST, SYNCS_PER_SECOND)
      if (!this.#syncs.take(this.#clock.nowMs())) return false
      this.send([])
    }
    this.#waiters ??= new Set()
    this.#waiters.add(callback)
    return true
  }

  stopWaiting(callback: () => void): void {
    this.#waiters?.delete(callback)
  }

  close(): void {
    this.#isClosed = true
    this.#callWaiters()
  }

  #callWaiters(): void {
    const waiters = this.#waiters
    this.#waiters = null
    for (const callback of waiters ?? []) callback()
  }
}
