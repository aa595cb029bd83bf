import { type InstanceId, type Millis, NO_ENTRIES, NO_MEMBERS, withEntry, withMember, withoutEntry } from '@waiter/base'
import type { InstanceRecord } from '@waiter/schedulers'
import type { ServiceLoads } from './service-loads.ts'
import { isEnded, type TrackedInstance } from './tracked-instance.ts'

/**
 * The bounds on how long an instance on a host that was declared dead may leave requests unanswered before it counts as
 * failing. Within them, the timeout is twice the duration of the slowest recent request.
 */
const PATIENCE_MS_MIN = 5_000
const PATIENCE_MS_MAX = 30_000
/**
 * How often instances on lost hosts are rechecked, because routers send no event while a request awaits its response.
 */
const REVIEW_MS = 1_000

interface Lost {
  record: InstanceRecord
  /** True if requests to the instance have failed or timed out. It gets no more requests until its host reconnects. */
  isFailing: boolean
  /** When the instance was removed from the assignments. Undefined while it is still assigned. */
  withdrawnAtMs: Millis | undefined
  /** True once routers were told to abort the instance's requests. */
  isUnreachable: boolean
}

/**
 * Decides what happens to the instances of one service whose host or node is lost. The leader withdraws them from the
 * assignments, so the rules hold for every load-balancing policy, and for borrowed slots.
 */
export class LostInstances {
  #lost: ReadonlyMap<InstanceId, Lost> = NO_ENTRIES
  #unannounced: ReadonlySet<InstanceId> = NO_MEMBERS

  get isEmpty(): boolean {
    return this.#lost.size === 0
  }

  /** True if only routers have reported one of the instances. */
  get hasHearsay(): boolean {
    return !this.isEmpty && [...this.#lost.values()].some(({ record }) => record.isHearsay)
  }

  /** Handles an update of an instance's record from the scheduler. */
  observe(record: InstanceRecord): void {
    const { instanceId, hostContact } = record
    const known = this.#lost.get(instanceId)
    if (hostContact === undefined || isEnded(record)) this.#lost = withoutEntry(this.#lost, instanceId)
    else if (known !== undefined) known.record = record
    else {
      const lost = { record, isFailing: false, withdrawnAtMs: undefined, isUnreachable: false }
      this.#lost = withEntry(this.#lost, instanceId, lost)
    }
    if (hasEndedOutOfReach(record)) this.#unannounced = withMember(this.#unannounced, instanceId)
  }

  /** Forgets the instances that the scheduler no longer lists. */
  keepOnly(listed: ReadonlyMap<InstanceId, unknown>): void {
    for (const id of [...this.#lost.keys()]) if (!listed.has(id)) this.#lost = withoutEntry(this.#lost, id)
  }

  /**
   * Chooses the healthy instances that get requests. An instance on a lost host is used only while the reachable ones
   * have too few slots. An instance on a host that was declared dead is used only while none is reachable. One that
   * only routers have reported counts as lost, and also stays for its sessions.
   */
  choose(
    healthy: readonly TrackedInstance[],
    slotsEach: number,
    loads: ServiceLoads,
    nowMs: Millis,
    hasSessions = false,
  ): readonly TrackedInstance[] {
    if (this.isEmpty) return healthy
    const reachableSlots = slotsEach * healthy.filter(({ reported }) => reported.hostContact === undefined).length
    const candidates = new Set(healthy.map(({ instanceId }) => instanceId))
    const patienceMs = Math.min(PATIENCE_MS_MAX, Math.max(PATIENCE_MS_MIN, 2 * loads.slowestSuccessMs))
    for (const [instanceId, lost] of this.#lost) {
      const { hostContact, isStillChecked, state, healthCheckStatus } = lost.record
      // Failed or unanswered requests count against the instance only if its health checks, which are more reliable,
      // have stopped.
      const isGivenUp = hostContact === 'given-up' && !isStillChecked
      const isSilent = isGivenUp && (loads.unansweredMs(instanceId, nowMs) ?? 0) >= patienceMs
      lost.isFailing ||= isSilent || (!isStillChecked && hasFailed(instanceId, loads))
      const isNeeded = reachableSlots === 0 || helps(lost.record, loads.outstanding > reachableSlots, hasSessions)
      const isShared = candidates.has(instanceId) && isNeeded && !lost.isFailing
      lost.withdrawnAtMs = isShared ? undefined : (lost.withdrawnAtMs ?? nowMs)
      const isUnreachable = isStillChecked
        ? state === 'unhealthy' && healthCheckStatus === null
        : isSilent || (isGivenUp && nowMs - (lost.withdrawnAtMs ?? nowMs) >= patienceMs)
      if (isUnreachable && !lost.isUnreachable) this.#unannounced = withMember(this.#unannounced, instanceId)
      lost.isUnreachable = isUnreachable || (lost.isUnreachable && !isShared)
    }
    return healthy.filter(({ instanceId }) => this.#lost.get(instanceId)?.withdrawnAtMs === undefined)
  }

  /** Returns when the result of `choose` may next change through the passage of time alone. */
  nextReviewMs({ outstanding }: ServiceLoads, nowMs: Millis): Millis {
    const isOpen = outstanding > 0 && !this.isEmpty && [...this.#lost.values()].some(lost => !lost.isUnreachable)
    return isOpen ? nowMs + REVIEW_MS : Number.POSITIVE_INFINITY
  }

  /** Returns true if the instance is on a lost host and gets no requests. */
  isWithdrawn({ instanceId }: TrackedInstance): boolean {
    return this.#lost.get(instanceId)?.withdrawnAtMs !== undefined
  }

  /** Returns true if the requests on this instance must be aborted. */
  isUnreachable(record: InstanceRecord): boolean {
    return hasEndedOutOfReach(record) || this.#lost.get(record.instanceId)?.isUnreachable === true
  }

  /** Returns the instances that have become unreachable since the last call. */
  takeUnreachable(): ReadonlySet<InstanceId> {
    const ids = this.#unannounced
    this.#unannounced = NO_MEMBERS
    return ids
  }
}

/** Returns true if an unreachable instance gets requests beside the reachable ones. */
function helps({ hostContact, isHearsay }: InstanceRecord, areOthersFull: boolean, hasSessions: boolean): boolean {
  return isHearsay ? areOthersFull || hasSessions : areOthersFull && hostContact === 'lost'
}

/** Returns true if the instance ended while it was unreachable. Nothing closes the connections to such an instance. */
function hasEndedOutOfReach(record: InstanceRecord): boolean {
  return record.hostContact !== undefined && isEnded(record)
}

function hasFailed(instanceId: InstanceId, loads: ServiceLoads): boolean {
  for (const { instances } of loads.rows())
    for (const one of instances) if (one.instanceId === instanceId && one.consecutiveFailures > 0) return true
  return false
}
