import type { ScaleSnapshot, ScaleSpec } from '../scaling-policy.ts'

/** At most this many expired instances that are also unhealthy count when computing how many replacements to start. */
export const EXPIRED_UNHEALTHY_MAX = 2

/** Returns how many instances to start as replacements for expired ones, minus the surplus that already runs. */
export function computeReplacements(spec: ScaleSpec, snapshot: ScaleSnapshot, wanted: number): number {
  const expired = snapshot.expiredHealthy + Math.min(snapshot.expiredUnhealthy, EXPIRED_UNHEALTHY_MAX)
  const isShrinkingAtRest = wanted < snapshot.requested && snapshot.requested === snapshot.healthy
  if (expired === 0 || isShrinkingAtRest) return 0
  const surplus = Math.max(0, snapshot.healthy - wanted)
  return Math.max(0, Math.ceil(expired * spec.expiredInstanceRestartRate) - surplus)
}
