import type { ScaleSnapshot, ScaleSpec } from '../scaling-policy.ts'

/** More unhealthy expired instances than this do not speed up their replacement. */
export const EXPIRED_UNHEALTHY_MAX = 2

/** Returns how many instances to start as replacements for expired ones, minus the surplus that already runs. */
export function computeReplacements(spec: ScaleSpec, snapshot: ScaleSnapshot, wanted: number): number {
  const expired = snapshot.expiredHealthy + Math.min(snapshot.expiredUnhealthy, EXPIRED_UNHEALTHY_MAX)
  const isShrinkingAtRest = wanted < snapshot.requested && snapshot.requested === snapshot.healthy
  if (expired === 0 || isShrinkingAtRest) return 0
  return Math.ceil(expired * spec.expiredInstanceRestartRate) - Math.max(0, snapshot.healthy - wanted)
}
