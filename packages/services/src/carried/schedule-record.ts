import type { Millis } from '@waiter/base'

/** One call of a schedule. The leader stores it as `pending`. A router changes that to `running` before it sends it. */
export interface CallRecord {
  /** The time that the schedule names. It identifies the call. */
  readonly due: Millis
  /** `unknown` means that the router ended before it stored a result. */
  readonly state: 'pending' | 'running' | 'answered' | 'failed' | 'unknown'
  /** When a call that is still `running` counts as `unknown`. */
  readonly deadline?: Millis
  readonly status?: number
  readonly 'took-ms'?: number
  /** Why the call got no response. */
  readonly reason?: string
}

/** The state of one entry of a schedule. All times are of the wall clock. */
export interface EntryRecord {
  /** The next call, or the next start of a window. */
  readonly next?: Millis | undefined
  /** The end of the window that is open. */
  readonly until?: Millis | undefined
  /** All calls up to this time have been stored or skipped. */
  readonly settled?: Millis
  /** No call was made between these two times, which are not included. A clock that is set back can still reach them. */
  readonly gap?: { readonly after: Millis; readonly before: Millis } | undefined
  readonly last?: CallRecord | undefined
  /** The latest time at which no call was made. */
  readonly skipped?: { readonly due: Millis; readonly reason: string } | undefined
}

/** The stored state of a token's schedule, by `keyOfEntry`. */
export type ScheduleRecord = Readonly<Record<string, EntryRecord>>

/** Names one call, in the leader's order to a router. */
export interface CallOrder {
  readonly token: string
  readonly key: string
  readonly due: Millis
}
