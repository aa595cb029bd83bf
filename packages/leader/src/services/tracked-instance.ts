import { type Clocks, type InstanceId, type Millis, momentOf } from '@waiter/base'
import type { InstanceRecord } from '@waiter/schedulers'

/** The tolerated clock skew between a host and the leader. */
export const CLOCK_SKEW_MS = 1_000

type Times = Pick<InstanceRecord, 'startedAtMs' | 'healthyAtMs' | 'endedAtMs'>

/**
 * An instance with its times converted to the leader's monotonic clock. These times stay comparable even if wall clocks
 * change on this or other hosts. The other fields are not copied, because the leader may track 100,000 instances.
 */
export interface TrackedInstance extends Times, Pick<InstanceRecord, 'instanceId' | 'state'> {
  /** The scheduler's record, with the host's own timestamps. */
  readonly reported: InstanceRecord
}

/** Converts a record to the leader's clock. @param known the previous state; changes since then get the current time */
export function trackInstance(record: InstanceRecord, clocks: Clocks, known?: TrackedInstance): TrackedInstance {
  if (known?.reported === record) return known
  const { instanceId, state, startedAtMs, healthyAtMs, endedAtMs } = record
  const moment = (reportedMs: Millis, key: keyof Times): Millis => {
    // Routers know an instance's times only roughly, so the host's first record shows no change.
    if (known === undefined || known.reported.isHearsay) return momentOf(reportedMs, clocks)
    return known.reported[key] === reportedMs ? (known[key] ?? clocks.nowMs()) : clocks.nowMs()
  }
  return {
    instanceId,
    state,
    startedAtMs: moment(startedAtMs, 'startedAtMs'),
    healthyAtMs: healthyAtMs === null ? null : moment(healthyAtMs, 'healthyAtMs'),
    endedAtMs: endedAtMs === null ? null : moment(endedAtMs, 'endedAtMs'),
    reported: record,
  }
}

/** Returns how long an instance took to become healthy. The host's times count unless its clock was set in between. */
export function startSecondsOf({ startedAtMs, healthyAtMs, reported }: TrackedInstance): number {
  if (healthyAtMs === null || reported.healthyAtMs === null) return 0
  const [seenMs, reportedMs] = [healthyAtMs - startedAtMs, reported.healthyAtMs - reported.startedAtMs]
  const isPlausible = reportedMs >= 0 && reportedMs <= seenMs + CLOCK_SKEW_MS
  // A leader that has not seen the start cannot tell its length if the host's clock is ahead.
  return Math.max(0, isPlausible || seenMs === 0 ? reportedMs : seenMs) / 1_000
}

/** Returns the instance's original record, for display. */
export function recordOf({ reported }: TrackedInstance): InstanceRecord {
  return reported
}

/** Returns a copy of the instance's record with the times of the leader's clock. */
export function onLeaderClock({ reported, startedAtMs, healthyAtMs, endedAtMs }: TrackedInstance): InstanceRecord {
  return { ...reported, startedAtMs, healthyAtMs, endedAtMs }
}

export function isEnded(record: Pick<InstanceRecord, 'state'>): boolean {
  return record.state === 'failed' || record.state === 'killed'
}

/** Drops the instances that have ended in this state, except the `keep` that ended last. */
export function forgetEnded(
  instances: Map<InstanceId, TrackedInstance>,
  state: InstanceRecord['state'],
  keep: number,
): void {
  if (instances.size <= keep) return
  const ended = [...instances.values()].filter(record => record.state === state)
  ended.sort((a, b) => (b.endedAtMs ?? 0) - (a.endedAtMs ?? 0))
  for (const record of ended.slice(keep)) instances.delete(record.instanceId)
}

/** Returns true if the instance cannot be stopped because its host or platform is unreachable. */
export function isOutOfReach(instance: TrackedInstance | undefined): boolean {
  const record = instance?.reported
  return (record?.hostContact !== undefined && !record.isRemovable) || record?.isPlatformDown === true
}
