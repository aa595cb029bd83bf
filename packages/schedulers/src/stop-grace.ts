import type { EffectiveDescription } from '@waiter/services'

/** From SIGTERM to SIGKILL every instance has at least this long, also when its service asks for none. */
export const STOP_GRACE_MS_MIN = 3_000

/** How long an instance may take from SIGTERM until it is killed. */
export function computeStopGraceMs(effective: EffectiveDescription): number {
  return Math.max(STOP_GRACE_MS_MIN, effective['termination-grace-period-secs'] * 1000)
}
