import { Series } from './series.ts'
import type { Workload } from './workload.ts'

export interface Baseline {
  readonly instanceSeconds: number
  /** The number of instances that are needed at each point in time so that no request has to wait. */
  readonly demand: Float64Array
}

/**
 * Computes the minimum running time with which no request waits. This baseline knows the future: it starts each
 * instance just in time, and keeps an idle one only if it is needed again within one start time.
 */
export function computeBaseline(workload: Workload, slots: number, startSeconds: number): Baseline {
  const demand = new Series(workload.seconds)
  let instanceSeconds = 0
  for (const { starts, durations } of workload.services) {
    const ends = starts.map((start, index) => start + durations[index]!).sort()
    // For each instance: when it last became needed or idle.
    const changedAt: number[] = []
    for (let started = 0, ended = 0; ended < ends.length;) {
      const isArrival = started < starts.length && (started === ended || starts[started]! < ends[ended]!)
      const instance = (started - ended - (isArrival ? 0 : 1)) / slots
      const now = isArrival ? starts[started++]! : ends[ended++]!
      if (!Number.isInteger(instance)) continue
      const since = changedAt[instance] ?? Number.NEGATIVE_INFINITY
      changedAt[instance] = now
      if (isArrival) instanceSeconds += Math.min(startSeconds, now - since)
      else {
        instanceSeconds += now - since
        demand.addSpan(since, now)
      }
    }
  }
  return { instanceSeconds, demand: demand.values }
}
