import { type Clocks, type Millis, wallTimeOf } from '@waiter/base'
import type { RecordedDemand } from '@waiter/protocol'
import type { ManagedService } from '../services/managed-service.ts'
import type { MeteredTraffic } from '../services/traffic-meter.ts'
import { DemandSeries, FINEST_INTERVAL_MS } from './demand-series.ts'

export const DEMAND_LIMITS = {
  hours: 24,
  tokens: 10_000,
  intervalsPerToken: 8_192,
  /** The maximum number of recorded time intervals (data points) for all tokens together, which take about 25 MB. */
  intervals: 1_000_000,
} as const
const KEPT_MS = DEMAND_LIMITS.hours * 3_600_000
/**
 * Old data is dropped from each token's recorded demand about this often, one token at a time, so that tokens without
 * new traffic also release their memory.
 */
const SWEEP_MS = 600_000

/** Records the recent demand for each token in the leader's memory, for `waiter simulate --recorded`. */
export class DemandRecorder {
  readonly #clocks: Clocks
  readonly #startedAtMs: Millis
  /** The series by token, least recently trimmed first. */
  readonly #series = new Map<string, DemandSeries>()
  #sweptAtMs: Millis = 0

  constructor(clocks: Clocks) {
    this.#clocks = clocks
    this.#startedAtMs = clocks.nowMs()
  }

  /**
   * Records a service's traffic. Routers count per service, so tokens that share a service each get all its traffic.
   */
  record({ references, loads, scaler }: ManagedService, traffic: MeteredTraffic, nowMs: Millis): void {
    if (nowMs >= this.#sweptAtMs + SWEEP_MS / this.#series.size) this.#sweep(nowMs)
    for (const token of references.tokenNames) {
      if (!this.#series.has(token) && this.#series.size < DEMAND_LIMITS.tokens)
        this.#series.set(token, new DemandSeries())
      const series = this.#series.get(token)
      if (series === undefined) continue
      series.add(traffic, loads, nowMs)
      series.startSeconds = scaler.lastStartSeconds ?? series.startSeconds
      // Trim to 90 % of the limit, so that the next update does not have to trim again.
      if (series.length > this.#lengthMax) series.trim(nowMs - KEPT_MS, this.#lengthMax * 0.9)
    }
  }

  read(token: string, seconds: number): RecordedDemand {
    const nowMs = this.#clocks.nowMs()
    const series = this.#series.get(token)
    const askedMs = Math.max(this.#startedAtMs, nowMs - Math.min(KEPT_MS, seconds * 1_000))
    const intervals = series?.read(askedMs) ?? []
    const offsetMs = Math.round(wallTimeOf(nowMs, this.#clocks) - nowMs)
    return {
      sinceMs: Math.floor(Math.min(askedMs, intervals[0]?.[0] ?? askedMs)) + offsetMs,
      untilMs: Math.ceil(nowMs) + offsetMs,
      intervalMs: series?.intervalMs ?? FINEST_INTERVAL_MS,
      startSeconds: series?.startSeconds ?? null,
      intervals: intervals.map(([startMs, arrivals, busyMs]) => [startMs + offsetMs, arrivals, Math.round(busyMs)]),
    }
  }

  get #lengthMax(): number {
    return Math.min(DEMAND_LIMITS.intervalsPerToken, DEMAND_LIMITS.intervals / this.#series.size)
  }

  #sweep(nowMs: Millis): void {
    this.#sweptAtMs = nowMs
    const [first] = this.#series
    if (first === undefined) return
    const [token, series] = first
    series.trim(nowMs - KEPT_MS, this.#lengthMax)
    this.#series.delete(token)
    if (series.length > 0) this.#series.set(token, series)
  }
}
