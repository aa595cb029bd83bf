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
  readonly statuses: Map<number, number> = new Map()
  readonly errors: Map<ErrorReason, Meter> = new Map()
  /** The time from the request head to the end of the response (µs). */
  readonly process: LogHistogram = new LogHistogram()
  /** The time from the request head to getting a slot (µs). */
  readonly getInstance: LogHistogram = new LogHistogram()
  /** The time from getting a slot to the response head (µs). */
  readonly backendResponse: LogHistogram = new LogHistogram()
  queueTimeouts = 0

  constructor(nowMs: number) {
    this.requestRate = new Meter(nowMs)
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
    const count = this.statuses.get(status)
    if (count === undefined && this.statuses.size >= STATUSES_MAX) return
    this.statuses.set(status, (count ?? 0) + 1)
  }

  onError(reason: ErrorReason, nowMs: number): void {
    let meter = this.errors.get(reason)
    if (meter === undefined) {
      meter = new Meter(nowMs)
      this.errors.set(reason, meter)
    }
    meter.mark(nowMs)
  }
}
