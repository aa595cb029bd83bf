import { narrowSpec } from '../src/learner/bound-rules.ts'
import type { ServiceLearner } from '../src/learner/service-learner.ts'
import type { ScaleSpec } from '../src/scaling-policy.ts'

/** Adds a learner's limits to what a policy is told in the simulation. The leader has the rules in `bounds/` for that. */
export function narrow({ reserve, scaleOut, growthLimit, level }: ServiceLearner, spec: ScaleSpec): ScaleSpec {
  const minInstances = Math.max(spec.minInstances, Math.min(spec.maxInstances, Math.max(reserve, scaleOut)))
  return {
    ...narrowSpec({ ...spec, minInstances }, growthLimit),
    concurrencyLevel: Math.min(spec.concurrencyLevel, level),
  }
}
