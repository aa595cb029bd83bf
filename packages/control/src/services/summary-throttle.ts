import type { Millis } from '@waiter/base'
import { EVERYBODY_MAX } from '@waiter/slots'
import type { ServiceSummary } from '../agent/leader-link.ts'

/** With many subscribers, changed counts are sent at most this often. The interval grows with their number. */
const INTERVAL_MS_MIN = 1_000
const INTERVAL_MS_PER_SUBSCRIBER = 50

/** Decides when routers get a service's summary: a new state at once, new counts of instances at a limited rate. */
export class SummaryThrottle {
  #state = ''
  #counts = ''
  #sentAtMs: Millis = 0

  /** A summary that is due counts as sent. */
  offer(
    summary: ServiceSummary,
    subscribers: number,
    nowMs: Millis,
  ): { readonly isDue: boolean; readonly postponedUntilMs?: Millis } {
    const { status, healthy, unhealthy, requested, problem } = summary
    const texts = [summary.startTrouble, summary.startProgress, summary.startOutput, summary.recentFailure]
    const state = JSON.stringify([status, healthy > 0, unhealthy > 0, problem, texts])
    const counts = `${healthy} ${unhealthy} ${requested}`
    if (state === this.#state) {
      if (counts === this.#counts) return { isDue: false }
      const intervalMs =
        subscribers > EVERYBODY_MAX ? Math.max(INTERVAL_MS_MIN, subscribers * INTERVAL_MS_PER_SUBSCRIBER) : 0
      if (nowMs < this.#sentAtMs + intervalMs) return { isDue: false, postponedUntilMs: this.#sentAtMs + intervalMs }
    }
    this.#state = state
    this.#counts = counts
    this.#sentAtMs = nowMs
    return { isDue: true }
  }
}
