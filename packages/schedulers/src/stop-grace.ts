import type { EffectiveDescription } from '@waiter/services'

/** The minimum time from SIGTERM to SIGKILL, even if a service asks for no grace period. */
export const STOP_GRACE_MS_MIN = 3_000

/** How long an instance may take from SIGTERM until it is killed. */
export function computeStopGraceMs(effective: EffectiveDescription): number {
  return Math.max(STOP_GRACE_MS_MIN, effective['termination-grace-period-secs'] * 1000)
}
