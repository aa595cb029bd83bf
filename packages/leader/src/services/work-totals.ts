import { OTHER_ROUTE, type WorkRow } from '@waiter/protocol'
import { type Heads, LATENCY_OFFSET_SECONDS, type RouteWork } from '@waiter/scaling'

const NO_WORK = { answers: 0, answerMs: 0, left: 0, dropped: 0 }

/**
 * Routers of release 0.4.0 do not sort requests into routes. While there is one, this turns the running totals that all
 * routers report into the figures of a single route.
 */
export class WorkTotals {
  #answers = 0
  #answerMs = 0
  #left = 0
  #dropped = 0

  /** @param before the router's last report to this leader. Without one, the totals are only a baseline, unless `isFirst`. */
  add(before: WorkRow | undefined, row: WorkRow, isFirst: boolean): void {
    const known = isFirst ? NO_WORK : before
    if (known === undefined || row.answers < known.answers) return
    this.#answers += row.answers - known.answers
    this.#answerMs += row.answerMs - known.answerMs
    this.#left += Math.max(0, row.left - known.left)
    this.#dropped += Math.max(0, row.dropped - known.dropped)
  }

  /** Returns the answers that the next `take` will have. */
  peek(): Omit<Heads, 'pending'> {
    return { answers: this.#answers, answerSeconds: Math.max(0, this.#answerMs) / 1_000 }
  }

  /** Returns the work of the last `seconds`. */
  take(
    { outstanding, waiting }: { outstanding: number; waiting: number },
    arrivals: number,
    seconds: number,
  ): RouteWork {
    const [answers, dropped, inFlight] = [this.#answers, this.#dropped, Math.max(0, outstanding - waiting)]
    const quickestSeconds = answers === 0 ? Number.POSITIVE_INFINITY : Math.max(0, this.#answerMs) / 1_000 / answers
    const logSeconds = answers === 0 ? 0 : answers * Math.log(quickestSeconds + LATENCY_OFFSET_SECONDS)
    const ends = { answers, logSeconds, quickestSeconds, dropped, left: Math.max(0, this.#left - dropped) }
    const instants = { instants: 0, instantLogSeconds: 0, quickestOtherSeconds: quickestSeconds }
    const sends = { sends: answers + dropped, refusals: 0, crowdAtSends: 0, crowdAtRefusals: 0, refusedBeside: 0 }
    this.#answers = 0
    this.#answerMs = 0
    this.#left = 0
    this.#dropped = 0
    return {
      route: OTHER_ROUTE,
      inFlight,
      streams: 0,
      waiting,
      inFlightSeconds: inFlight * seconds,
      arrivals,
      ...ends,
      ...instants,
      ...sends,
    }
  }
}
