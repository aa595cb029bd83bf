import { NO_ENTRIES, withEntry } from '@waiter/base'
import { LogHistogram } from './log-histogram.ts'
import { Meter } from './meter.ts'

const US_PER_MS = 1_000
/**
 * The limit on distinct HTTP status codes that get a counter per service, because a backend could send hundreds of
 * different codes.
 */
const STATUSES_MAX = 64

/** The service-related reasons for which Waiter itself returns an error. */
export type ErrorReason = 'suspended' | 'queue-length' | 'deployment-error'

/** One router's metrics for one service, in addition to its request counts. All are cheap to update. */
export class ServiceMetrics {
  readonly requestRate: Meter
  errors: ReadonlyMap<ErrorReason, Meter> = NO_ENTRIES
  /** The time from the request head to the end of the response (µs). */
  readonly process: LogHistogram = new LogHistogram()
  /** The time from the request head to getting a slot (µs). */
  readonly getInstance: LogHistogram = new LogHistogram()
  /** The time from getting a slot to the response head (µs). */
  readonly backendResponse: LogHistogram = new LogHistogram()
  queueTimeouts = 0
  /** Most responses of a service have the same status, so the first one is counted without a map. */
  #firstStatus: number | undefined
  #firstStatusCount = 0
  #otherStatuses: ReadonlyMap<number, number> = NO_ENTRIES

  constructor(nowMs: number) {
    this.requestRate = new Meter(nowMs)
  }

  /** The number of responses by status, in the order in which the statuses first occurred. */
  get statuses(): ReadonlyMap<number, number> {
    if (this.#firstStatus === undefined) return NO_ENTRIES
    return new Map([[this.#firstStatus, this.#firstStatusCount], ...this.#otherStatuses])
  }

  onRequest(nowMs: number): void {
    this.requestRate.mark(nowMs)
  }

  onGranted(waitedMs: number): void {
    this.getInstance.record(waitedMs * US_PER_MS)
  }

  onAnswered(tookMs: number): void {
    this.backendResponse.record(tookMs * US_PER_MS)
  }

  onEnd(tookMs: number): void {
    this.process.record(tookMs * US_PER_MS)
  }

  onStatus(status: number): void {
    this.#firstStatus ??= status
    if (status === this.#firstStatus) {
      this.#firstStatusCount += 1
      return
    }
    const count = this.#otherStatuses.get(status)
    if (count === undefined && 1 + this.#otherStatuses.size >= STATUSES_MAX) return
    this.#otherStatuses = withEntry(this.#otherStatuses, status, (count ?? 0) + 1)
  }

  onError(reason: ErrorReason, nowMs: number): void {
    let meter = this.errors.get(reason)
    if (meter === undefined) {
      meter = new Meter(nowMs)
      this.errors = withEntry(this.errors, reason, meter)
    }
    meter.mark(nowMs)
  }
}
