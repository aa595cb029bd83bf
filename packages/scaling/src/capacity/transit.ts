import type { Observation } from './observation.ts'

/**
 * A request waits for the router when it is sent and when it is answered, and on a full machine the instance waits for
 * a core too. Together with room to grow, that is this multiple of the lag that routers measure.
 */
const LAGS = 8
/** Instances whose requests are this short have slots for a delay of this length before any is measured. */
const INSTANT_SECONDS = 0.02
const SPARE_SECONDS = 0.1
/** Answers that take less than this have waited at no bottleneck, whatever a backlog has made of the base time. */
const UNQUEUED_SECONDS = 0.004
/** The requests in transit are averaged over about this time. */
const SMOOTHING_SECONDS = 0.5
/** Each change of the slots makes new assignments, so they rise by this factor beyond the need, and fall at its square. */
const MARGIN = 1.4

/**
 * Counts the slots that requests hold only because routers lag (rule H16). Without them, a busy router would pass for a
 * queue inside the instance, and fewer slots would then leave the instance idle.
 */
export class Transit {
  slots = 0
  #requests = 0

  /**
   * Only a leader can add slots, and the machine is often busiest while it has none. So some are given in advance.
   *
   * @param isBacklogged true after a lasting queue, in which spare slots might flood a shared bottleneck
   */
  observe({ work, seconds, waiting }: Observation, baseSeconds: number, isBacklogged: boolean): void {
    const isUnqueued = waiting === 0 && work.answerSeconds < UNQUEUED_SECONDS * work.answers
    const spare = isUnqueued || (baseSeconds < INSTANT_SECONDS && !isBacklogged) ? SPARE_SECONDS * work.answers : 0
    const delays = Math.max(spare, LAGS * (work.lagSeconds ?? 0))
    // By Little's law, the sum of the delays in a second is the number of requests that are being delayed.
    const span = Math.max(seconds, SMOOTHING_SECONDS)
    this.#requests = (1 - seconds / span) * this.#requests + delays / span
    if (this.#requests > this.slots + 1 || this.#requests < this.slots / MARGIN ** 2)
      this.slots = Math.floor(MARGIN * this.#requests)
  }
}
