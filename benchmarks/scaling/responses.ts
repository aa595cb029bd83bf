/** How `adaptive` responds to a step of the load, and to a load that never changes. */
import { setupOf } from '../../packages/cli/src/simulate/variants.ts'
import type { PolicyName } from '../../packages/scaling/src/index.ts'
import {
  DEFAULT_START_SPREAD,
  type Setup,
  simulate,
  summarizeWaits,
  WorkloadBuilder,
} from '../../packages/scaling/src/simulator/index.ts'
import { MAX_INSTANCES, meanOf } from './cases.ts'
import { generateWorkload } from './workloads.ts'

const BASE_RATE = 2
const MINUTES_BEFORE_STEP = 10
const EVEN_SECONDS = 1_800
const EVEN_LOADS = [
  { rate: 0.2, durationSeconds: 1, slots: 1 },
  { rate: 7, durationSeconds: 0.5, slots: 1 },
  { rate: 5, durationSeconds: 5, slots: 1 },
  { rate: 50, durationSeconds: 0.33, slots: 4 },
]

function setupFor(policy: PolicyName, slots: number, startSeconds: number, seed: number): Setup {
  const parameters = { 'concurrency-level': slots, 'max-instances': MAX_INSTANCES }
  return { ...setupOf(policy, parameters), startSeconds, startSpread: DEFAULT_START_SPREAD, seed }
}

/** The p99 wait of the requests that arrive in the minute after a step, as the mean over the seeds. */
export function runSteps(startSeconds: number, seeds: readonly number[]) {
  return [5, 10, 50].map(factor => {
    const waitsOf = (policy: PolicyName) =>
      seeds.map(seed => p99AfterStep(factor, setupFor(policy, 1, startSeconds, seed)))
    const meets = (adaptive: number, kpa: number): boolean => adaptive <= startSeconds + 0.5 && adaptive <= kpa + 4
    const [ours, theirs] = [waitsOf('adaptive'), waitsOf('kpa')]
    const [adaptive, kpa] = [meanOf(ours), meanOf(theirs)]
    const seedsMissed = ours.filter((wait, index) => !meets(wait, theirs[index]!)).length
    return { startSeconds, factor, adaptive, kpa, isMet: meets(adaptive, kpa), seedsMissed }
  })
}

function p99AfterStep(factor: number, setup: Setup): number {
  // With the same seed, a shorter workload is the beginning of a longer one.
  const until = (minutesAfter: number) => {
    const rates = new Array<number>(MINUTES_BEFORE_STEP + minutesAfter)
      .fill(BASE_RATE)
      .fill(BASE_RATE * factor, MINUTES_BEFORE_STEP)
    return generateWorkload({ rates, stepSeconds: 60, durationSeconds: 0.5 }, setup.seed)
  }
  return summarizeWaits(simulate(until(2), setup).waits.subarray(until(0).requests, until(1).requests)).p99
}

/** When the number of instances changes for the last time while equal requests arrive at equal intervals. */
export function runEvenLoads(startSeconds: number) {
  return EVEN_LOADS.map(load => {
    const builder = new WorkloadBuilder()
    for (let request = 0; request <= load.rate * EVEN_SECONDS; request++)
      builder.add('', request / load.rate, load.durationSeconds)
    let lastChangeSeconds = 0
    const onChange = (seconds: number): void => {
      if (seconds < EVEN_SECONDS) lastChangeSeconds = seconds
    }
    simulate(builder.build(), { ...setupFor('adaptive', load.slots, startSeconds, 1), onChange })
    return { startSeconds, ...load, lastChangeSeconds, isMet: lastChangeSeconds < EVEN_SECONDS / 3 }
  })
}
