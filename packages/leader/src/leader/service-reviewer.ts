import { MS_PER_SECOND, type RouterId, WaiterError } from '@waiter/base'
import { decideBroken, decideIdle } from '@waiter/scaling'
import { SMALL_LACK_TURNS } from '@waiter/slots'
import type { DirectoryHandovers } from '../locks/directory-handovers.ts'
import type { Subscriptions } from '../routers/subscriptions.ts'
import type { Autoscaler } from '../scaling/autoscaler.ts'
import { calmLoadMaxOf } from '../scaling/decision-gap.ts'
import { replaceGrown, replaceSick } from '../scaling/replace-sick.ts'
import { changeRequested, RETRY_MS } from '../scaling/scale-actions.ts'
import { isAlwaysOn } from '../services/is-always-on.ts'
import type { ManagedService } from '../services/managed-service.ts'
import { NO_NEWS } from '../services/queue-order.ts'
import { updateRouteOrders } from '../services/route-orders.ts'
import { GOODBYE_MS } from '../services/service-ending.ts'
import { shareInstances } from '../services/shared-instances.ts'
import { nextSlowStartReviewMs } from '../services/slow-start-of.ts'
import { summarizeService } from '../services/summarize-service.ts'
import { isEnded, isOutOfReach } from '../services/tracked-instance.ts'
import { killGraceMsOf } from '../state/leader-settings.ts'
import type { LeaderState, ServiceCommands } from '../state/leader-state.ts'
import type { StayKeeper } from '../stay/stay-keeper.ts'
import type { SuccessionController } from '../versions/succession-controller.ts'

/** The retry delay after the scheduler has refused a service. */
const REFUSED_RETRY_MS = 5_000
/**
 * How long the deletion of an idle service waits for routers to acknowledge that they have stopped routing to it. An
 * idle service has no requests in flight to wait for.
 */
const COLLECT_DRAIN_MS = 60_000
/** How often the leader tells the scheduler that a service is in use. The scheduler considers it unused after 30 s. */
const USE_MS_MAX = 10_000

interface ReviewerParts {
  readonly successions: SuccessionController
  readonly handovers: DirectoryHandovers
  readonly autoscaler: Autoscaler
  readonly stays: StayKeeper
}

/**
 * Reconciles one service: assigns its slots, scales it, stops released instances, and deletes it when it is unused. The
 * decisions are pure functions in `@waiter/scaling` and `@waiter/slots`; this class carries them out.
 */
export class ServiceReviewer {
  readonly #state: LeaderState
  readonly #commands: ServiceCommands
  readonly #subscriptions: Subscriptions
  readonly #parts: ReviewerParts

  constructor(state: LeaderState, commands: ServiceCommands, subscriptions: Subscriptions, parts: ReviewerParts) {
    this.#state = state
    this.#commands = commands
    this.#subscriptions = subscriptions
    this.#parts = parts
  }

  /**
   * Creates a new service in the scheduler with at least one instance, without waiting for the scaling policy's
   * smoothed target to rise.
   */
  create(service: ManagedService, countMin = 0): void {
    const { clock, scheduler, fence, log } = this.#state
    const count = this.#parts.autoscaler.decideFirst(service, countMin)
    if (count === undefined) return
    log.info({ serviceId: service.id, count }, 'starting a service on demand')
    changeRequested(this.#state, service, 'start', async () => {
      try {
        await scheduler.create(service.definition, count, fence)
        service.noteCreated()
        service.obstacles.clearRefusal()
      } catch (error) {
        if (!(error instanceof WaiterError) || error.retryable) throw error
        // The refusal is permanent until the user changes something. Requests for the service fail with this reason.
        service.obstacles.refuse(error, clock.nowMs())
      }
    })
  }

  /**
   * Retries creating a service after a failed call, or after a refusal once a request arrives for it.
   *
   * @returns when the next retry is due
   */
  #createAgain(service: ManagedService, nowMs: number): number {
    if (service.isCreated || service.isScaling) return Number.POSITIVE_INFINITY
    const { refusal } = service.obstacles
    const isAskedFor = refusal === null || service.usage().outstanding > 0 || service.lastModifiedMs >= refusal.sinceMs
    const notBeforeMs = refusal === null ? nowMs : refusal.sinceMs + REFUSED_RETRY_MS
    if (!isAskedFor) return Number.POSITIVE_INFINITY
    if (nowMs < notBeforeMs) return notBeforeMs
    this.create(service)
    return Number.POSITIVE_INFINITY
  }

  /**
   * Schedules a review after a load report, unless an early enough review is already queued.
   *
   * @param hasProblems true if the report has requests that have failed, were refused, or have lost their clients
   */
  noteLoad(service: ManagedService, nowMs: number, hasProblems: boolean): void {
    if (service.loads.outstanding <= service.reviewsLoadAbove) return
    const dueMs = this.#loadReviewAtMs(service, nowMs)
    const atMs = hasProblems ? dueMs : Math.max(dueMs, this.#parts.autoscaler.calmUntilMs(service))
    this.#state.reviews.touchBy(service, atMs, nowMs)
    // While the review of a calm service waits, any further report may bring it forward.
    if (atMs === dueMs) service.reviewsLoadAbove = service.lastDecision?.to ? calmLoadMaxOf(service) : 0
  }

  /** Returns when a new load report needs a review. This is usually the time of the next scaling decision. */
  #loadReviewAtMs(service: ManagedService, nowMs: number): number {
    const { lastDecision, isCreated, isScaling, deletion, successions } = service
    if (deletion !== undefined || successions.size > 0) return nowMs
    // The pending scheduler call triggers a review when it ends.
    if (isScaling) return Number.POSITIVE_INFINITY
    if (lastDecision === undefined || !isCreated) return nowMs
    return this.#parts.autoscaler.earliestDecisionMs(service, lastDecision, nowMs)
  }

  /** @returns when the next review is due if no event comes first */
  review(service: ManagedService, nowMs: number): number {
    service.reviewsLoadAbove = -1
    this.#parts.stays.beginReview(service)
    const nextMs = this.#reconcile(service, nowMs)
    for (const routerId of updateRouteOrders(service, this.#state.sessions, nowMs))
      this.#state.sessions.get(routerId)?.markDirty(service.id)
    const nextStartMs = nextSlowStartReviewMs(service, nowMs)
    return Math.min(nextMs, nextStartMs, this.#parts.stays.endReview(service), this.#reviewRouting(service, nowMs))
  }

  /** Follows the scaling decision, and ends newest-first even if no further report comes. @returns when to check again */
  #reviewRouting(service: ManagedService, nowMs: number): number {
    service.routing.observeQueue(service, NO_NEWS, nowMs)
    if (service.routing.review(service)) this.#state.publish(service)
    return service.routing.orders?.isNewestFirst ? nowMs + MS_PER_SECOND : Number.POSITIVE_INFINITY
  }

  #reconcile(service: ManagedService, nowMs: number): number {
    const { settings, sessions } = this.#state
    const { successions, handovers, autoscaler, stays } = this.#parts
    const nextUseMs = this.#noteUse(service, nowMs)
    this.#publishSummary(service, nowMs)
    const nextSubscriberMs = Math.min(service.startWatch.nextPublishMs, this.#subscriptions.review(service, nowMs))
    replaceGrown(this.#state, service, nowMs)
    const nextTrialMs = replaceSick(this.#state, service, nowMs)
    const { ids: expired, nextMs: nextExpiryMs } = service.expired(nowMs, settings.suspectAfterFailures)
    if (service.deletion === undefined) {
      const nextCreateMs = this.#createAgain(service, nowMs)
      const nextSuccessionMs = successions.review(service, nowMs)
      const nextHandoverMs = handovers.review(service, nowMs, autoscaler)
      const nextDecisionMs = autoscaler.decide(service, expired, nowMs)
      const nextGarbageMs = Math.min(this.#considerGarbage(service, nowMs), this.#timeOutHeld(service, nowMs))
      stays.endIdleSessions(service, nowMs)
      const nextHoldersMs = this.#share(service, nowMs)
      this.#stopReleased(service, nowMs)
      const needsTurn = sessions.size > 1 && service.loads.waiting > 0 && service.ledger.needsTurns
      const nextTurnMs = needsTurn ? nowMs + MS_PER_SECOND : Number.POSITIVE_INFINITY
      const nextDrainMs = nextDrainOf(service, nowMs)
      return Math.min(
        nextSubscriberMs,
        nextCreateMs,
        nextDecisionMs,
        nextGarbageMs,
        nextExpiryMs,
        nextTrialMs,
        nextTurnMs,
        nextDrainMs,
        nextSuccessionMs,
        nextHandoverMs,
        nextUseMs,
        nextHoldersMs,
      )
    }
    this.#share(service, nowMs)
    const isDrained = this.#deleteWhenReleased(service, nowMs)
    // The end of a scheduler call or of a busy check triggers a review, so no timer is needed.
    const isWaiting = isDrained || service.isScaling
    if (isWaiting) return Number.POSITIVE_INFINITY
    const { drainUntilMs, isClosing } = service.deletion
    return isClosing ? drainUntilMs : Math.max(nowMs, drainUntilMs - GOODBYE_MS)
  }

  #publishSummary(service: ManagedService, nowMs: number): void {
    const { settings, sessions } = this.#state
    const urgency = service.startWatch.review(settings.deploymentError, sessions.size, nowMs, () =>
      summarizeService(service),
    )
    if (urgency === 'none') return
    if (urgency === 'now') this.#publishState(service)
    else for (const routerId of service.subscribers.ids()) sessions.get(routerId)?.postpone(service.id, 'counts')
    this.#logFailure(service)
  }

  /**
   * Sends a change of the service's state even to routers that have no requests for it, because they need the state to
   * answer pings and to choose which version of a token to route to.
   */
  #publishState(service: ManagedService): void {
    // If all instances are about to stop, the service's state will change again soon, so idle routers can wait.
    const isPassing = service.requested > 0 && service.requested === service.pendingRemovals
    const others: RouterId[] = []
    for (const { routerId, wasSentAnything } of service.subscribers.all()) {
      // A router that has never been sent this service's state asks for it when it needs it, so its update can wait.
      if (isPassing || !wasSentAnything) others.push(routerId)
      else this.#state.sessions.get(routerId)?.markDirty(service.id)
    }
    this.#state.publishIfUsed(service, others)
  }

  /** Logs once per series of failed starts. The output of instances is not logged. */
  #logFailure(service: ManagedService): void {
    const [reason, healthy] = [service.startWatch.failure, service.healthyCount]
    if ((reason !== null) === service.startWatch.isFailureLogged) return
    service.startWatch.isFailureLogged = reason !== null
    if (reason !== null)
      this.#state.log.warn({ serviceId: service.id, healthy, reason }, 'instances are failing to start')
  }

  /**
   * Notifies the scheduler that the service is in use, because it health-checks unused services less often.
   *
   * @returns when the next notification is due
   */
  #noteUse(service: ManagedService, nowMs: number): number {
    const { outstanding } = service.usage()
    // Use the leader's clock, because the routers' clocks may differ.
    if (outstanding > 0 || nowMs - service.lastModifiedMs < USE_MS_MAX) this.#state.scheduler.noteUse?.(service.id)
    return outstanding > 0 ? nowMs + USE_MS_MAX : Number.POSITIVE_INFINITY
  }

  /**
   * Distributes the slots of healthy instances among the routers, and notifies routers whose share changed.
   *
   * @returns when the lender lists or the instances on lost hosts must be checked again
   */
  #share(service: ManagedService, nowMs: number): number {
    const { sessions, settings } = this.#state
    const soleInstanceId = service.ledger.sole?.instanceId
    // Recompute the expired instances, because the scaling decision just made may have chosen instances to stop.
    shareInstances(service, service.expired(nowMs, settings.suspectAfterFailures), nowMs)
    for (const instanceId of service.lost.takeUnreachable())
      this.#state.publishUnreachable({ serviceId: service.id, instanceId })
    const changed = service.ledger.rebalance(turnOf(service, nowMs))
    const others = service.lenders.observe(nowMs)
    this.#subscriptions.clientSessions.review(service)
    for (const { routerId, instances } of changed) {
      const isGreeting = instances.length === 0 && !service.subscribers.find(routerId)?.wasSentAnything
      if (isGreeting && !service.lenders.isHolder(routerId)) this.#state.publishIfUsed(service, [routerId])
      else sessions.get(routerId)?.markDirty(service.id)
    }
    // Even an idle router must forget that instance at once, because another service may get its port.
    if (sessions.size > 1 && service.ledger.sole?.instanceId !== soleInstanceId) {
      if (soleInstanceId === undefined) this.#state.publishIfUsed(service, service.subscribers.ids())
      else this.#state.publish(service)
    }
    if (sessions.size > 1 && others.length > 0) this.#state.publishIfUsed(service, others)
    return Math.min(service.lenders.dueMs, service.lost.nextReviewMs(service.loads, nowMs))
  }

  #stopReleased(service: ManagedService, nowMs: number): void {
    const { scheduler, fence, settings, log } = this.#state
    const graceMs = killGraceMsOf(service.definition, settings)
    for (const [instanceId, removal] of service.removals) {
      if (removal.isStopping || isOutOfReach(service.instances.get(instanceId))) continue
      const overdueAtMs =
        removal.drainUntilMs ??
        (removal.isPatient ? Number.POSITIVE_INFINITY : removal.sinceMs + settings.drainTimeoutMs)
      if (nowMs >= overdueAtMs - GOODBYE_MS) this.#state.sayGoodbye(service, removal)
      const isOverdue = nowMs >= overdueAtMs
      if (!service.ledger.isReleased(instanceId) && !isOverdue) continue
      const reason = this.#parts.stays.permitStop(service, instanceId, removal, nowMs)
      if (reason === undefined) continue
      removal.isStopping = true
      service.expectRequested(Math.max(0, service.requested - 1))
      const request = {
        serviceId: service.id,
        instanceId,
        graceMs: removal.isHard ? 0 : graceMs,
        reason,
      }
      const isOnStandby = service.instances.get(instanceId)?.reported.standby !== undefined
      scheduler.kill(request, fence).then(
        result => {
          if (result.kind === 'no-such-instance') {
            // The instance had already exited or is unknown, so the scheduler did not lower its requested instance
            // count. Undo the decrement in the leader's copy of that count. An exit on standby lowers the count, too.
            if (!isOnStandby) service.expectRequested(service.requested + 1)
            service.endRemoval(instanceId)
          }
          this.#state.touch(service)
        },
        error => {
          log.error({ err: error, serviceId: service.id, instanceId }, 'could not stop an instance; retrying')
          service.expectRequested(service.requested + 1)
          this.#state.clock.schedule(RETRY_MS, () => {
            removal.isStopping = false
            this.#state.touch(service)
          })
        },
      )
    }
  }

  /** Starts deleting a service that has been idle or broken for too long. @returns when to check again */
  #considerGarbage(service: ManagedService, nowMs: number): number {
    // An awaited job has its own time limit, and its end causes a review.
    if (service.needs.jobWait !== undefined) return Number.POSITIVE_INFINITY
    const { outstanding } = service.usage()
    const { effective } = service.definition
    const isHeld = service.needs.heldBy !== undefined
    const broken = isAlwaysOn(service) || isHeld ? undefined : service.startWatch.observeBroken(nowMs)
    if (outstanding > 0 && broken === undefined && service.staleness === undefined) return Number.POSITIVE_INFINITY
    const verdicts = [
      decideIdle({
        usage: { outstanding, lastUsedMs: service.lastModifiedMs },
        idleTimeoutMins: isHeld ? 0 : idleTimeoutMinsOf(service),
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
        const { settledAtMs } = this.#state
        if (nowMs < settledAtMs) return settledAtMs
        if (this.#parts.autoscaler.postponesDeletion(service, nowMs)) continue
        service.beginDeletion({ reason: verdict.reason, drainUntilMs: nowMs + COLLECT_DRAIN_MS, isRevocable: true })
        this.#state.touch(service)
      }
    }
    return nextMs
  }

  /** The idle timeout of a held service ends only its use. @returns when to check again */
  #timeOutHeld(service: ManagedService, nowMs: number): number {
    if (service.needs.heldBy === undefined || !service.isInUse) return Number.POSITIVE_INFINITY
    const usage = { outstanding: service.usage().outstanding, lastUsedMs: service.lastModifiedMs }
    const verdict = decideIdle({ usage, idleTimeoutMins: idleTimeoutMinsOf(service), nowMs })
    if (verdict.kind === 'keep') return verdict.untilMs
    this.#parts.autoscaler.timeOutUse(service, nowMs)
    return Number.POSITIVE_INFINITY
  }

  /** @returns true if the drain is over */
  #deleteWhenReleased(service: ManagedService, nowMs: number): boolean {
    const { scheduler, fence, log, clock } = this.#state
    const { deletion } = service
    if (deletion === undefined || deletion.isStarted || service.isScaling) return deletion?.isStarted === true
    const running = [...service.instances.values()].filter(record => !isEnded(record))
    const isReleased = running.every(record => service.ledger.isReleased(record.instanceId))
    if (!isReleased && nowMs >= deletion.drainUntilMs - GOODBYE_MS) this.#state.sayGoodbye(service, deletion)
    if (!isReleased && nowMs < deletion.drainUntilMs) return false
    const reason = this.#parts.stays.permitDeletion(service, deletion, nowMs)
    if (reason === undefined) return true
    deletion.isStarted = true
    deletion.finalReason = reason
    log.info({ serviceId: service.id, reason }, 'deleting a service')
    scheduler.delete(service.id, fence, reason).then(
      () => this.#commands.forget(service),
      error => {
        log.error({ err: error, serviceId: service.id }, 'could not delete a service; retrying')
        clock.schedule(RETRY_MS, () => {
          deletion.isStarted = false
          this.#state.touch(service)
        })
      },
    )
    return true
  }
}

/** Returns 0 if the service outlasts its idle timeout. */
function idleTimeoutMinsOf({ scaler, needs, standby, definition }: ManagedService): number {
  const outlastsTimeout = scaler.hasPlan || needs.hasAlwaysOnToken || standby !== undefined
  return outlastsTimeout ? 0 : definition.effective['idle-timeout-mins']
}

/**
 * Returns the counter by which slots rotate among routers when there are too few for all. It advances every second,
 * with a per-service offset.
 */
function turnOf({ hash }: ManagedService, nowMs: number): number {
  const TURNS_SPREAD_MS = SMALL_LACK_TURNS * MS_PER_SECOND
  return Math.floor((nowMs + (hash % TURNS_SPREAD_MS)) / MS_PER_SECOND)
}

/** Returns when to check draining instances again: routers may have released them, or the drain may have timed out. */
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
