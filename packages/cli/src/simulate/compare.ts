import {
  type Baseline,
  computeBaseline,
  type Run,
  type Setup,
  simulate,
  summarizeWaits,
  type Waits,
} from '@waiter/scaling/simulator'
import type { ServiceDescription } from '@waiter/services'
import type { Trace } from './parse-trace.ts'
import { setupOf, type Variant } from './variants.ts'

const SECONDS_PER_HOUR = 3_600
/** The maximum number of scaling changes per policy that a report explains. */
const REASONS_MAX = 100

/** A traffic trace, with the known settings of the service that received it. */
export interface Source extends Trace {
  readonly name: string
  readonly parameters?: ServiceDescription
  readonly startSeconds?: number | undefined
}

type Conditions = Pick<Setup, 'startSeconds' | 'startSpread' | 'seed' | 'standby'>

export interface Outcome extends Variant, Omit<Run, 'waits'> {
  /** The total running time of this policy's instances, relative to that of the baseline policy. */
  readonly cost: number
  readonly waits: Waits
  /** The average number of scaling changes per service and hour. */
  readonly changesPerHour: number
  /** The value of `max-instances`, if a service reached it. */
  readonly reachedMaximum: number | undefined
  /** The reasons for the first scaling changes. Recorded only if the trace has a single service. */
  readonly reasons: readonly { readonly seconds: number; readonly reason: string }[]
}

export interface Comparison extends Conditions {
  readonly source: Source
  readonly slots: number
  readonly baseline: Baseline
  readonly outcomes: readonly Outcome[]
}

/** Runs each variant on the same requests and start times. `variants` must not be empty. */
export function compare(source: Source, variants: readonly Variant[], conditions: Conditions): Comparison {
  const { workload } = source
  const merged = variants.map(variant => ({ ...variant, parameters: { ...source.parameters, ...variant.parameters } }))
  const setups = merged.map(({ policy, parameters }) => setupOf(policy, parameters))
  const slots = setups[0]!.spec.concurrencyLevel
  const baseline = computeBaseline(workload, slots, conditions.startSeconds)
  const serviceHours = (workload.services.length * Math.max(1, workload.seconds)) / SECONDS_PER_HOUR
  const outcomes = merged.map((variant, index) => {
    const reasons: Outcome['reasons'][number][] = []
    const { maxInstances } = setups[index]!.spec
    let reachedMaximum: number | undefined
    const run = simulate(workload, {
      ...setups[index]!,
      ...conditions,
      // As in a cluster, a service that sets an idle timeout does not go on standby.
      ...(variant.parameters['idle-timeout-mins'] !== undefined && { standby: undefined }),
      onChange(seconds, decision) {
        if (decision.scaleTo >= maxInstances) reachedMaximum = maxInstances
        if (workload.services.length === 1 && reasons.length < REASONS_MAX)
          reasons.push({ seconds, reason: decision.reason })
      },
    })
    const cost = run.instanceSeconds / baseline.instanceSeconds
    return {
      ...variant,
      ...run,
      cost,
      waits: summarizeWaits(run.waits),
      changesPerHour: run.changes / serviceHours,
      reachedMaximum,
      reasons,
    }
  })
  return { ...conditions, source, slots, baseline, outcomes }
}
