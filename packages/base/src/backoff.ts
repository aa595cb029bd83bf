import type { Millis } from './ids.ts'

/** The delay starts at `firstMs` and doubles with each retry, up to `maxMs`. */
export interface BackoffLimits {
  readonly firstMs: Millis
  readonly maxMs: Millis
}

/**
 * Returns the delay before a retry, in whole milliseconds. Jitter shortens it by up to half, so that clients do not
 * retry in step. Jitter never lengthens it.
 *
 * @param retries the number of earlier retries in a row
 * @param random returns a number from 0 to 1; simulations pass a seeded generator
 */
export function computeRetryMs({ firstMs, maxMs }: BackoffLimits, retries: number, random: () => number): Millis {
  return Math.ceil(Math.min(maxMs, firstMs * 2 ** retries) * (0.5 + random() / 2))
}

/** Exponential back-off with jitter, for a loop that does not count its own retries. */
export class Backoff {
  readonly #limits: BackoffLimits
  readonly #random: () => number
  #retries = 0

  constructor(limits: BackoffLimits, random: () => number) {
    this.#limits = limits
    this.#random = random
  }

  /** The number of retries since the last reset. */
  get retries(): number {
    return this.#retries
  }

  /** Counts a retry and returns the delay before it. */
  nextMs(): Millis {
    return computeRetryMs(this.#limits, this.#retries++, this.#random)
  }

  /** Starts again from the first delay. Call it after a success. */
  reset(): void {
    this.#retries = 0
  }
}
