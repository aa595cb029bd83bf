import { type InstanceId, NO_ENTRIES, withEntry, withoutEntry } from '@waiter/base'
import type { OutcomeRow } from '@waiter/protocol'
import type { Outcome, RequestHead } from '@waiter/proxy'
import { RecentMaximum } from './recent-maximum.ts'

/** Requests hang after twice the time of the slowest recent response head, and after `PATIENCE_MS_MIN` at the earliest. */
const PATIENCE_FACTOR = 2
const PATIENCE_MS_MIN = 3_000
const SLOWEST_KEPT_MS = 600_000
/** The URLs of this many waiting requests are kept for each instance. */
const TARGETS_MAX = 8
/** A body can make a request slow, so the same URL counts only if so many requests hang. */
const HANGING_WITH_BODY_MIN = 5
/** The tally of an instance is dropped after so long without a request. */
const UNUSED_MS = 10_000

class Tally {
  readonly instanceId: InstanceId
  answered = 0
  failed = 0
  otherAnswers = 0
  overloads = 0
  faults = 0
  /** True if a connection attempt has got no reply since the instance's last sign of life. */
  isCutOff = false
  /** The requests without a response head that have begun since the instance's last one, and when the first began. */
  waiting = 0
  sinceMs = 0
  readonly targets: string[] = new Array<string>(TARGETS_MAX).fill('')
  isOvertaken = false
  usedAtMs = 0

  constructor(instanceId: InstanceId) {
    this.instanceId = instanceId
  }

  get hasResults(): boolean {
    return this.answered + this.failed + this.otherAnswers + this.faults > 0
  }
}

/**
 * Counts how one service's requests end at each instance, also on borrowed slots, so that the leader can compare the
 * instances. It allocates nothing for a request.
 */
export class InstanceOutcomes {
  #tallies: ReadonlyMap<InstanceId, Tally> = NO_ENTRIES
  /** The tally that was used last, which spares most requests the map. */
  #last: Tally | undefined
  readonly #slowestHead: RecentMaximum
  /** The tallies that had hanging requests in the last report. */
  #hanging: Tally[] | undefined

  constructor(nowMs: number) {
    this.#slowestHead = new RecentMaximum(SLOWEST_KEPT_MS, nowMs)
  }

  begin(instanceId: InstanceId, { target }: RequestHead, nowMs: number): void {
    const tally = this.#tallyOf(instanceId)
    if (tally.waiting === 0) {
      tally.sinceMs = nowMs
      tally.isOvertaken = false
    }
    if (tally.waiting < TARGETS_MAX) tally.targets[tally.waiting] = target
    tally.waiting += 1
  }

  /** Records a response head, whatever its status. */
  noteHead(instanceId: InstanceId, grantedAtMs: number, nowMs: number): void {
    this.#slowestHead.note(nowMs - grantedAtMs)
    this.noteLife(instanceId)
  }

  /** Records that the instance does not hang. */
  noteLife(instanceId: InstanceId): void {
    const tally = this.#tallyOf(instanceId)
    tally.waiting = 0
    tally.isCutOff = false
  }

  /** Records an answer that says that the instance cannot serve. It is no fault if it says when to ask again. */
  noteUnavailable(instanceId: InstanceId, retryAfter?: string): void {
    if (retryAfter === undefined) this.#tallyOf(instanceId).faults += 1
  }

  /** Records an attempt that has not completed. While no connection opens, the network may be what breaks the others. */
  noteBreak(instanceId: InstanceId, outcome: Outcome): void {
    const tally = this.#tallyOf(instanceId)
    switch (outcome.kind) {
      case 'not-sent':
        if (outcome.reason === 'refused' || outcome.reason === 'unprocessed') tally.faults += 1
        else if (outcome.reason !== 'stale') tally.isCutOff = true
        return
      case 'failed-before-response':
      case 'response-timeout':
      case 'failed-mid-response':
        if (!tally.isCutOff) tally.faults += 1
    }
  }

  /** Records that a request has left the instance without a response head. */
  drop(instanceId: InstanceId, grantedAtMs: number): void {
    const tally = this.#tallyOf(instanceId)
    if (tally.waiting > 0 && grantedAtMs >= tally.sinceMs) tally.waiting -= 1
  }

  /**
   * Counts a result.
   * @param isApart true if it cannot be compared with those of other instances, as in a session; a failure is then ignored
   * @param isOverload true for a failure that a full instance would cause too
   */
  count(instanceId: InstanceId, head: RequestHead, isFailed: boolean, isApart: boolean, isOverload = false): void {
    const tally = this.#tallyOf(instanceId)
    if (isApart) tally.otherAnswers += isFailed ? 0 : 1
    else if (isFailed) {
      tally.failed += 1
      if (isOverload) tally.overloads += 1
    } else {
      tally.answered += 1
      if (this.#hanging !== undefined)
        for (const other of this.#hanging) other.isOvertaken ||= other !== tally && waitsFor(other, head)
    }
  }

  /** Returns the results since the last call, and the requests that hang at present. */
  take(nowMs: number): OutcomeRow[] {
    const patienceMs = Math.max(PATIENCE_MS_MIN, PATIENCE_FACTOR * this.#slowestHead.read(nowMs))
    const rows: OutcomeRow[] = []
    this.#hanging = undefined
    for (const [instanceId, tally] of this.#tallies) {
      const { answered, failed, otherAnswers, overloads, faults, hasResults, waiting, sinceMs } = tally
      const hanging = nowMs - sinceMs >= patienceMs ? waiting : 0
      if (hasResults || waiting > 0) tally.usedAtMs = nowMs
      else if (nowMs - tally.usedAtMs > UNUSED_MS) this.#forget(tally)
      if (!hasResults && hanging === 0) continue
      if (hanging > 0) this.#hanging = [...(this.#hanging ?? []), tally]
      const hangingMs = hanging > 0 ? Math.round(nowMs - sinceMs) : 0
      const isOvertaken = hanging > 0 && tally.isOvertaken
      rows.push({ instanceId, answered, failed, otherAnswers, overloads, faults, hanging, hangingMs, isOvertaken })
      tally.answered = tally.failed = tally.otherAnswers = tally.overloads = tally.faults = 0
    }
    return rows
  }

  /** Drops the tallies that have nothing to report. */
  trim(): void {
    for (const tally of this.#tallies.values()) if (!tally.hasResults && tally.waiting === 0) this.#forget(tally)
  }

  #forget({ instanceId }: Tally): void {
    this.#tallies = withoutEntry(this.#tallies, instanceId)
    this.#last = undefined
  }

  #tallyOf(instanceId: InstanceId): Tally {
    if (this.#last !== undefined && this.#last.instanceId === instanceId) return this.#last
    this.#last = this.#tallies.get(instanceId)
    if (this.#last === undefined) {
      this.#last = new Tally(instanceId)
      this.#tallies = withEntry(this.#tallies, instanceId, this.#last)
    }
    return this.#last
  }
}

/** Returns true if one of the waiting requests is like this one. */
function waitsFor({ waiting, targets }: Tally, { target, bodyKind }: RequestHead): boolean {
  if (bodyKind !== 'none' && waiting < HANGING_WITH_BODY_MIN) return false
  const at = targets.indexOf(target)
  return at >= 0 && at < waiting
}
