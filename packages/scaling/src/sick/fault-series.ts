import { countOf, type Millis } from '@waiter/base'
import { decideBusy } from '../decide-busy.ts'

/** The requests that have waited unusually long at an instance, while it has answered no other. */
export interface Hang {
  readonly requests: number
  readonly sinceMs: Millis
  /** True if another instance has since answered a request for the same URL. */
  readonly isOvertaken: boolean
}

/** Other routes and other routers get this long to show that the instance works. */
const SERIES_MS_MIN = 10_000

export interface SeriesFacts {
  /** The value of `expiry-threshold`. */
  readonly failuresMin: number
  /** True if the instance has requests, so that it may be full. */
  readonly isAtWork: boolean
  readonly hang: Hang | undefined
  readonly slowestSuccessMs: number
  readonly nowMs: Millis
}

/** The faults of an instance since its last good answer at any router (rule K10). */
export class FaultSeries {
  #count = 0
  #lastMs: Millis
  readonly #firstMs: Millis
  #evidence: string | undefined

  constructor(nowMs: Millis) {
    this.#firstMs = this.#lastMs = nowMs
  }

  get count(): number {
    return this.#count
  }

  add(faults: number, nowMs: Millis): void {
    this.#count += faults
    this.#lastMs = nowMs
  }

  /** Returns the evidence once the series has shown that the instance is broken. Time without requests is none. */
  judge({ failuresMin, isAtWork, hang, slowestSuccessMs, nowMs }: SeriesFacts): string | undefined {
    const lastedMs = Math.max(this.#lastMs - this.#firstMs, nowMs - (hang?.sinceMs ?? nowMs))
    const mayBeFull = isAtWork && decideBusy({ unansweredMs: lastedMs, slowestSuccessMs }) > 0
    if (this.#count >= failuresMin && lastedMs >= SERIES_MS_MIN && !mayBeFull)
      this.#evidence ??= `it has failed ${countOf(this.#count, 'request')} in ${Math.round(lastedMs / 1_000)} s, and answered none well`
    return this.#evidence
  }
}
