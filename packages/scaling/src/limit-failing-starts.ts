import { computeIdeal } from './policies/waiter.ts'
import type { ScaleSnapshot, ScaleSpec } from './scaling-policy.ts'

/**
 * Caps the instance count of a service that has healthy instances but fails to start any more (rule L6). One extra
 * instance is requested so that the scheduler keeps retrying, or none if the healthy ones are enough.
 */
export function limitFailingStarts(
  spec: ScaleSpec,
  snapshot: Pick<ScaleSnapshot, 'healthy' | 'outstanding'>,
): ScaleSpec {
  const { healthy, outstanding } = snapshot
  const isMoreWanted = computeIdeal(spec, outstanding) > healthy
  const most = Math.max(spec.minInstances, healthy + (isMoreWanted ? 1 : 0))
  return { ...spec, maxInstances: Math.min(spec.maxInstances, most) }
}
