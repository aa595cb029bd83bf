import { computeIdeal } from './policies/waiter.ts'
import type { ScaleSnapshot, ScaleSpec } from './scaling-policy.ts'

/**
 * Bounds a service of which some instances run and all further ones fail to start (rule L6): one more is requested, so that
 * the scheduler goes on trying, and none when those that run are enough.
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
