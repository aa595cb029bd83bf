import { compare, type Outcome } from '../../packages/cli/src/simulate/compare.ts'
import type { PolicyName } from '../../packages/scaling/src/index.ts'
import { DEFAULT_START_SPREAD } from '../../packages/scaling/src/simulator/index.ts'
import { type Definition, loadWorkload } from './workloads.ts'

/** Knative has no limit by default, so all policies get the highest that Waiter allows. */
export const MAX_INSTANCES = 2_000
/** Smaller differences count as "no worse". */
const COST_TOLERANCE = 1.02
const WAIT_TOLERANCE_SECONDS = 0.1

export type Figures = ReturnType<typeof figuresOf>
export type Case = { readonly workload: string; readonly startSeconds: number } & Record<PolicyName, Figures>

/** One case for each start time. Its figures are the means over the seeds. */
export async function runCases(
  definition: Definition,
  directory: string,
  startTimes: readonly number[],
  seeds: readonly number[],
): Promise<Case[]> {
  const parameters = { 'concurrency-level': definition.slots, 'max-instances': MAX_INSTANCES }
  const variants = (['adaptive', 'kpa', 'waiter'] as const).map(policy => ({ label: policy, policy, parameters }))
  const runs = startTimes.map(startSeconds => ({ startSeconds, outcomes: [] as Outcome[] }))
  for (const seed of seeds) {
    const source = { name: definition.name, workload: await loadWorkload(definition, directory, seed), assumptions: [] }
    for (const { startSeconds, outcomes } of runs)
      outcomes.push(...compare(source, variants, { startSeconds, startSpread: DEFAULT_START_SPREAD, seed }).outcomes)
  }
  return runs.map(({ startSeconds, outcomes }) => {
    const of = (name: PolicyName): Figures => figuresOf(outcomes.filter(({ policy }) => policy === name))
    return { workload: definition.name, startSeconds, adaptive: of('adaptive'), kpa: of('kpa'), waiter: of('waiter') }
  })
}

function figuresOf(outcomes: readonly Outcome[]) {
  const mean = (read: (outcome: Outcome) => number): number => meanOf(outcomes.map(read))
  return {
    cost: mean(({ cost }) => cost),
    meanWait: mean(({ waits }) => waits.mean),
    p50: mean(({ waits }) => waits.p50),
    p95: mean(({ waits }) => waits.p95),
    p99: mean(({ waits }) => waits.p99),
    coldStarts: mean(({ coldStarts }) => coldStarts),
    starts: mean(({ starts }) => starts),
    changesPerHour: mean(({ changesPerHour }) => changesPerHour),
  }
}

export function meanOf(values: readonly number[]): number {
  return values.reduce((sum, value) => sum + value, 0) / values.length
}

/** The figures in which `ours` is worse, beyond the tolerance. */
export function lossesOf(ours: Figures, theirs: Figures): string[] {
  const waits = (['p95', 'p99'] as const).filter(name => ours[name] > theirs[name] + WAIT_TOLERANCE_SECONDS)
  return ours.cost > theirs.cost * COST_TOLERANCE ? ['cost', ...waits] : waits
}

/** `adaptive` relative to a rival. Ratios are geometric means over the cases. */
export function summarize(cases: readonly Case[], rival: PolicyName) {
  const ratio = (name: keyof Figures): number =>
    Math.exp(meanOf(cases.map(one => Math.log(one.adaptive[name] / one[rival][name]))))
  const judged = ['cost', 'p95', 'p99'] as const
  return {
    cost: ratio('cost'),
    meanWait: ratio('meanWait'),
    starts: ratio('starts'),
    changes: ratio('changesPerHour'),
    cases: cases.length,
    noWorse: cases.filter(one => lossesOf(one.adaptive, one[rival]).length === 0).length,
    strictlyNoWorse: cases.filter(one => judged.every(name => one.adaptive[name] <= one[rival][name])).length,
  }
}
