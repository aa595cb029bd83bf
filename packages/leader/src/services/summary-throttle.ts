import type { Millis } from '@waiter/base'
import type { ServiceSummary } from '@waiter/protocol'
import { EVERYBODY_MAX, LARGE_CROWD } from '@waiter/slots'

/** With many routers, changed counts are sent at most this often. Routers need exact counts only for their metrics. */
const INTERVAL_MS_MIN = 1_000
const INTERVAL_MS_PER_SUBSCRIBER = 150
/**
 * If a service has many subscribed routers, a change of less than `share` of its instances is sent only after
 * `intervals` times the usual interval.
 */
const SMALL_CHANGE = { share: 0.1, intervals: 4 }

/** `soon` means that the update may be batched with the next message to the same router. */
export type Urgency = 'now' | 'soon' | 'none'

/** Decides when routers get a service's summary: state changes immediately, instance counts at a limited rate. */
export class SummaryThrottle {
  #trouble = ''
  #status = ''
  #healthy = 0
  #unhealthy = 0
  #requested = 0
  #sentAtMs: Millis = 0

  /** Returns how urgently a summary must be sent. Unless the result is `none`, the summary is recorded as sent. */
  offer(
    summary: ServiceSummary,
    { routers, subscribers }: { readonly routers: number; readonly subscribers: number },
    nowMs: Millis,
  ): { readonly urgency: Urgency; readonly postponedUntilMs?: Millis } {
    const { status, healthy, unhealthy, requested } = summary
    const trouble = troubleOf(summary)
    const isSameState =
      trouble === this.#trouble &&
      status === this.#status &&
      healthy > 0 === this.#healthy > 0 &&
      unhealthy > 0 === this.#unhealthy > 0 &&
      requested > 0 === this.#requested > 0
    const change = Math.max(
      Math.abs(healthy - this.#healthy),
      Math.abs(unhealthy - this.#unhealthy),
      Math.abs(requested - this.#requested),
    )
    if (isSameState && change === 0) return { urgency: 'none' }
    const canWait = isSameState && routers > EVERYBODY_MAX
    const dueMs = this.#sentAtMs + intervalMs(subscribers, change / requested)
    if (canWait && nowMs < dueMs) return { urgency: 'none', postponedUntilMs: dueMs }
    this.#trouble = trouble
    this.#status = status
    this.#healthy = healthy
    this.#unhealthy = unhealthy
    this.#requested = requested
    this.#sentAtMs = nowMs
    return { urgency: canWait ? 'soon' : 'now' }
  }
}

function intervalMs(subscribers: number, changedShare: number): number {
  const intervals = subscribers > LARGE_CROWD && changedShare < SMALL_CHANGE.share ? SMALL_CHANGE.intervals : 1
  return intervals * Math.max(INTERVAL_MS_MIN, subscribers * INTERVAL_MS_PER_SUBSCRIBER)
}

function troubleOf(summary: ServiceSummary): string {
  const { problem, startTrouble, startProgress, startOutput, recentFailure, isUnresponsive } = summary
  const parts = [problem, startTrouble, startProgress, startOutput, recentFailure, isUnresponsive]
  return parts.some(Boolean) ? JSON.stringify(parts) : ''
}
