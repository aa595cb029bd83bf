import type { ScalingPolicy } from '../scaling-policy.ts'
import { adaptivePolicy } from './adaptive.ts'
import { kpaPolicy } from './kpa.ts'
import { waiterPolicy } from './waiter.ts'

export type PolicyName = 'adaptive' | 'kpa' | 'waiter'

/** A policy must get only the memory that it has returned itself. */
export const POLICIES: Readonly<Record<PolicyName, ScalingPolicy>> = {
  adaptive: adaptivePolicy,
  kpa: kpaPolicy,
  waiter: waiterPolicy,
}
