import {
  type CallRecord,
  formatIsoTime,
  keyOfEntry,
  methodOf,
  type ScheduleEntry,
  type ScheduleRecord,
  zoneOf,
} from '@waiter/services'

/** One entry of a token's schedule, as `/overview` and `/explain` show it. Times are ISO 8601. */
export interface ScheduleStatus {
  readonly cron: string
  readonly 'time-zone': string
  /** The method and the path of a call. Null for a window. */
  readonly call: string | null
  /** The instances that a window keeps. Null for a call. */
  readonly instances: number | null
  /** The next call, or the next start of a window. Null until the leader has planned it. */
  readonly next: string | null
  /** The end of the window, while it is open. */
  readonly until: string | null
  readonly last: {
    readonly time: string
    readonly state: CallRecord['state']
    readonly status: number | null
    readonly 'took-ms': number | null
    readonly reason: string | null
  } | null
  /** The latest time at which no call was made. */
  readonly skipped: { readonly time: string; readonly reason: string } | null
}

export function describeSchedule(
  schedule: readonly ScheduleEntry[],
  record: ScheduleRecord | undefined,
): readonly ScheduleStatus[] {
  return schedule.map(entry => {
    const { next, until, last, skipped } = record?.[keyOfEntry(entry)] ?? {}
    return {
      cron: entry.cron,
      'time-zone': zoneOf(entry),
      call: 'call' in entry ? `${methodOf(entry)} ${entry.call}` : null,
      instances: 'call' in entry ? null : entry.instances,
      next: next === undefined ? null : formatIsoTime(next),
      until: until === undefined ? null : formatIsoTime(until),
      last:
        last === undefined
          ? null
          : {
              time: formatIsoTime(last.due),
              state: last.state,
              status: last.status ?? null,
              'took-ms': last['took-ms'] ?? null,
              reason: last.reason ?? null,
            },
      skipped: skipped === undefined ? null : { time: formatIsoTime(skipped.due), reason: skipped.reason },
    }
  })
}
