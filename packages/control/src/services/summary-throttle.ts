import type { Millis } from '@waiter/base'
import { EVERYBODY_MAX } from '@waiter/slots'
import type { ServiceSummary } from '../agent/leader-link.ts'

/** With many routers, changed counts are sent at most this often. Routers need exact counts only for their metrics. */
const INTERVAL_MS_MIN = 1_000
const INTERVAL_MS_PER_SUBSCRIBER = 150

/** `soon`: it may wait for other news to the same router. */
export type Urgency = 'now' | 'soon' | 'none'

/** Decides when routers get a service's summary: a new state at once, new counts of instances at a limited rate. */
export class SummaryThrottle {
  #state = ''
  #counts = ''
  #sentAtMs: Millis = 0

  /** A summary that is due counts as sent. */
  offer(
    summary: ServiceSummary,
    { routers, subscribers }: { readonly routers: number; readonly subscribers: number },
    nowMs: Millis,
  ): { readonly urgency: Urgency; readonly postponedUntilMs?: Millis } {
    const { status, healthy, unhealthy, requested, problem } = summary
    const texts = [summary.startTrouble, summary.startProgress, summary.startOutput, summary.recentFailure]
    const state = JSON.stringify([status, healthy > 0, unhealthy > 0, requested > 0, problem, texts])
    const counts = `${healthy} ${unhealthy} ${requested}`
    if (state === this.#state && counts === this.#counts) return { urgency: 'none' }
    const canWait = state === this.#state && routers > EVERYBODY_MAX
    const dueMs = this.#sentAtMs + Math.max(INTERVAL_MS_MIN, subscribers * INTERVAL_MS_PER_SUBSCRIBER)
    if (canWait && nowMs < dueMs) return { urgency: 'none', postponedUntilMs: dueMs }
    this.#state = state
    this.#counts = counts
    this.#sentAtMs = nowMs
    return { urgency: canWait ? 'soon' : 'now' }
  }
}
