import type { ServiceLoadRow } from '@waiter/protocol'
import type { FailureKind } from '@waiter/services'
import { ServiceMetrics } from '../metrics/service-metrics.ts'
import { AllowedSilences } from './allowed-silences.ts'
import { InstanceOutcomes } from './instance-outcomes.ts'
import { RecentMaximum } from './recent-maximum.ts'
import { isNearReported, type ReportedLoad } from './reported-load.ts'
import { RequestResults } from './request-results.ts'
import { RetryBudget } from './retry-budget.ts'
import { WorkMeter } from './work-meter.ts'

/** The minimum time for which the duration of a service's slowest request is kept. */
const SLOWEST_KEPT_MS = 3_600_000
/** The leader tolerates an unresponsive instance for this multiple of the slowest reported request duration. */
const SLOWEST_FACTOR = 2

/** Counters of one service on this router. */
export interface RequestCounts {
  total: number
  outstanding: number
  /** The outstanding requests that got a 202 and whose instances are still working. */
  async: number
  successful: number
  'client-error': number
  'generic-error': number
  'instance-error': number
}

/** These counters and estimates of a runtime pass to the next one when a dormant service is used again. */
export interface ServiceTotals
  extends Pick<
    ServiceCounts,
    'counts' | 'fallbacks' | 'outcomes' | 'refused' | 'clientErrors' | 'lastRequestMs' | 'lastOpenedMs'
  > {
  readonly results: RequestResults
  readonly reported: ReportedLoad | undefined
  readonly outstandingMs: number
  readonly slowestSuccess: RecentMaximum
  readonly metrics: ServiceMetrics | undefined
  readonly retries: RetryBudget | undefined
  readonly work: WorkMeter | undefined
  readonly leaveMs: number | undefined
}

/**
 * Counts one service's requests on this router. It is a base class, so that a service needs no second object. A field
 * that must outlast a time without instances belongs in `ServiceTotals`.
 */
export class ServiceCounts {
  readonly counts: RequestCounts = {
    total: 0,
    outstanding: 0,
    async: 0,
    successful: 0,
    'client-error': 0,
    'generic-error': 0,
    'instance-error': 0,
  }
  /** Counts requests that fell back from this service to an older version (`source`), or to this service (`target`). */
  readonly fallbacks: { source: number; target: number } = { source: 0, target: 0 }
  readonly #results = new RequestResults()
  /** Requests that got no slot. */
  refused = 0
  /** The answers with a status from 400 to 499. */
  clientErrors = 0
  #reported: ReportedLoad | undefined
  /** The number of outstanding requests integrated over time (requests × milliseconds), up to `#countedAtMs`. */
  #outstandingMs = 0
  #countedAtMs = 0
  /** The requests that wait for the instance of their session. They are not reported as load, because no other instance helps. */
  protected pinnedWaiting = 0
  readonly #slowestSuccess: RecentMaximum
  readonly #openedAtMs: number
  /** These three are created on first use, because a router gets no request for many of the services that it knows. */
  #metrics: ServiceMetrics | undefined
  #retries: RetryBudget | undefined
  #work: WorkMeter | undefined
  readonly outcomes: InstanceOutcomes
  readonly allowedSilences: AllowedSilences = new AllowedSilences()
  lastRequestMs = 0
  /** When a part of this router last asked the table to open the service, by the monotonic clock. */
  lastOpenedMs: number = Number.NEGATIVE_INFINITY

  constructor(nowMs: number, totals: ServiceTotals | undefined) {
    this.#openedAtMs = nowMs
    this.#slowestSuccess = totals?.slowestSuccess ?? new RecentMaximum(SLOWEST_KEPT_MS, nowMs)
    this.outcomes = totals?.outcomes ?? new InstanceOutcomes(nowMs)
    if (totals === undefined) return
    this.counts = totals.counts
    this.fallbacks = totals.fallbacks
    this.refused = totals.refused
    this.clientErrors = totals.clientErrors
    this.lastRequestMs = totals.lastRequestMs
    this.lastOpenedMs = totals.lastOpenedMs
    this.#results = totals.results
    this.#reported = totals.reported
    this.#outstandingMs = totals.outstandingMs
    this.#metrics = totals.metrics
    this.#retries = totals.retries
    this.#work = totals.work
  }

  protected readTotals(leaveMs: number | undefined): ServiceTotals | undefined {
    if (this.lastOpenedMs === Number.NEGATIVE_INFINITY && this.counts.total + this.fallbacks.source === 0)
      return undefined
    return {
      counts: this.counts,
      fallbacks: this.fallbacks,
      outcomes: this.outcomes,
      refused: this.refused,
      clientErrors: this.clientErrors,
      lastRequestMs: this.lastRequestMs,
      lastOpenedMs: this.lastOpenedMs,
      results: this.#results,
      reported: this.#reported,
      outstandingMs: this.#outstandingMs,
      slowestSuccess: this.#slowestSuccess,
      metrics: this.#metrics,
      retries: this.#retries,
      work: this.#work,
      leaveMs,
    }
  }

  get metrics(): ServiceMetrics {
    this.#metrics ??= new ServiceMetrics(this.#openedAtMs)
    return this.#metrics
  }

  get retries(): RetryBudget {
    this.#retries ??= new RetryBudget(this.#openedAtMs)
    return this.#retries
  }

  get work(): WorkMeter {
    this.#work ??= new WorkMeter()
    return this.#work
  }

  /** Records an instance's response or failure. Tunnels and client disconnects are not recorded. */
  record(isFailed: boolean, tookMs: number): void {
    this.#results.record(isFailed, tookMs)
    if (!isFailed) this.#slowestSuccess.note(tookMs)
  }

  /** Records how long a client waited for its answer to begin, or in vain. */
  recordDelay(delayMs: number): void {
    this.#results.recordDelay(delayMs)
  }

  noteFailure(kind: FailureKind): void {
    this.#results.noteFailure(kind)
  }

  get #load(): number {
    return Math.max(0, this.counts.outstanding - this.pinnedWaiting)
  }

  protected addOutstanding(change: number, nowMs: number): void {
    this.#outstandingMs += this.#load * (nowMs - this.#countedAtMs)
    this.#countedAtMs = nowMs
    this.counts.outstanding += change
  }

  get #problems(): number {
    return this.#results.failed + this.refused + (this.#work?.left ?? 0)
  }

  protected get wasReported(): boolean {
    return this.#reported !== undefined
  }

  protected get isNearReported(): boolean {
    return this.#reported !== undefined && isNearReported(this.#reported, this.#load, this.#problems)
  }

  /** Returns the counts for a load report, and notes that they were reported. */
  protected report(
    waiting: number,
    nowMs: number,
    lagMs: number,
  ): Omit<ServiceLoadRow, 'serviceId' | 'waiting' | 'instances'> {
    const isFirst = this.#reported === undefined
    this.#reported = { load: this.#load, waiting, problems: this.#problems }
    this.addOutstanding(0, nowMs)
    return {
      outstanding: this.#load,
      outstandingMs: this.#outstandingMs,
      total: this.counts.total,
      lastRequestMs: this.lastRequestMs,
      ...this.#results.read(),
      refused: this.refused,
      work: (this.#work ?? new WorkMeter()).read(lagMs),
      outcomes: this.outcomes.take(nowMs),
      ...(this.clientErrors > 0 && { clientErrors: this.clientErrors }),
      ...(isFirst && { isFirst }),
      ...(this.pinnedWaiting > 0 && { sessionWaiting: this.pinnedWaiting }),
      // The leader lets an instance stay silent for a multiple of `slowestSuccessMs`. Raise the value to cover the
      // timeouts that open requests have set, so that leaders of earlier releases honour those timeouts too.
      slowestSuccessMs: Math.ceil(
        Math.max(this.#slowestSuccess.read(nowMs), this.allowedSilences.longestMs / SLOWEST_FACTOR),
      ),
    }
  }
}
