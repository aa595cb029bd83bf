import type { InstanceId, Millis } from '@waiter/base'
import { type Bound, type BoundFacts, boundOf, findLastInstanceBounds, findLongest, keepLast } from '@waiter/scaling'
import { sessionIdleSecsOf } from '@waiter/services'
import type { ManagedService } from '../services/managed-service.ts'
import type { Deletion, Removal } from '../services/service-ending.ts'
import { isEnded } from '../services/tracked-instance.ts'
import type { LeaderState } from '../state/leader-state.ts'
import { ServiceStays } from './service-stays.ts'

const NEVER = Number.POSITIVE_INFINITY

/**
 * Postpones stops for `keep-warm-secs`, sessions and `busy-check`. A stop passes up to three points, in this order:
 *
 * 1. The last instance goes on serving as usual (`prepareLastStop`, `postponesDeletion`).
 * 2. An instance that is being removed serves only its own sessions (`endIdleSessions`).
 * 3. When every router has released it, the instance is asked whether it is busy (`permitStop`, `permitDeletion`).
 */
export class StayKeeper {
  readonly #state: LeaderState
  /** Only services whose instances may have to stay have an entry. */
  readonly #services = new WeakMap<ManagedService, ServiceStays>()

  constructor(state: LeaderState) {
    this.#state = state
  }

  beginReview(service: ManagedService): void {
    const { effective } = service.definition
    const known = this.#services.get(service)
    if (known !== undefined) known.beginReview()
    else if ((effective['busy-check'] ?? sessionIdleSecsOf(effective)) !== undefined) this.#staysOf(service)
  }

  /** @returns when the next review is due */
  endReview(service: ManagedService): Millis {
    const stays = this.#services.get(service)
    if (stays === undefined) return NEVER
    service.needs.busyCount = stays.countBusy()
    return stays.dueMs
  }

  /** Notes in the timeline which rule keeps the last instance. If none does, it asks the instances whether they are busy. */
  prepareLastStop(service: ManagedService, facts: BoundFacts): void {
    const longest = findLongest(findLastInstanceBounds(facts))
    if (longest !== undefined) this.#staysOf(service).noteKept(longest)
    else this.#services.get(service)?.askLast(facts.nowMs)
  }

  /** Returns the bounds that keep the last instance from the prepared stop. It changes nothing. */
  findBounds(service: ManagedService, facts: BoundFacts): readonly Bound[] {
    const bounds = findLastInstanceBounds(facts)
    if (findLongest(bounds) !== undefined) return bounds
    const busy = this.#services.get(service)?.stayOfLast
    return busy === undefined ? [] : [boundOf('busy-check', keepLast(facts, busy, { replaces: false }))]
  }

  /** Returns true if a service that is unused or superseded may not be deleted yet. It may send busy checks. */
  postponesDeletion(service: ManagedService, facts: BoundFacts): boolean {
    if (facts.nowMs >= (facts.superseded?.endsAtMs ?? NEVER)) return false
    this.prepareLastStop(service, facts)
    return this.findBounds(service, facts).length > 0 || service.lingering.length > 0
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
    const verdict = stays.judge(record, removal, removal.drainUntilMs ?? drainEndMs, nowMs)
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
      const verdict = stays.judge(record, deletion, deadlineMs, nowMs)
      if (verdict.kind === 'stop') remark ??= verdict.remark
      else isPostponed = true
    }
    return isPostponed ? undefined : withRemark(deletion.reason, remark)
  }

  #staysOf(service: ManagedService): ServiceStays {
    return this.#services.getOrInsertComputed(service, () => new ServiceStays(this.#state, service))
  }
}

function withRemark(reason: string, remark: string | undefined): string {
  return remark === undefined ? reason : `${reason} ${remark}`
}
