import { type Clocks, type InstanceId, type Millis, wallTimeOf } from '@waiter/base'
import type { InstanceRecord } from '@waiter/schedulers'
import type { ColdStartPhase, ServiceHistory } from '@waiter/status'

/** Beyond this number, the oldest cold start of a service is dropped. */
export const COLD_STARTS_MAX = 10
/**
 * The longest time for a router to confirm that the request which caused a cold start has reached the new instance.
 * Routers normally need milliseconds, so a later confirmation belongs to another request.
 */
const ROUTE_MS_MAX = 2_000

/** The timestamps of one cold start. They use the leader's clock, so that clock skew between hosts does not matter. */
interface ColdStart {
  readonly orderedMs: Millis
  scheduledMs?: Millis
  /** When the latest replacement instance was reported as starting, if an instance failed during this cold start. */
  retriedMs?: Millis
  hasFailed?: boolean
  healthyMs?: Millis
  routedMs?: Millis
  /** How long requests then waited for a slow first answer. */
  firstAnswerMs?: number
  instanceId?: InstanceId
}

/** Measures how long a service without a healthy instance takes to get one. */
export class ColdStarts {
  #open: ColdStart | undefined
  #done: readonly ColdStart[] = []

  /** Starts a measurement, unless one is in progress. @param isScheduled true if an instance is already running */
  begin(nowMs: Millis, isScheduled: boolean): void {
    this.#open ??= { orderedMs: nowMs, ...(isScheduled && { scheduledMs: nowMs }) }
  }

  /** Cancels the measurement, because no instance is wanted any more. */
  cancel(): void {
    this.#open = undefined
  }

  /** Handles a new instance, or a change of an instance's state. */
  observe({ state, instanceId }: InstanceRecord, clocks: Clocks): void {
    const open = this.#open
    if (open === undefined || state === 'killed') return
    const nowMs = clocks.nowMs()
    open.scheduledMs ??= nowMs
    if (state === 'failed') open.hasFailed = true
    if (state === 'starting' && open.hasFailed) open.retriedMs = nowMs
    if (state !== 'healthy') return
    this.#done = [...this.#done, { ...open, healthyMs: nowMs, instanceId }].slice(-COLD_STARTS_MAX)
    this.#open = undefined
  }

  /** Records a router's confirmation that a request is running on an instance. */
  noteUse(clocks: Clocks): void {
    const last = this.#done.at(-1)
    if (last !== undefined) last.routedMs ??= clocks.nowMs()
  }

  /**
   * Records that no request waits for the new instance, as after a deployment, so that the time until a later request
   * does not count as part of the cold start.
   */
  noteNoRequest(): void {
    const last = this.#done.at(-1)
    if (last !== undefined) last.routedMs ??= Number.POSITIVE_INFINITY
  }

  noteFirstAnswer(ms: number): void {
    const last = this.#done.at(-1)
    if (last !== undefined) last.firstAnswerMs ??= ms
  }

  list(clocks: Clocks): ServiceHistory['coldStarts'] {
    return this.#done.map(
      ({ orderedMs, scheduledMs, retriedMs, healthyMs = 0, routedMs = Infinity, firstAnswerMs, instanceId = '' }) => {
        const route = routedMs - healthyMs <= ROUTE_MS_MAX ? routedMs : undefined
        const answeredMs = firstAnswerMs && (route ?? healthyMs) + firstAnswerMs
        const ends = { schedule: scheduledMs, retry: retriedMs, start: healthyMs, route, 'first-answer': answeredMs }
        let totalMs = 0
        const phases = Object.entries(ends).flatMap(([phase, endMs]) => {
          if (endMs === undefined) return []
          const ms = Math.round(endMs - orderedMs) - totalMs
          totalMs += ms
          return [{ phase: phase as ColdStartPhase, ms }]
        })
        return { atMs: wallTimeOf(orderedMs, clocks), 'instance-id': instanceId, 'total-ms': totalMs, phases }
      },
    )
  }
}
