import { WaiterError } from '@waiter/base'
import {
  applyLimits,
  chooseVictims,
  decideBroken,
  decideIdle,
  LINGERING_REQUEST_MS,
  limitFailingStarts,
  type ScaleAction,
  type ScaleSpec,
  scaleSpecOf,
} from '@waiter/scaling'
import type { Subscriptions } from '../routers/subscriptions.ts'
import { isEnded, isOutOfReach } from '../services/tracked-instance.ts'
import type { ManagedService } from '../services/managed-service.ts'
import { victimCandidatesOf } from '../services/victim-candidates.ts'
import type { LeaderState, ServiceCommands } from '../state/leader-state.ts'
import type { SuccessionController } from '../versions/succession-controller.ts'

const MS_PER_SECOND = 1_000
/** A target that moves slower than this, in instances per second, has arrived. Per second: decisions may be 0.1 s apart. */
const TARGET_STILLNESS_PER_SECOND = 1e-6
/** One that moves is looked at again when it will have moved about so far (it slows down rather than not), but this often. */
const TARGET_STEP = 0.05
const DECISION_MS_MAX = 5_000
/** After the scheduler failed a call, the service is looked at again after this. */
const RETRY_MS = 1_000
/** A service that the scheduler refused is offered again after this. */
const REFUSED_RETRY_MS = 5_000
/** An idle service that is collected has nothing in flight; a router that does not acknowledge is waited for this long. */
const COLLECT_DRAIN_MS = 60_000
/** Ongoing use is reported at least this often, well before the scheduler considers a service unused (30 s). */
const USE_MS_MAX = 10_000
/** So long before an instance is stopped with requests under way, its WebSockets get a close frame: time for an answer. */
const GOODBYE_MS = 3_000

/**
 * Looks at one service and does what is due: shares its slots out, scales it, stops what is released, deletes it when
 * it is unused. The decisions themselves are pure (`@waiter/scaling`, `@waiter/slots`); this is where they act.
 */
export class ServiceReviewer {
  readonly #state: LeaderState
  readonly #commands: ServiceCommands
  readonly #subscriptions: Subscriptions
  readonly #successions: SuccessionController

  constructor(
    state: LeaderState,
    commands: ServiceCommands,
    subscriptions: Subscriptions,
    successions: SuccessionController,
  ) {
    this.#state = state
    this.#commands = commands
    this.#subscriptions = subscriptions
    this.#successions = successions
  }

  /** Starts a service that does not run yet; at least one instance, at once, whatever the smoothing would say. */
  create(service: ManagedService, countMin = 0): void {
    const { clock, scheduler, fence, log } = this.#state
    const count = Math.max(countMin, service.definition.effective['min-instances'])
    service.requested = count
    this.begin(service)
    log.info({ serviceId: service.id, count }, 'starting a service: a request asks for it')
    this.#act(service, 'start', async () => {
      try {
        await scheduler.create(service.definition, count, fence)
        service.isCreated = true
        service.refusal = null
      } catch (error) {
        if (!(error instanceof WaiterError) || error.retryable) throw error
        // The user has to change something. Every request for the service gets the reason.
        service.refusal = { key: error.code, message: error.message, details: error.details, sinceMs: clock.nowMs() }
      }
    })
  }

  /**
   * Offers a service to the scheduler again after a failed call, or after a refusal once a request comes for the
   * service.
   *
   * @returns when it wants to do so
   */
  #createAgain(service: ManagedService, nowMs: number): number {
    if (service.isCreated || service.isScaling) return Number.POSITIVE_INFINITY
    const { refusal } = service
    const isAskedFor = refusal === null || service.usage().outstanding > 0 || service.lastModifiedMs >= refusal.sinceMs
    const notBeforeMs = refusal === null ? nowMs : refusal.sinceMs + REFUSED_RETRY_MS
    if (!isAskedFor) return Number.POSITIVE_INFINITY
    if (nowMs < notBeforeMs) return notBeforeMs
    this.create(service)
    return Number.POSITIVE_INFINITY
  }

  /** From now on time counts for the smoothing. */
  begin(service: ManagedService): void {
    const nowMs = this.#state.clock.nowMs()
    service.memory = service.requested
    service.lastDecision = {
      target: service.requested,
      scaleTo: service.requested,
      amount: 0,
      label: 'stable',
      reason: 'First look at this service.',
      atMs: nowMs,
    }
  }

  /** When figures of its load that have just come matter: what they can change is, above all, the next decision. */
  loadReviewAtMs(service: ManagedService, nowMs: number): number {
    const { lastDecision, isCreated, isScaling, deletion, successions } = service
    if (deletion !== undefined || successions.size > 0) return nowMs
    // The end of that call is what to wait for.
    if (isScaling) return Number.POSITIVE_INFINITY
    if (lastDecision === undefined || !isCreated) return nowMs
    return lastDecision.atMs + this.#state.settings.decisionFloorMs
  }

  /** @returns when the service wants to be reviewed again if nothing happens */
  review(service: ManagedService, nowMs: number): number {
    const { settings, sessions } = this.#state
    const nextUseMs = this.#noteUse(service, nowMs)
    if (service.reviewProblem(settings.deploymentError, nowMs)) {
      this.#state.publish(service)
      this.#logFailure(service)
    }
    const nextSubscriberMs = Math.min(service.nextPublishMs, this.#subscriptions.review(service, nowMs))
    const { ids: expired, nextMs: nextExpiryMs } = service.expired(nowMs, settings.suspectAfterFailures)
    if (service.deletion === undefined) {
      const nextCreateMs = this.#createAgain(service, nowMs)
      const { floor, nextMs: nextSuccessionMs } = this.#successions.review(service, nowMs)
      const nextDecisionMs = this.#decide(service, expired, nowMs, floor)
      const nextGarbageMs = this.#considerGarbage(service, nowMs)
      const nextHoldersMs = this.#share(service, expired, nowMs)
      this.#stopReleased(service, nowMs)
      const nextTurnMs =
        sessions.size > 1 && service.loads.waiting > 0 ? nowMs + MS_PER_SECOND : Number.POSITIVE_INFINITY
      const nextDrainMs = nextDrainOf(service, nowMs)
      return Math.min(
        nextSubscriberMs,
        nextCreateMs,
        nextDecisionMs,
        nextGarbageMs,
        nextExpiryMs,
        nextTurnMs,
        nextDrainMs,
        nextSuccessionMs,
        nextUseMs,
        nextHoldersMs,
      )
    }
    this.#share(service, expired, nowMs)
    this.#deleteWhenReleased(service, nowMs)
    // While the scheduler is busy with this service, the end of that call is what to wait for.
    const isWaiting = service.deletion.isStarted || service.isScaling
    if (isWaiting) return Number.POSITIVE_INFINITY
    const { drainUntilMs, isClosing } = service.deletion
    return isClosing ? drainUntilMs : Math.max(nowMs, drainUntilMs - GOODBYE_MS)
  }

  /** Once for a row of failures; what instances wrote stays out of the log. */
  #logFailure(service: ManagedService): void {
    const { startFailure: reason, healthyCount: healthy } = service
    if ((reason !== null) === service.isFailureLogged) return
    service.isFailureLogged = reason !== null
    if (reason !== null) this.#state.log.warn({ serviceId: service.id, healthy, reason }, 'instances do not start')
  }

  /** The scheduler checks unused services less often. @returns when to report ongoing use again */
  #noteUse(service: ManagedService, nowMs: number): number {
    const { outstanding } = service.usage()
    // By this clock, which is not that of the routers.
    if (outstanding > 0 || nowMs - service.lastModifiedMs < USE_MS_MAX) this.#state.scheduler.noteUse?.(service.id)
    return outstanding > 0 ? nowMs + USE_MS_MAX : Number.POSITIVE_INFINITY
  }

  /**
   * Shares the healthy instances out among the routers and tells those whose share changed.
   *
   * @returns when to look again whom to ask for slots
   */
  #share(service: ManagedService, expired: ReadonlySet<string>, nowMs: number): number {
    const { sessions } = this.#state
    service.shareInstances(expired)
    const changed = service.ledger.rebalance(turnOf(service, nowMs))
    for (const { routerId } of changed) sessions.get(routerId)?.markDirty(service.id)
    const others = service.lenders.observe(nowMs)
    if (sessions.size > 1) for (const routerId of others) sessions.get(routerId)?.markDirty(service.id)
    return service.lenders.dueMs
  }

  /** Lets the policy decide, at most once per floor. @returns when it wants to decide again */
  #decide(service: ManagedService, expired: ReadonlySet<string>, nowMs: number, floor: number): number {
    const { settings, policy } = this.#state.options
    const last = service.lastDecision
    if (service.isScaling || !service.isCreated || last === undefined) return Number.POSITIVE_INFINITY
    const notBeforeMs = last.atMs + settings.decisionFloorMs
    if (nowMs < notBeforeMs) return notBeforeMs
    const { effective } = service.definition
    const snapshot = service.snapshot(expired)
    const { decision, memory } = policy.decide({
      spec: scaleSpecFor(service, floor, nowMs),
      snapshot,
      memory: service.memory,
      elapsedSeconds: (nowMs - last.atMs) / MS_PER_SECOND,
    })
    service.memory = memory
    service.lastDecision = { ...decision, reason: decision.reason, atMs: nowMs }
    // Candidates are only computed for a scale-down.
    const candidates = decision.amount < 0 ? victimCandidatesOf(service, expired, nowMs) : []
    const action = applyLimits({
      decision,
      requested: snapshot.requested,
      scheduled: snapshot.scheduled,
      idle: candidates.filter(candidate => candidate.inUse === 0).length,
      cpus: effective.cpus,
      memMb: effective.mem,
      limits: settings.limits,
    })
    this.#apply(service, action, expired, nowMs)
    const movedPerSecond = Math.abs(decision.target - last.target) / ((nowMs - last.atMs) / MS_PER_SECOND)
    if (decision.amount !== 0) return nowMs + settings.decisionIntervalMs
    if (movedPerSecond < TARGET_STILLNESS_PER_SECOND) return Number.POSITIVE_INFINITY
    const stepMs = Math.min(DECISION_MS_MAX, (TARGET_STEP / movedPerSecond) * MS_PER_SECOND)
    return nowMs + Math.max(settings.decisionIntervalMs, stepMs)
  }

  #apply(service: ManagedService, action: ScaleAction, expired: ReadonlySet<string>, nowMs: number): void {
    switch (action.kind) {
      case 'scale-up':
        this.#scaleUp(service, action.to, action.reason)
        return
      case 'kill':
        if (nowMs >= this.#state.startedAtMs + this.#state.settings.settleMs)
          this.#remove(service, action.count, action.reason, expired, nowMs)
        return
      case 'lower-request':
        if (nowMs >= this.#state.startedAtMs + this.#state.settings.settleMs)
          this.#lowerRequest(service, action.to, action.reason)
        return
      case 'none':
        return
    }
  }

  /** Takes instances back that were about to go, then starts new ones. */
  #scaleUp(service: ManagedService, to: number, reason: string): void {
    const { scheduler, fence, log } = this.#state
    const wanted = to + service.pendingRemovals
    let spared = 0
    for (const [instanceId, removal] of service.removals) {
      if (removal.isStopping || removal.isFinal || service.requested - service.pendingRemovals >= to) continue
      service.endRemoval(instanceId)
      spared += 1
    }
    log.info({ serviceId: service.id, to, spared, reason }, 'scaling up')
    const target = Math.max(service.requested, wanted - spared)
    if (target === service.requested) return
    this.#act(service, 'scale', async () => {
      await scheduler.scale(service.id, target, fence)
      service.requested = Math.max(service.requested, target)
    })
  }

  /** What is requested and does not run is not needed any more. */
  #lowerRequest(service: ManagedService, to: number, reason: string): void {
    const { scheduler, fence, log } = this.#state
    this.#act(service, 'lower', async () => {
      const isLowered = await scheduler.lower?.(service.id, to + service.pendingRemovals, fence)
      if (isLowered) log.info({ serviceId: service.id, to, reason }, 'requesting fewer instances')
    })
  }

  /** Chooses who goes and takes them away from the routers; they are stopped once every router has let go. */
  #remove(service: ManagedService, count: number, reason: string, expired: ReadonlySet<string>, nowMs: number): void {
    const victims = chooseVictims({
      instances: victimCandidatesOf(service, expired, nowMs),
      count,
      loadBalancing: service.definition.effective['load-balancing'],
      nowMs,
      lingeringRequestMs: LINGERING_REQUEST_MS,
    })
    if (victims.length === 0) return
    this.#state.log.info({ serviceId: service.id, victims, reason }, 'scaling down')
    for (const instanceId of victims) service.beginRemoval(instanceId, { reason, sinceMs: nowMs, isStopping: false })
  }

  #stopReleased(service: ManagedService, nowMs: number): void {
    const { scheduler, fence, settings, log } = this.#state
    const graceMs = Math.max(
      settings.killGraceMsMin,
      service.definition.effective['termination-grace-period-secs'] * MS_PER_SECOND,
    )
    for (const [instanceId, removal] of service.removals) {
      if (removal.isStopping || isOutOfReach(service.instances.get(instanceId))) continue
      const overdueAtMs = removal.drainUntilMs ?? removal.sinceMs + settings.drainTimeoutMs
      if (nowMs >= overdueAtMs - GOODBYE_MS) this.#sayGoodbye(service, removal)
      const isOverdue = nowMs >= overdueAtMs
      if (!service.ledger.isReleased(instanceId) && !isOverdue) continue
      removal.isStopping = true
      service.requested = Math.max(0, service.requested - 1)
      const request = {
        serviceId: service.id,
        instanceId,
        graceMs: removal.isHard ? 0 : graceMs,
        reason: removal.reason,
      }
      scheduler.kill(request, fence).then(
        result => {
          if (result.kind === 'no-such-instance') {
            // It ended by itself, or is unknown: the scheduler has lowered nothing.
            service.requested += 1
            service.endRemoval(instanceId)
          }
          this.#state.touch(service)
        },
        error => {
          log.error({ err: error, serviceId: service.id, instanceId }, 'could not stop an instance; trying again')
          service.requested += 1
          this.#state.clock.schedule(RETRY_MS, () => {
            removal.isStopping = false
            this.#state.touch(service)
          })
        },
      )
    }
  }

  /** Notifies routers once that the drain time is nearly over, because WebSockets do not end by themselves. */
  #sayGoodbye(service: ManagedService, leaving: { isClosing?: boolean }): void {
    if (leaving.isClosing) return
    leaving.isClosing = true
    this.#state.publish(service)
  }

  /** @returns when the service will have been unused, or broken, for long enough */
  #considerGarbage(service: ManagedService, nowMs: number): number {
    const { outstanding } = service.usage()
    const { effective } = service.definition
    const broken = service.observeBroken(nowMs)
    if (outstanding > 0 && broken === undefined && service.staleness === undefined) return Number.POSITIVE_INFINITY
    const verdicts = [
      decideIdle({
        usage: { outstanding, lastUsedMs: service.lastModifiedMs },
        idleTimeoutMins: effective['idle-timeout-mins'],
        ...(service.staleness === undefined
          ? {}
          : {
              stale: {
                sinceMs: service.staleness.sinceMs ?? service.lastModifiedMs,
                keepMs: service.staleness.keepMs,
                drainMs: this.#state.settings.drainTimeoutMs,
              },
            }),
        nowMs,
      }),
      decideBroken({
        healthy: service.healthyCount,
        failedHosts: broken?.failedHosts ?? 0,
        unchangedSinceMs: broken?.sinceMs ?? nowMs,
        gracePeriodSecs: effective['grace-period-secs'],
        config: this.#state.settings.brokenService,
        nowMs,
      }),
    ]
    let nextMs = Number.POSITIVE_INFINITY
    for (const verdict of verdicts) {
      if (verdict.kind === 'keep') nextMs = Math.min(nextMs, verdict.untilMs)
      else if (service.deletion === undefined) {
        const settledAtMs = this.#state.startedAtMs + this.#state.settings.settleMs
        if (nowMs < settledAtMs) return settledAtMs
        service.deletion = {
          reason: verdict.reason,
          drainUntilMs: nowMs + COLLECT_DRAIN_MS,
          isRevocable: true,
          isStarted: false,
        }
        this.#state.touch(service)
      }
    }
    return nextMs
  }

  #deleteWhenReleased(service: ManagedService, nowMs: number): void {
    const { scheduler, fence, log, clock } = this.#state
    const { deletion } = service
    if (deletion === undefined || deletion.isStarted || service.isScaling) return
    const running = [...service.instances.values()].filter(record => !isEnded(record))
    const isReleased = running.every(record => service.ledger.isReleased(record.instanceId))
    if (!isReleased && nowMs >= deletion.drainUntilMs - GOODBYE_MS) this.#sayGoodbye(service, deletion)
    if (!isReleased && nowMs < deletion.drainUntilMs) return
    deletion.isStarted = true
    log.info({ serviceId: service.id, reason: deletion.reason }, 'deleting a service')
    scheduler.delete(service.id, fence).then(
      () => this.#commands.forget(service),
      error => {
        log.error({ err: error, serviceId: service.id }, 'could not delete a service; trying again')
        clock.schedule(RETRY_MS, () => {
          deletion.isStarted = false
          this.#state.touch(service)
        })
      },
    )
  }

  /** One change of the requested count at a time; the next decision waits for it. */
  #act(service: ManagedService, what: string, work: () => Promise<void>): void {
    service.isScaling = true
    const done = (): void => {
      service.isScaling = false
      this.#state.touch(service)
    }
    work().then(done, error => {
      this.#state.log.error({ err: error, serviceId: service.id, what }, 'the scheduler failed a call; trying again')
      this.#state.clock.schedule(RETRY_MS, done)
    })
  }
}

/** Seconds, for the ledger: other services' begin at other moments, so that not all are looked at in the same one. */
function turnOf({ hash }: ManagedService, nowMs: number): number {
  const TURNS_SPREAD_MS = 4_000
  return Math.floor((nowMs + (hash % TURNS_SPREAD_MS)) / MS_PER_SECOND)
}

/** When removals want to be looked at again: their routers may have let go, or their time may be over. */
function nextDrainOf(service: ManagedService, nowMs: number): number {
  let nextMs = Number.POSITIVE_INFINITY
  for (const [instanceId, { isStopping, drainUntilMs }] of service.removals) {
    // When the host is reachable again, the events of its instances cause a review.
    if (isOutOfReach(service.instances.get(instanceId))) continue
    nextMs = Math.min(
      nextMs,
      nowMs + MS_PER_SECOND,
      isStopping ? Number.POSITIVE_INFINITY : Math.max(nowMs, drainUntilMs ?? Number.POSITIVE_INFINITY),
    )
  }
  return nextMs
}

/**
 * The current limits for scaling a service. A successor grows to the size that it needs. A predecessor keeps its size
 * for a while, in case the traffic returns. A withdrawn version keeps one instance for debugging.
 */
function scaleSpecFor(service: ManagedService, floor: number, nowMs: number): ScaleSpec {
  const isStale = service.staleness !== undefined
  const described = scaleSpecOf(service.definition.effective, { isStale })
  if (isStale && service.isWithdrawn) return { ...described, minInstances: 1, maxInstances: 1 }
  const figures = { healthy: service.healthyCount, outstanding: service.usage().outstanding }
  const spec = service.hasFailingStarts ? limitFailingStarts(described, figures) : described
  const held = nowMs < service.hold.untilMs ? service.hold.size : 0
  // A host that stops waits for all of it: nothing is replaced by and by.
  const rate = service.isAnyEvacuating ? { expiredInstanceRestartRate: 1 } : {}
  return { ...spec, ...rate, minInstances: Math.min(spec.maxInstances, Math.max(spec.minInstances, floor, held)) }
}
