import { countOf } from '@waiter/base'
import type { ScheduleStatus } from '@waiter/status'
import { renderMs, renderTime } from './text.ts'

/** A skipped call is shown for this long although later ones were made. */
const SKIP_SHOWN_MS = 7 * 24 * 3_600_000

/** Describes one entry of a schedule, with its next time and its last result. */
export function describeScheduleEntry(entry: ScheduleStatus, nowMs: number): string {
  const { call, instances, next, until, last, skipped } = entry
  const at = (time: string): string => renderTime(time, nowMs)
  const action = call ?? countOf(instances ?? 0, 'instance')
  const isSkipNews =
    skipped !== null && (last === null || skipped.time > last.time || nowMs - Date.parse(skipped.time) < SKIP_SHOWN_MS)
  return [
    `${action} at "${entry.cron}" (${entry['time-zone']}).`,
    ...(until === null ? [] : [`Kept until ${at(until)}.`]),
    ...(last === null ? [] : [`Last: ${at(last.time)}, ${describeResult(last)}`]),
    ...(isSkipNews ? [`Skipped: ${at(skipped.time)}. ${skipped.reason}`] : []),
    ...(next === null ? [] : [`Next: ${at(next)}.`]),
  ].join(' ')
}

function describeResult({ state, status, reason, 'took-ms': tookMs }: NonNullable<ScheduleStatus['last']>): string {
  if (state === 'answered') return `status ${status} after ${renderMs(tookMs ?? 0)}.`
  return reason === null ? `${state}.` : `${state}. ${reason.replace(/\.?$/, '.')}`
}
