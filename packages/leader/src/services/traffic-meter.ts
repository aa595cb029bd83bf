import type { Millis } from '@waiter/base'
import type { Traffic } from '@waiter/scaling'
import type { LoadFigures } from './router-load.ts'

/**
 * The usual maximum delay of a load report: a router holds back steady traffic for up to a second. Traffic is
 * extrapolated between reports, and this delay limits how much of an overestimate is deducted from later traffic.
 */
export const REPORT_DELAY_MS = 1_100
/**
 * A router's first load report has only lifetime totals, so it does not show recent arrivals. Its latest request still
 * counts as one new arrival if it is no older than this.
 */
const RECENT_MS = 1_000

export interface MeteredTraffic extends Traffic {
  /** The part of `requestSeconds` that requests spent on instances. */
  readonly busySeconds: number
}

/** The request counts of a service, summed over all routers. */
interface Load {
  readonly outstanding: number
  readonly waiting: number
}

/**
 * Turns the routers' running totals into the traffic between two decisions. Between reports it assumes that the load is
 * constant, and the next report corrects that. So a lost report loses nothing.
 */
export class TrafficMeter {
  #atMs: Millis = 0
  #outstandingMs = 0
  #waitingMs = 0
  #arrivals = 0
  #outstandingBefore = 0

  /** Accumulates request time up to now. Call it before the load changes. */
  advance({ outstanding, waiting }: Load, nowMs: Millis): void {
    this.#outstandingMs += outstanding * (nowMs - this.#atMs)
    this.#waitingMs += waiting * (nowMs - this.#atMs)
    this.#atMs = nowMs
  }

  /**
   * Handles a router's first report. Its totals are only a baseline, because they may span days under other leaders.
   */
  addFirst(row: LoadFigures & { readonly lastRequestMs: Millis }, wallMs: Millis): void {
    this.#arrivals += Math.max(row.outstanding, Math.abs(wallMs - row.lastRequestMs) < RECENT_MS ? 1 : 0)
  }

  add(before: LoadFigures, row: LoadFigures, elapsedMs: number): void {
    // The totals restart at zero if the router has dropped the service since its last report.
    this.#arrivals += row.total < before.total ? row.total : row.total - before.total
    const countedMs = (row.outstandingMs ?? 0) - (before.outstandingMs ?? 0)
    if (countedMs > 0) this.#outstandingMs += countedMs - before.outstanding * elapsedMs
  }

  /** Returns the traffic since the last call. */
  take(load: Load, nowMs: Millis): MeteredTraffic {
    this.advance(load, nowMs)
    const traffic = {
      requestSeconds: Math.max(0, this.#outstandingMs) / 1_000,
      busySeconds: Math.max(0, this.#outstandingMs - this.#waitingMs) / 1_000,
      arrivals: this.#arrivals,
      answers: Math.max(0, this.#outstandingBefore + this.#arrivals - load.outstanding),
    }
    this.#outstandingMs = Math.max(Math.min(0, this.#outstandingMs), -REPORT_DELAY_MS * this.#outstandingBefore)
    this.#waitingMs = 0
    this.#arrivals = 0
    this.#outstandingBefore = load.outstanding
    return traffic
  }
}
