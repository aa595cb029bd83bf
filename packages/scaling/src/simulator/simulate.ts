import { createPrng } from '@waiter/base'
import { Series } from './series.ts'
import { ServiceRun, type Setup, type Totals } from './service-run.ts'
import type { Workload } from './workload.ts'

/** The default spread of start times: two out of three starts are within 20 % of the mean. */
export const DEFAULT_START_SPREAD = 0.2

export interface Run extends Readonly<Totals> {
  /** The wait of each request in seconds, in the order of the workload. */
  readonly waits: Float64Array
}

/** Simulates all services of a workload. The cluster's capacity is unlimited, so they do not compete. */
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
  let offset = 0
  for (const requests of workload.services) {
    const prng = createPrng(seeds.below(2 ** 32))
    new ServiceRun(requests, run.waits.subarray(offset), setup, run, prng).run(workload.seconds)
    offset += requests.starts.length
  }
  return run
}
