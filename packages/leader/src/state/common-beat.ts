/**
 * A leader with many services does all work that can wait at the full second. A process pays more for waking than for
 * a further job, and records that are written together share one round of Raft and its fsync on every control node.
 */
import type { Millis } from '@waiter/base'

/** With fewer services, nothing waits for the beat, because doing everything at once costs little. */
export const MANY_SERVICES = 50
const BEAT_MS = 1_000

export function nextBeatMs(afterMs: Millis): Millis {
  return (Math.floor(afterMs / BEAT_MS) + 1) * BEAT_MS
}
