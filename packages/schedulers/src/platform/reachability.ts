import type { Clock, Logger, Millis } from '@waiter/base'
import type { PlatformOutage } from '../scheduler.ts'

/**
 * Failures count as an outage only after this time. A retry usually fixes a dropped connection or a single 503 sooner.
 */
const TOLERATED_MS = 1_000
const REASON_CHARS_MAX = 500

export interface ReachabilityOptions {
  /** The platform's name, for the log. */
  readonly platform: string
  readonly clock: Clock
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
    return this.#options.clock.nowMs() - this.#failedAtMs >= TOLERATED_MS ? this.#failure : null
  }

  /** Whether the last call has failed. That becomes an outage if no call succeeds soon. */
  get isFailing(): boolean {
    return this.#failure !== null
  }

  /** Records a failed call. `reason` is shown to users, so it must not contain credentials. */
  failed(reason: string): void {
    const { platform, clock, log } = this.#options
    if (this.#failure === null) {
      this.#failedAtMs = clock.nowMs()
      log.warn({ platform, reason }, 'cannot reach the platform; retrying')
    }
    this.#failure = { sinceMs: this.#failure?.sinceMs ?? clock.wallMs(), reason: reason.slice(0, REASON_CHARS_MAX) }
  }

  succeeded(): void {
    if (this.#failure === null) return
    const { platform, clock, log } = this.#options
    this.#failure = null
    log.info({ platform, outageMs: Math.round(clock.nowMs() - this.#failedAtMs) }, 'the platform is reachable again')
  }
}
