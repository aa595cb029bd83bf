import { MS_PER_SECOND } from '@waiter/base'

/**
 * The retry budget refills to this many retries even without requests, because a service with little traffic also loses
 * an instance at times.
 */
const FLOOR = 20
/** The rate at which the budget refills to the minimum without requests. */
const FLOOR_PER_SECOND = 2
/**
 * The fraction of a retry that each request adds to the retry budget. In the long run, at most one request in four is
 * sent twice.
 */
const PER_REQUEST = 0.25
/** The maximum budget. It covers the requests that fail when one instance of a busy service dies. */
const TOKENS_MAX = 500

/** The retry statistics, as shown by `/state`. */
export interface RetryCounts {
  /** Retries that could be made now. */
  readonly available: number
  readonly granted: number
  readonly denied: number
}

/**
 * Limits the retries of requests that were sent, so that they cannot multiply a service's load. When every instance
 * fails, N requests are sent at most N + N / 4 times, plus the saved retries (at most 500).
 */
export class RetryBudget {
  #tokens = FLOOR
  #refilledAtMs: number
  #granted = 0
  #denied = 0

  constructor(nowMs: number) {
    this.#refilledAtMs = nowMs
  }

  /** Adds to the budget for one incoming request. */
  deposit(): void {
    this.#tokens = Math.min(TOKENS_MAX, this.#tokens + PER_REQUEST)
  }

  /** Takes one retry from the budget. Returns false if the budget is exhausted. */
  take(nowMs: number): boolean {
    this.#refill(nowMs)
    if (this.#tokens < 1) {
      this.#denied += 1
      return false
    }
    this.#tokens -= 1
    this.#granted += 1
    return true
  }

  counts(nowMs: number): RetryCounts {
    this.#refill(nowMs)
    return { available: Math.floor(this.#tokens), granted: this.#granted, denied: this.#denied }
  }

  #refill(nowMs: number): void {
    const gained = ((nowMs - this.#refilledAtMs) / MS_PER_SECOND) * FLOOR_PER_SECOND
    this.#refilledAtMs = nowMs
    if (this.#tokens < FLOOR) this.#tokens = Math.min(FLOOR, this.#tokens + gained)
  }
}
