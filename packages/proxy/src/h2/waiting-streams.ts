import { ErrorCode } from './error-code.ts'
import { SettingId } from './frames/settings.ts'
import type { Http2Clock } from './io.ts'
import type { Http2Limits } from './limits.ts'
import type { SettingsAcks } from './settings-acks.ts'
import type { Http2Stream } from './stream.ts'

/** A narrow window lasts at least this long, because peers take frequent SETTINGS frames for a flood. */
const NARROW_MS_MIN = 1_000

/** The memory that the waiting streams of several connections share. */
export interface SharedBudget {
  readonly isExceeded: boolean
  charge(bytes: number): void
  release(bytes: number): void
}

const NO_BUDGET: SharedBudget = { isExceeded: false, charge() {}, release() {} }

/** The part of a connection that `WaitingStreams` uses. */
export interface WaitingStreamsHost {
  readonly limits: Http2Limits
  readonly settingsAcks: SettingsAcks
  readonly streams: readonly Http2Stream[]
  creditConnection(bytes: number): void
  fail(code: number, detail: string): void
}

/**
 * Bounds what the waiting streams of a connection buffer. It leaves the connection's window open, because the other
 * streams need that window to finish.
 *
 * When the waiting streams hold too much, a SETTINGS frame narrows the window of every stream (RFC 9113 §6.9.2). Each
 * stream that does not wait gets the difference back by a WINDOW_UPDATE. So only the waiting streams stop.
 */
export class WaitingStreams {
  readonly #host: WaitingStreamsHost
  readonly #clock: Http2Clock
  readonly #budget: SharedBudget
  #heldBytes = 0
  #isNarrow = false
  #narrowedAtMs = 0
  /** The most that a peer which obeys the narrow windows can make the waiting streams hold. */
  #ceilingBytes = 0
  /** The connection's credit that is kept back until the peer has acknowledged the narrow windows. */
  #uncreditedBytes = 0

  constructor(host: WaitingStreamsHost, clock: Http2Clock, budget: SharedBudget = NO_BUDGET) {
    this.#host = host
    this.#clock = clock
    this.#budget = budget
  }

  /** By how many bytes the windows of streams are narrower than usual. */
  get narrowingBytes(): number {
    const { streamWindowBytes, waitingWindowBytes } = this.#host.limits
    return this.#isNarrow ? Math.max(0, streamWindowBytes - waitingWindowBytes) : 0
  }

  /** Narrows the windows if the waiting streams of this connection, or those of all connections, hold too much. */
  narrowIfFull(): void {
    const { limits } = this.#host
    if (this.#isNarrow || (this.#heldBytes <= limits.receiveBufferBytesMax && !this.#budget.isExceeded)) return
    this.#isNarrow = true
    this.#narrowedAtMs = this.#clock.nowMs()
    this.#ceilingBytes =
      this.#heldBytes + limits.connectionWindowBytes + limits.concurrentStreamsMax * limits.waitingWindowBytes
    this.#announceWindow()
    for (const stream of this.#host.streams) stream.keepFullWindow()
  }

  /** Restores the usual windows once nothing is held, so that later uploads need no WINDOW_UPDATE to get going. */
  widenIfEmpty(): void {
    if (!this.#isNarrow || this.#heldBytes > 0 || this.#budget.isExceeded || this.#host.settingsAcks.isPending) return
    if (this.#clock.nowMs() - this.#narrowedAtMs < NARROW_MS_MIN) return
    this.#isNarrow = false
    this.#announceWindow()
  }

  /** Counts bytes that a waiting stream has buffered. */
  hold(bytes: number): void {
    this.#heldBytes += bytes
    this.#budget.charge(bytes)
    this.narrowIfFull()
    if (this.#isNarrow && this.#heldBytes > this.#ceilingBytes) {
      this.#host.fail(ErrorCode.FLOW_CONTROL_ERROR, 'DATA beyond the windows of waiting streams')
    } else if (this.#isNarrow && this.#host.settingsAcks.isPending) {
      this.#uncreditedBytes += bytes
    } else {
      this.#host.creditConnection(bytes)
    }
  }

  /** Stops counting bytes, because they were delivered or dropped, or because their stream no longer waits. */
  release(bytes: number): void {
    if (bytes === 0) return
    this.#heldBytes -= bytes
    this.#budget.release(bytes)
  }

  /** Called when the peer has acknowledged all SETTINGS frames. */
  onAcknowledged(): void {
    this.#host.creditConnection(this.#uncreditedBytes)
    this.#uncreditedBytes = 0
  }

  #announceWindow(): void {
    const bytes = this.#host.limits.streamWindowBytes - this.narrowingBytes
    this.#host.settingsAcks.send([[SettingId.INITIAL_WINDOW_SIZE, bytes]])
  }
}
