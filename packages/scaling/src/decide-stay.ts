/** The one rule for whether an instance that scaling no longer needs may stop (rules Y1 to Y6). */
import { type Millis, MS_PER_SECOND } from '@waiter/base'
import type { BusyCheck } from '@waiter/services'

/** The pause between two busy checks of an instance, and the time-out of each. */
export const BUSY_CHECK_MS = 5_000
/** The statuses with which an application says that it is busy. Other failures may be mistakes, and are reported so. */
const BUSY_STATUSES: readonly number[] = [409, 423, 429, 503]

/** The result of one busy check. `refused` means that nothing listens on the port. */
export type BusyAnswer =
  | { readonly kind: 'response'; readonly status: number }
  | { readonly kind: 'refused' | 'timeout' | 'hangup' | 'tls-error' | 'not-tried' }

export interface BusyFacts {
  readonly check: BusyCheck
  /** When the instance was first asked since it last could get a request. The check's limit counts from then. */
  readonly sinceMs: Millis
  /** The instance stops at this time even within the check's limit, because something waits for its end. */
  readonly deadlineMs: Millis
  /** The latest answer that no request can have outdated. */
  readonly last: { readonly answer: BusyAnswer; readonly atMs: Millis } | undefined
}

export interface DecideStayInput {
  /** The sessions end when they have been idle for `secs`, or at `deadlineMs` even if they are in use. */
  readonly sessions?: { readonly secs: number; readonly usedAtMs: Millis; readonly deadlineMs: Millis } | undefined
  readonly busy?: BusyFacts | undefined
  readonly nowMs: Millis
}

export interface Stay {
  /** `asking` means that the instance has not answered its first busy check yet. */
  readonly kind: 'time' | 'asking' | 'busy'
  readonly reason: string
  /** The caller decides again at this time, or when an input changes. */
  readonly untilMs: Millis
  /** True if the instance must be asked whether it is busy, unless a question is already on its way. */
  readonly asks: boolean
}

export interface Stop {
  readonly kind: 'stop'
  /** A sentence for the timeline if the instance stops although it may be busy. */
  readonly remark?: string
}

const STOP: Stop = { kind: 'stop' }

/** The busy check comes last, so an instance is asked only when nothing else keeps it. */
export function decideStay({ sessions, busy, nowMs }: DecideStayInput): Stay | Stop {
  if (sessions !== undefined) {
    const untilMs = Math.min(sessions.usedAtMs + sessions.secs * MS_PER_SECOND, sessions.deadlineMs)
    const reason = `The instance stays until its sessions have been idle for ${sessions.secs} s (session-idle-secs).`
    if (nowMs < untilMs) return { kind: 'time', reason, untilMs, asks: false }
  }
  return busy === undefined ? STOP : decideBusyStay(busy, nowMs)
}

function decideBusyStay({ check, sinceMs, deadlineMs, last }: BusyFacts, nowMs: Millis): Stay | Stop {
  if (last !== undefined && permitsStop(last.answer)) return STOP
  const limitMs = sinceMs + check.maxSecs * MS_PER_SECOND
  if (nowMs >= limitMs)
    return { kind: 'stop', remark: `The instance was still busy after ${check.maxSecs} s, the limit of busy-check.` }
  if (nowMs >= deadlineMs)
    return last === undefined ? STOP : { kind: 'stop', remark: 'The instance was still busy when its drain timed out.' }
  const endMs = Math.min(limitMs, deadlineMs)
  if (last === undefined)
    return { kind: 'asking', reason: 'The instance is asked whether it is busy.', untilMs: endMs, asks: true }
  const dueMs = last.atMs + BUSY_CHECK_MS
  const asks = nowMs >= dueMs
  const reason = `${describeAnswer(check.path, last.answer)} It stays for at most ${check.maxSecs} s (busy-check).`
  return { kind: 'busy', reason, untilMs: asks ? endMs : Math.min(endMs, dueMs), asks }
}

/** Only a clear answer stops an instance. A job that blocks the server looks like a time-out, and must not be lost. */
export function permitsStop(answer: BusyAnswer): boolean {
  return answer.kind === 'response' ? answer.status >= 200 && answer.status < 300 : answer.kind === 'refused'
}

/** Returns true if the application itself says that it is busy. */
export function saysBusy(answer: BusyAnswer): boolean {
  return answer.kind === 'response' && BUSY_STATUSES.includes(answer.status)
}

function describeAnswer(path: string, answer: BusyAnswer): string {
  // The query is left out, because it may hold a password.
  const request = `GET ${path.split('?', 1)[0]}`
  if (answer.kind !== 'response') return `The instance counts as busy, because it does not answer ${request}.`
  return saysBusy(answer)
    ? `The instance is busy: it answers ${request} with ${answer.status}.`
    : `The instance counts as busy, because it answers ${request} with ${answer.status} instead of 2xx.`
}
