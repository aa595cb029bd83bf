import { MINUTE_MS, type Millis } from '@waiter/base'
import {
  type CallRecord,
  type EntryRecord,
  keyOfEntry,
  type ScheduleRecord,
  type TokenRecord,
  type WindowEntry,
} from '@waiter/services'
import { type NextTime, timesOf } from './cron-times.ts'

/** A call that would be later than this is skipped. */
const CALL_LATE_MS_MAX = 60 * MINUTE_MS
/** A clock that goes back by more than this has been corrected, so the schedule continues from the new time. */
const CORRECTION_MS = 180 * MINUTE_MS
/** A new entry's first call may be this far in the past, because the leader learns of a write a little later. */
const NOTICE_MS = 10_000

const SKIPPED = {
  late: 'Waiter could not make the call in time.',
  maintenance: 'The token was in maintenance.',
  overlap: 'The previous call was still running.',
}

type ScheduledToken = Pick<TokenRecord, 'schedule' | 'maintenance' | 'last-update-time'>

export interface SchedulePlan {
  /** The record to store before any call is ordered. Undefined if the token has no schedule. */
  readonly record: ScheduleRecord | undefined
  /** The instances that open windows keep: 0 between windows, and undefined if the schedule has no windows. */
  readonly instances: number | undefined
  /** The calls that no router has begun. */
  readonly pending: readonly { readonly key: string; readonly due: Millis }[]
  /** The calls that this plan skips, and the stored one did not. Each may be the first of several. */
  readonly skips: readonly { readonly key: string; readonly due: Millis; readonly reason: string }[]
  /** When the plan changes through the passage of time alone. */
  readonly changesAtMs: Millis
}

/** Decides what a token's schedule asks for at a time of the wall clock. The token is undefined if it is deleted. */
export function planSchedule(
  token: ScheduledToken | undefined,
  stored: ScheduleRecord | undefined,
  nowMs: Millis,
): SchedulePlan {
  const record: Record<string, EntryRecord> = {}
  let instances: number | undefined
  for (const entry of token?.schedule ?? []) {
    const key = keyOfEntry(entry)
    if ('call' in entry) {
      record[key] = planEntry(timesOf(entry), token!, stored?.[key] ?? {}, nowMs)
      continue
    }
    const window = planWindow(entry, token!, nowMs)
    record[key] = window
    instances = Math.max(instances ?? 0, window.until === undefined ? 0 : entry.instances)
  }
  const entries = Object.entries(record)
  const changes = entries.flatMap(([, { next, until, last }]) => [next, until, last?.deadline])
  return {
    record: entries.length === 0 ? undefined : record,
    instances,
    pending: entries.flatMap(([key, { last }]) => (last?.state === 'pending' ? { key, due: last.due } : [])),
    skips: entries.flatMap(([key, { skipped }]) =>
      skipped === undefined || skipped === stored?.[key]?.skipped ? [] : { key, ...skipped },
    ),
    changesAtMs: Math.min(...changes.filter(atMs => atMs !== undefined)),
  }
}

/** A window depends only on the clock, so it needs no history to survive an outage. */
function planWindow(entry: WindowEntry, { maintenance }: ScheduledToken, nowMs: Millis): EntryRecord {
  const nextTime = timesOf(entry)
  const durationMs = entry['duration-mins'] * MINUTE_MS
  const openedMs = findLatest(nextTime, nowMs - durationMs, nowMs)
  const isOpen = openedMs !== undefined && maintenance === undefined
  return { next: finite(nextTime(nowMs)), until: isOpen ? openedMs + durationMs : undefined }
}

/**
 * Plans the calls of an entry. A clock that was ahead has passed over some times. Once it is right again, or another
 * host leads, these are called when they come, and the times that were called too early are left out.
 */
function planEntry(nextTime: NextTime, token: ScheduledToken, stored: EntryRecord, nowMs: Millis): EntryRecord {
  const { gap, settled = nowMs, last } = stored
  // A pending call of the gap must not give way to a time that was called too early.
  const positionMs = last?.state === 'pending' ? Math.min(last.due, nowMs) : nowMs
  if (gap === undefined || positionMs >= gap.before || settled > nowMs + CORRECTION_MS)
    return planCalls(nextTime, token, stored, nowMs)
  const nextOpenTime: NextTime = afterMs => {
    const atMs = nextTime(afterMs)
    return atMs < gap.before || atMs > settled ? atMs : nextTime(settled)
  }
  const plan = planCalls(nextOpenTime, token, { ...stored, settled: gap.after, gap: undefined }, nowMs)
  const reachedMs = plan.settled!
  if (reachedMs > settled) return plan
  return { ...plan, settled, gap: { after: reachedMs, before: gap.before } }
}

function planCalls(nextTime: NextTime, token: ScheduledToken, before: EntryRecord, nowMs: Millis): EntryRecord {
  let { settled = Math.max(Math.min(token['last-update-time'], nowMs), nowMs - NOTICE_MS), gap, last, skipped } = before
  const isCorrected = settled > nowMs + CORRECTION_MS
  if (isCorrected) [settled, gap] = [nowMs, undefined]
  if (last?.deadline !== undefined && (isCorrected || nowMs >= last.deadline)) last = withoutResult(last)
  // A call that no router has begun is decided again, together with the times that have passed since.
  const waitingMs = last?.state === 'pending' ? last.due : undefined
  if (waitingMs !== undefined) last = undefined
  const firstMs = waitingMs ?? nextTime(settled)
  const dueMs =
    firstMs <= nowMs ? findLatest(nextTime, Math.max(firstMs - 1, nowMs - CALL_LATE_MS_MAX), nowMs) : undefined
  if (firstMs <= nowMs && dueMs !== firstMs) {
    skipped = { due: firstMs, reason: SKIPPED.late }
    gap = { after: firstMs - 1, before: dueMs ?? nowMs }
  } else if (skipped?.due === dueMs) skipped = undefined
  if (dueMs !== undefined) {
    if (token.maintenance !== undefined) skipped = { due: dueMs, reason: SKIPPED.maintenance }
    else if (last?.state === 'running') skipped = { due: dueMs, reason: SKIPPED.overlap }
    else last = { due: dueMs, state: 'pending' }
  } else if (waitingMs !== undefined && waitingMs > nowMs && !isCorrected) last = before.last
  if (firstMs <= nowMs) settled = Math.max(settled, dueMs ?? nowMs)
  return { next: finite(nextTime(Math.max(settled, nowMs))), settled, gap, last, skipped }
}

/** Returns the latest time after `afterMs` up to now, if there is one. It bisects, because a week can have thousands. */
function findLatest(nextTime: NextTime, afterMs: Millis, nowMs: Millis): Millis | undefined {
  let latestMs = nextTime(afterMs)
  if (latestMs > nowMs) return undefined
  for (let limitMs = nowMs; limitMs - latestMs >= MINUTE_MS;) {
    const middleMs = (latestMs + limitMs) / 2
    const foundMs = nextTime(middleMs)
    if (foundMs <= nowMs) latestMs = foundMs
    else limitMs = middleMs
  }
  return latestMs
}

function withoutResult({ due }: CallRecord): CallRecord {
  return { due, state: 'unknown', reason: 'The router that made the call has not reported a result.' }
}

function finite(atMs: Millis): Millis | undefined {
  return Number.isFinite(atMs) ? atMs : undefined
}
