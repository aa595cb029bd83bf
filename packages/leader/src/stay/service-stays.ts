import type { InstanceId, Millis } from '@waiter/base'
import {
  type Bound,
  type DecideStayInput,
  decideStay,
  lastingSessionSecsOf,
  type Stay,
  type Stop,
} from '@waiter/scaling'
import { isClosed } from '../services/find-failing.ts'
import type { ManagedService } from '../services/managed-service.ts'
import { type Deletion, GOODBYE_MS, type Removal } from '../services/service-ending.ts'
import type { TrackedInstance } from '../services/tracked-instance.ts'
import type { LeaderState } from '../state/leader-state.ts'
import { BusyChecks } from './busy-checks.ts'
import { findSessionUseMs } from './session-use.ts'

/** Routers report a session within this time. */
const REPORT_MS = 500
const NEVER = Number.POSITIVE_INFINITY

/** Gathers the facts for `decideStay` about the instances of one service, and acts on its verdicts. */
export class ServiceStays {
  /** When a verdict of the present review may change by itself. */
  dueMs: Millis = NEVER
  /** Why a busy check keeps the last instance, as `askLast` has found. */
  stayOfLast: Stay | undefined
  readonly #state: LeaderState
  readonly #service: ManagedService
  readonly #checks: BusyChecks
  /** The last reason in the timeline for each instance, and whether that instance is busy. */
  readonly #verdicts = new Map<InstanceId, { readonly reason: string; isBusy: boolean }>()
  /** When all routers were first known to send an instance no new sessions. */
  readonly #markedAtMs = new WeakMap<Removal, Millis>()
  #usedAtMs: Millis

  constructor(state: LeaderState, service: ManagedService) {
    this.#state = state
    this.#service = service
    this.#checks = new BusyChecks(state, service)
    this.#usedAtMs = service.lastModifiedMs
  }

  beginReview(): void {
    const service = this.#service
    const isUsed = service.lastModifiedMs > this.#usedAtMs
    this.#usedAtMs = service.lastModifiedMs
    this.dueMs = NEVER
    this.#checks.forgetOutdated()
    for (const [instanceId, verdict] of this.#verdicts) {
      if (service.instances.get(instanceId)?.endedAtMs !== null) this.#verdicts.delete(instanceId)
      else if (isUsed) verdict.isBusy = false
    }
  }

  /** The number of serving instances that were busy when they were last asked. */
  countBusy(): number {
    return this.#service.staying().filter(({ instanceId }) => this.#verdicts.get(instanceId)?.isBusy).length
  }

  /** Records in the timeline that a bound keeps the instances that have served. */
  noteKept({ untilMs, reason }: Bound): void {
    for (const { instanceId, healthyAtMs } of this.#service.staying())
      if (healthyAtMs !== null) this.#note(instanceId, { kind: 'time', reason, untilMs, asks: false })
  }

  /** Finds out whether a busy check keeps the last instance. The instances go on serving while they are asked. */
  askLast(nowMs: Millis): void {
    this.stayOfLast = undefined
    const { superseded, jobWait } = this.#service.needs
    if (jobWait === undefined && nowMs >= (superseded?.endsAtMs ?? NEVER)) return
    let hold: Stay | undefined
    for (const record of this.#service.staying()) {
      const verdict = this.judge(record, undefined, NEVER, nowMs)
      if (verdict.kind !== 'stop' && hold?.kind !== 'busy') hold = verdict
    }
    this.stayOfLast = hold
  }

  /** Withdraws the instances whose sessions are idle or must end from the routers. */
  endIdleSessions(nowMs: Millis): void {
    const service = this.#service
    const { settings } = this.#state
    if (service.removals.size === 0) return
    const inUse = service.loads.inUseByInstance()
    const failuresMin = settings.suspectAfterFailures
    for (const [instanceId, removal] of service.removals) {
      const record = service.instances.get(instanceId)
      if (removal.stay !== 'sessions' || removal.isHurried || record === undefined) continue
      // Any running request counts, because its response may begin a session.
      const runningMs = inUse.get(instanceId) ? nowMs : -NEVER
      const usedAtMs = Math.max(runningMs, findSessionUseMs(this.#state, service, record, nowMs))
      const deadlineMs = (removal.drainUntilMs ?? removal.sinceMs + settings.drainTimeoutMs) - GOODBYE_MS
      const isBroken = record.healthyAtMs === null || isClosed({ service, record, failuresMin, nowMs })
      const sessions = isBroken ? undefined : this.#sessionsOf(usedAtMs, deadlineMs)
      const knownAtMs = Math.min(deadlineMs, this.#allSessionsKnownAtMs(removal, nowMs))
      const verdict = this.#note(instanceId, decideStay({ sessions, nowMs }))
      if (verdict.kind !== 'stop') continue
      if (sessions !== undefined && nowMs < knownAtMs) this.dueMs = Math.min(this.dueMs, knownAtMs)
      else service.changeRemoval(removal, { stay: undefined })
    }
  }

  /** Returns the earliest time by which a session that began just before the removal has been reported. */
  #allSessionsKnownAtMs(removal: Removal, nowMs: Millis): Millis {
    // Routers are told of a removal only at the end of the review that began it.
    const isMarked = nowMs > removal.sinceMs && this.#service.ledger.isAcknowledged
    if (isMarked && !this.#markedAtMs.has(removal)) this.#markedAtMs.set(removal, nowMs)
    return (this.#markedAtMs.get(removal) ?? nowMs) + REPORT_MS
  }

  /**
   * Decides whether an instance is busy, and asks it if an answer is due.
   *
   * @param leaving is set once no router uses the instance, so that no request can start a job after its answer
   */
  judge(
    record: TrackedInstance,
    leaving: Removal | Deletion | undefined,
    deadlineMs: Millis,
    nowMs: Millis,
  ): Stay | Stop {
    const busy = this.#checks.factsOf(record, leaving, deadlineMs, nowMs)
    const verdict = decideStay({ busy, nowMs })
    if (verdict.kind !== 'stop' && verdict.asks && busy !== undefined)
      this.#checks.ask(record, busy.check, leaving, nowMs)
    return this.#note(record.instanceId, verdict)
  }

  /** Schedules the next review, and adds a reason to the timeline when it differs from the instance's last one. */
  #note(instanceId: InstanceId, verdict: Stay | Stop): Stay | Stop {
    const known = this.#verdicts.get(instanceId)
    if (known !== undefined) known.isBusy = verdict.kind === 'busy'
    if (verdict.kind === 'stop') return verdict
    const { kind, reason, untilMs } = verdict
    this.dueMs = Math.min(this.dueMs, untilMs)
    if (kind === 'asking' || reason === known?.reason) return verdict
    this.#verdicts.set(instanceId, { reason, isBusy: kind === 'busy' })
    this.#service.journal.note('instance-stays', reason, this.#state.clock, instanceId)
    return verdict
  }

  #sessionsOf(usedAtMs: Millis, deadlineMs: Millis): DecideStayInput['sessions'] {
    const { definition, isWithdrawn, hasOnlyDeletedTokens, needs } = this.#service
    const { effective } = definition
    const secs = lastingSessionSecsOf({ effective, superseded: needs.superseded, isWithdrawn, hasOnlyDeletedTokens })
    return secs === undefined ? undefined : { secs, usedAtMs, deadlineMs }
  }
}
