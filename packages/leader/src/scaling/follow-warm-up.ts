import { type Millis, MS_PER_SECOND } from '@waiter/base'
import type { ManagedService } from '../services/managed-service.ts'

/** The status speaks of the requests of this time. */
const RECENT_MS = 60_000

/** Measures the first answer after a cold start, and adds a slow one to that start. Call it before `feedLearner`. */
export function followWarmUp(
  { loads, scaler, journal, traffic }: ManagedService,
  healthy: number,
  nowMs: Millis,
): void {
  let pending = 0
  for (const { work } of loads.rows()) pending += work?.pending ?? 0
  scaler.noteHeads({ ...loads.heads.read(), pending }, healthy, nowMs)
  const { foundSeconds, isUnderWay } = scaler.warmUp
  if (foundSeconds !== undefined) journal.coldStarts.noteFirstAnswer(foundSeconds * MS_PER_SECOND)
  // The requests that were lost during a warm-up are losses of the cold start, although an instance was healthy.
  if (!isUnderWay || !journal.refusals?.supply?.healthy) return
  const sinceMs = nowMs - RECENT_MS
  const lost = traffic.summarize(sinceMs).refused + (traffic.failuresSince(sinceMs)['left-queue'] ?? 0)
  journal.noteRefusals({ healthy: 0 }, lost, nowMs)
}
