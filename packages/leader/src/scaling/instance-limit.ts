import { countOf, type InstanceId, type Millis } from '@waiter/base'
import { chooseSurplus, LINGERING_REQUEST_MS, type ScaleDecision } from '@waiter/scaling'
import { findOversize, isParameterSet } from '@waiter/services'
import type { ManagedService } from '../services/managed-service.ts'
import type { Removal } from '../services/service-ending.ts'
import type { Shortage } from '../services/service-obstacles.ts'
import { victimCandidatesOf } from '../services/victim-candidates.ts'
import type { LeaderState } from '../state/leader-state.ts'

/** How long streams may stay open on an instance whose successor cannot start before it has stopped. */
const STREAMS_MS = 30_000
/** The same time while requests wait for a slot. */
const AWAITED_STREAMS_MS = 5_000
/**
 * The longest time that other requests may run on such an instance while requests wait for a slot. It leaves a minute
 * of the default queue time-out for the start of the successor.
 */
const AWAITED_REQUESTS_MS_MAX = 240_000

/**
 * Knows how many instances each service may have, and replaces instances at that limit: the old one stops first, and
 * requests wait for the new one. The scheduler delays the new instance until the old one has ended.
 */
export class InstanceLimit {
  readonly #state: LeaderState
  /** Since when each removal has delayed a start, and since when requests have waited for that start. */
  readonly #blocking = new WeakMap<Removal, { readonly sinceMs: Millis; awaitedSinceMs: Millis | undefined }>()

  constructor(state: LeaderState) {
    this.#state = state
  }

  /**
   * Returns the highest number of instances that the service may have. Unless `max-instances` is set, that is as many
   * as the hosts have memory for, but at least `min-instances`.
   */
  limitOf({ definition, appliedOverrides }: ManagedService): number {
    const { core, effective } = definition
    const isOverridden = appliedOverrides?.['max-instances'] !== undefined
    const isSet = isOverridden || isParameterSet('max-instances', core, this.#state.options.services)
    const fitting = isSet ? undefined : this.#state.scheduler.countFitting?.(definition)
    if (fitting === undefined) return effective['max-instances']
    return Math.min(effective['max-instances'], Math.max(effective['min-instances'], fitting))
  }

  /**
   * Fails the requests of a service of which not even one instance fits the capacity or its user's quota.
   *
   * @returns whether the service is refused
   */
  refuseOversize(service: ManagedService): boolean {
    const { effective } = service.definition
    const oversize = findOversize(effective, effective['run-as-user'], this.#state.settings.capacity)
    if (oversize === undefined) return false
    service.obstacles.refuseAsUnsupported(oversize, this.#state.clock.nowMs())
    this.#state.touch(service)
    return true
  }

  /**
   * Starts removing up to `count` expired instances, whose replacements do not fit within the limit. Healthy ones are
   * removed only after earlier replacements have become healthy, and one keeps serving if there are several.
   */
  stopExpired(service: ManagedService, expired: ReadonlySet<InstanceId>, count: number, nowMs: Millis): void {
    const { settledAtMs, log } = this.#state
    if (service.pendingRemovals > 0 || nowMs < settledAtMs) return
    const candidates = victimCandidatesOf(service, expired, nowMs).filter(({ isExpired }) => isExpired)
    const victims = candidates.filter(({ health }) => health !== 'healthy').map(({ instanceId }) => instanceId)
    if (victims.length === 0 && service.healthyCount >= service.requested)
      victims.push(
        ...chooseSurplus({
          instances: candidates,
          count: Math.min(count, Math.max(1, service.healthyCount - 1)),
          loadBalancing: service.definition.effective['load-balancing'],
          nowMs,
          lingeringRequestMs: LINGERING_REQUEST_MS,
        }),
      )
    if (victims.length === 0) return
    const order = `It stops first because the service may have only ${service.requested}.`
    const reasons = victims.map(id => `${service.explainExpiry(id) ?? 'It is being replaced.'} ${order}`)
    log.info({ serviceId: service.id, victims, reason: reasons[0] }, 'scaling down')
    for (const [at, id] of victims.entries())
      service.beginRemoval(id, {
        reason: reasons[at]!,
        sinceMs: nowMs,
        isStopping: false,
        isFinal: true,
        isHurried: true,
      })
  }

  /** Shortens the drain of instances that exceed the limit or delay a start, because a stream may never end by itself. */
  shortenDrains(service: ManagedService, nowMs: Millis): void {
    const { loads, lastDecision, removals } = service
    if (removals.size === 0 || (lastDecision?.to ?? 0) + service.pendingRemovals <= this.limitOf(service)) return
    for (const removal of removals.values()) {
      if (removal.isStopping) continue
      service.changeRemoval(removal, { isHurried: true })
      const times = this.#blocking.get(removal) ?? { sinceMs: nowMs, awaitedSinceMs: undefined }
      this.#blocking.set(removal, times)
      if (loads.waiting > 0) {
        times.awaitedSinceMs ??= nowMs
        const patienceMs = Math.min(AWAITED_REQUESTS_MS_MAX, Math.max(LINGERING_REQUEST_MS, 2 * loads.slowestSuccessMs))
        removal.drainUntilMs ??= Math.min(nowMs + patienceMs, removal.sinceMs + this.#state.settings.drainTimeoutMs)
      }
      const awaitedMs = nowMs - (times.awaitedSinceMs ?? nowMs)
      if (nowMs - times.sinceMs < STREAMS_MS && awaitedMs < AWAITED_STREAMS_MS) continue
      this.#state.sayGoodbye(service, removal)
    }
  }
}

/** Explains why the limit lowers a count. `shortage` is set if the hosts' memory keeps the service smaller than its load needs. */
export function describeLimit(
  { definition: { effective } }: ManagedService,
  wish: ScaleDecision,
  limit: number,
): { readonly reason: string; readonly shortage?: Shortage } {
  if (wish.target <= limit || limit >= effective['max-instances'])
    return { reason: `The maximum is ${limit}, so expired instances stop before their replacements start.` }
  const shortage: Shortage = {
    cause: 'hosts-full',
    message: `No host has memory for another instance of ${effective.mem} MiB: the service gets ${countOf(limit, 'instance')}.`,
    advice: 'To allow more, lower mem or set max-instances.',
  }
  // A decision stays in the log, so it leaves the advice to the status, which knows whether more instances help.
  return { reason: shortage.message, shortage }
}
