import type { RequestEnvironment } from './request-environment.ts'

/** Limits how long a response waits for the report of an instance's exit, which normally takes milliseconds. */
const PATIENCE_MS = 250
const LOOK_EVERY_MS = 25

/**
 * Calls `goOn` once the leader has reported why an instance failed, or after a short wait. If an instance is killed for
 * exceeding its memory limit, its connections break before that report arrives.
 */
export function afterFailureNews(
  { schedule }: Pick<RequestEnvironment, 'schedule'>,
  isKnown: () => boolean,
  goOn: () => void,
  leftMs: number = PATIENCE_MS,
): void {
  if (isKnown() || leftMs <= 0) goOn()
  else schedule(LOOK_EVERY_MS, () => afterFailureNews({ schedule }, isKnown, goOn, leftMs - LOOK_EVERY_MS))
}
