import type { Logger, Millis } from '@waiter/base'
import type { PlatformOutage } from '../scheduler.ts'
import type { Timers } from '../timers.ts'

/**
 * Failures count as an outage only after this time. A retry usually fixes a dropped connection or a single 503 sooner.
 */
const TOLERATED_MS = 1_000
const REASON_CHARS_MAX = 500

export interface ReachabilityOptions {
  /** The platform's name, for the log. */
  readonly platform: string
  readonly timers: Timers
  readonly log: Logger
}

/** Tracks whether a platform's API is reachable. It logs the first failure and the recovery, not every retry. */
export class Reachability {
  readonly #options: ReachabilityOptions
  #failure: PlatformOutage | null = null
  /** When the failure began, by the monotonic clock. */
  #failedAtMs: Millis = 0

  constructor(options: ReachabilityOptions) {
    this.#options = options
  }

  get outage(): PlatformOutage | null {
    return this.#options.timers.nowMs() - this.#failedAtMs >= TOLERATED_MS ? this.#failure : null
  }

  /** Records a failed call. `reason` is shown to users, so it must not contain credentials. */
  failed(reason: string): void {
    const { platform, timers, log } = this.#options
    if (this.#failure === null) {
      this.#failedAtMs = timers.nowMs()
      log.warn({ platform, reason }, 'cannot reach the platform; retrying')
    }
    this.#failure = { sinceMs: this.#failure?.sinceMs ?? timers.wallMs(), reason: reason.slice(0, REASON_CHARS_MAX) }
  }

  succeeded(): void {
    if (this.#failure === null) return
    const { platform, timers, log } = this.#options
    this.#failure = null
    log.info({ platform, outageMs: Math.round(timers.nowMs() - this.#failedAtMs) }, 'the platform is reachable again')
  }
}
