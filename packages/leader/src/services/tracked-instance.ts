import type { Clocks, Millis } from '@waiter/base'
import { momentOf } from '@waiter/base'
import type { InstanceRecord } from '@waiter/schedulers'

type Times = Pick<InstanceRecord, 'startedAtMs' | 'healthyAtMs' | 'endedAtMs'>

/**
 * An instance as the leader follows it. Its times are by the leader's own clock: they can be compared with each other and with the
 * present, whatever becomes of wall clocks here and on other hosts.
 */
export interface TrackedInstance extends InstanceRecord {
  /** The record with the times of its host, for display. */
  readonly reported: InstanceRecord
}

/** @param known the instance as it was followed before: what its record says now and did not say then has happened now */
export function trackInstance(record: InstanceRecord, clocks: Clocks, known?: TrackedInstance): TrackedInstance {
  if (known?.reported === record) return known
  const { startedAtMs, healthyAtMs, endedAtMs } = record
  const moment = (reportedMs: Millis, key: keyof Times): Millis => {
    if (known === undefined) return momentOf(reportedMs, clocks)
    return known.reported[key] === reportedMs ? (known[key] ?? clocks.nowMs()) : clocks.nowMs()
  }
  return {
    ...record,
    startedAtMs: moment(startedAtMs, 'startedAtMs'),
    healthyAtMs: healthyAtMs === null ? null : moment(healthyAtMs, 'healthyAtMs'),
    endedAtMs: endedAtMs === null ? null : moment(endedAtMs, 'endedAtMs'),
    reported: record,
  }
}

/** The instance for people. */
export function recordOf({ reported }: TrackedInstance): InstanceRecord {
  return reported
}

export function isEnded(record: InstanceRecord): boolean {
  return record.state === 'failed' || record.state === 'killed'
}

/** An instance cannot be stopped while its host or its platform is unreachable. */
export function isOutOfReach(record: InstanceRecord | undefined): boolean {
  return (record?.hostContact !== undefined && !record.isRemovable) || record?.isPlatformDown === true
}
