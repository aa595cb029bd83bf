import { createPrng } from '@waiter/base'
import { Series } from './series.ts'
import { ServiceRun, type Setup, type Totals } from './service-run.ts'
import { StandbyPool, type StandbyTotals } from './standby-pool.ts'
import { TimeHeap } from './time-heap.ts'
import type { Workload } from './workload.ts'

/** The default spread of start times: two out of three starts are within 20 % of the mean. */
export const DEFAULT_START_SPREAD = 0.2

export interface Run extends Readonly<Totals> {
  /** The wait of each request in seconds, in the order of the workload. */
  readonly waits: Float64Array
  /** Absent unless the setup has a budget for standby. `instanceSeconds` does not include this time. */
  readonly standby?: Readonly<StandbyTotals>
}

/** Simulates all services of a workload. The cluster's capacity is unlimited, so they compete only for standby. */
export function simulate(workload: Workload, setup: Setup): Run {
  const run = {
    instanceSeconds: 0,
    starts: 0,
    coldStarts: 0,
    changes: 0,
    supply: new Series(workload.seconds),
    longestWait: new Series(workload.seconds),
    waits: new Float64Array(workload.requests),
  }
  // Each service has a generator of its own, so its nth start takes the same time with every policy.
  const seeds = createPrng(setup.seed)
  const standby = setup.standby && new StandbyPool(setup.standby)
  const paused = new TimeHeap<ServiceRun>()
  let offset = 0
  for (const requests of workload.services) {
    const prng = createPrng(seeds.below(2 ** 32))
    const service = new ServiceRun(requests, run.waits.subarray(offset), setup, run, prng, standby)
    if (standby === undefined) service.run(workload.seconds, Number.POSITIVE_INFINITY)
    else paused.push(0, service)
    offset += requests.starts.length
  }
  if (standby === undefined) return run
  // The services share the budget, so they advance together.
  while (paused.nextAt < Number.POSITIVE_INFINITY) {
    const service = paused.pop()
    const nextAt = service.run(workload.seconds, paused.nextAt)
    if (nextAt !== undefined) paused.push(nextAt, service)
  }
  standby.close(workload.seconds)
  return { ...run, standby: standby.totals }
}
