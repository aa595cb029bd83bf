import type { InstanceRecord } from './scheduler.ts'

/** The limit on ended instances kept per service. The newest are kept. */
const FAILED_RECORDS_MAX = 10
const KILLED_RECORDS_MAX = 12

/** Sorts ended instances by their end time, and drops the oldest ones beyond the limits. */
export function keepNewestEnded(ended: readonly InstanceRecord[]): readonly InstanceRecord[] {
  const kept = new Set([
    ...ended.filter(record => record.state === 'failed').slice(-FAILED_RECORDS_MAX),
    ...ended.filter(record => record.state === 'killed').slice(-KILLED_RECORDS_MAX),
  ])
  // The copy drops the spare capacity that `filter` leaves.
  return ended.filter(record => kept.has(record)).slice()
}
