import type { RolloutRecord } from '../rollout/rollout-record.ts'
import type { PreviousToken } from '../tokens/token.ts'

/** A step is stopped after this time. */
export const RELEASE_STEP_SECS_MAX = 3_600

/** Returns a fallback period that leaves time for the step of a version that has not taken over yet. */
export function extendFallback(periodSecs: number, latest: PreviousToken, rollout: RolloutRecord | undefined): number {
  const mayRun = latest['release-cmd'] !== undefined && rollout?.takeover === undefined
  return periodSecs > 0 && mayRun ? periodSecs + RELEASE_STEP_SECS_MAX : periodSecs
}
