import type { ScalingPolicy } from '../scaling-policy.ts'
import { adaptivePolicy } from './adaptive.ts'
import { kpaPolicy } from './kpa.ts'
import { waiterPolicy } from './waiter.ts'

export type PolicyName = 'adaptive' | 'kpa' | 'waiter'

/** The scaling policies by name. Each policy must be passed only the `memory` that it returned itself. */
export const POLICIES: Readonly<Record<PolicyName, ScalingPolicy>> = {
  adaptive: adaptivePolicy,
  kpa: kpaPolicy,
  waiter: waiterPolicy,
}
