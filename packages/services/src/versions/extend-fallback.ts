import type { PreviousToken } from '../model/token.ts'
import type { RolloutRecord } from './rollout-record.ts'

/** A step is stopped after this time. */
export const RELEASE_STEP_SECS_MAX = 3_600

/** Returns a fallback period that leaves time for the step of a version that has not taken over yet. */
export function extendFallback(periodSecs: number, latest: PreviousToken, rollout: RolloutRecord | undefined): number {
  const mayRun = latest['release-cmd'] !== undefined && rollout?.takeover === undefined
  return periodSecs > 0 && mayRun ? periodSecs + RELEASE_STEP_SECS_MAX : periodSecs
}
