import type { InstanceId, Millis } from '@waiter/base'
import type { ScaleDecision } from '@waiter/scaling'
import { sessionIdleSecsOf } from '@waiter/services'
import { decisionOf } from '../services/decision-log.ts'
import type { ManagedService } from '../services/managed-service.ts'
import type { Deletion, Removal } from '../services/service-ending.ts'
import { isEnded } from '../services/tracked-instance.ts'
import type { LeaderState } from '../state/leader-state.ts'
import { ServiceStays } from './service-stays.ts'

const NEVER = Number.POSITIVE_INFINITY

/**
 * Postpones stops for `keep-warm-secs`, sessions and `busy-check`. A stop passes up to three points, in this order:
 *
 * 1. The last instance goes on serving as usual (`keepLast`, `postponesDeletion`).
 * 2. An instance that is being removed serves only its own sessions (`endIdleSessions`).
 * 3. When every router has released it, the instance is asked whether it is busy (`permitStop`, `permitDeletion`).
 */
export class StayKeeper {
  readonly #state: LeaderState
  /** Only services that set one of the keys have an entry. */
  readonly #services = new WeakMap<ManagedService, ServiceStays>()

  constructor(state: LeaderState) {
    this.#state = state
  }

  beginReview(service: ManagedService): void {
    const { effective } = service.definition
    const known = this.#services.get(service)
    const mayStay = effective['busy-check'] ?? effective['keep-warm-secs'] ?? sessionIdleSecsOf(effective)
    if (known !== undefined) known.beginReview()
    else if (mayStay !== undefined) this.#services.set(service, new ServiceStays(this.#state, service))
  }

  /** @returns when the next review is due */
  endReview(service: ManagedService): Millis {
    const stays = this.#services.get(service)
    if (stays === undefined) return NEVER
    service.busyCount = stays.countBusy()
    return stays.dueMs
  }

  /** Turns a policy's wish for zero instances into a decision for one, as long as the last instance has to stay. */
  keepLast(service: ManagedService, wish: ScaleDecision, nowMs: Millis): ScaleDecision {
    if (wish.scaleTo > 0 || wish.amount === 0) return wish
    const hold = this.#services.get(service)?.holdLast(nowMs)
    if (hold === undefined) return wish
    const from = -wish.amount
    const expired = service.expired(nowMs, this.#state.settings.suspectAfterFailures).ids
    const fresh = service.staying().filter(({ instanceId }) => !expired.has(instanceId))
    const keepsOne = decisionOf(from, 1, from === 1 ? hold.reason : `No request runs. ${hold.reason}`)
    if (expired.size === 0 || fresh.some(({ state }) => state === 'healthy')) return keepsOne
    // An expired instance must go. Its job and its sessions still postpone its stop, but only a time needs a replacement.
    if (service.staleness !== undefined || hold.kind === 'asking' || hold.kind === 'busy') return wish
    return from > 1 && fresh.length === 0
      ? keepsOne
      : decisionOf(from, 2, `An expired instance is replaced. ${hold.reason}`)
  }

  /** Returns true if a service that is unused or superseded may not be deleted yet. */
  postponesDeletion(service: ManagedService, nowMs: Millis): boolean {
    return this.#services.get(service)?.holdsService(nowMs) === true
  }

  endIdleSessions(service: ManagedService, nowMs: Millis): void {
    this.#services.get(service)?.endIdleSessions(nowMs)
  }

  /** Returns the reason with which a released instance is stopped, or undefined while it has to stay. */
  permitStop(service: ManagedService, instanceId: InstanceId, removal: Removal, nowMs: Millis): string | undefined {
    const stays = this.#services.get(service)
    const record = service.instances.get(instanceId)
    if (stays === undefined || record === undefined || removal.isUnconditional) return removal.reason
    // Routers also release an instance that fails a health check, but its sessions wait for it to recover.
    if (removal.stay === 'sessions' && !removal.isHurried) return undefined
    const drainEndMs = removal.isHurried ? removal.sinceMs + this.#state.settings.drainTimeoutMs : NEVER
    const verdict = stays.judgeReleased(record, removal, removal.drainUntilMs ?? drainEndMs, nowMs)
    if (verdict.kind !== 'asking')
      service.changeRemoval(removal, { stay: verdict.kind === 'busy' ? 'busy' : undefined })
    return verdict.kind === 'stop' ? withRemark(removal.reason, verdict.remark) : undefined
  }

  /** Returns the reason with which a released service is deleted, or undefined while any instance has to stay. */
  permitDeletion(service: ManagedService, deletion: Deletion, nowMs: Millis): string | undefined {
    const stays = this.#services.get(service)
    if (stays === undefined || deletion.isUnconditional) return deletion.reason
    // Nothing waits for a deletion that a request could cancel, so only the check's own limit applies to it.
    const deadlineMs = deletion.isRevocable ? NEVER : deletion.drainUntilMs
    let remark: string | undefined
    let isPostponed = false
    for (const record of service.instances.values()) {
      const removal = service.removals.get(record.instanceId)
      if (isEnded(record) || removal?.isStopping || removal?.isUnconditional) continue
      const verdict = stays.judgeReleased(record, deletion, deadlineMs, nowMs)
      if (verdict.kind === 'stop') remark ??= verdict.remark
      else isPostponed = true
    }
    return isPostponed ? undefined : withRemark(deletion.reason, remark)
  }
}

function withRemark(reason: string, remark: string | undefined): string {
  return remark === undefined ? reason : `${reason} ${remark}`
}
