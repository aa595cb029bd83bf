import type { InstanceId, Millis } from '@waiter/base'
import type { ScaleDecision, Traffic } from '@waiter/scaling'
import { describeObstacle, isBypassService } from '@waiter/services'
import type { InstanceLocks } from '../locks/instance-locks.ts'
import { decisionOf, LoggedDecision } from '../services/decision-log.ts'
import type { ManagedService } from '../services/managed-service.ts'
import type { Shortage } from '../services/service-obstacles.ts'
import type { Lingering } from '../services/staying-instances.ts'
import type { LeaderState } from '../state/leader-state.ts'
import type { StayKeeper } from '../stay/stay-keeper.ts'
import { nextDecisionAtMs } from './decision-gap.ts'
import { FairShares } from './fair-shares.ts'
import { InstanceLimit, withinLimit } from './instance-limit.ts'
import { PlatformShares } from './platform-shares.ts'
import { carryOut } from './scale-actions.ts'
import { nextBoundsChangeMs, scaleSpecFor } from './scale-bounds.ts'
import { ScalingHistory } from './scaling-history.ts'
import { snapshotOf } from './snapshot-of.ts'
import { StandbyKeeper } from './standby-keeper.ts'

/**
 * How long a newly started instance is kept for a request that has not arrived yet, such as that of a browser which is
 * still showing Waiter's "service is starting" (interstitial) page.
 */
const EXPECT_REQUEST_MS = 30_000

/** Runs each service's scaling policy, limits the result to the service's fair share, and applies it. */
export class Autoscaler {
  readonly standby: StandbyKeeper
  readonly #history: ScalingHistory
  readonly #state: LeaderState
  readonly #locks: InstanceLocks
  readonly #stays: StayKeeper
  readonly #shares: FairShares | undefined
  readonly #platformShares: PlatformShares
  readonly #limit: InstanceLimit

  constructor(state: LeaderState, locks: InstanceLocks, stays: StayKeeper) {
    const { capacity } = state.settings
    this.#state = state
    this.#locks = locks
    this.#stays = stays
    this.#history = new ScalingHistory(state)
    this.standby = new StandbyKeeper(state)
    this.#shares = capacity && new FairShares(state, capacity, this.standby)
    this.#platformShares = new PlatformShares(state, this.standby)
    this.#limit = new InstanceLimit(state)
  }

  /** Sets and returns the number of instances with which a service is created. Undefined if none can ever fit. */
  decideFirst(service: ManagedService, countMin: number): number | undefined {
    if (this.#limit.refuseOversize(service)) return undefined
    service.instanceLimit = this.#limit.limitOf(service)
    const least = Math.max(1, countMin, service.definition.effective['min-instances'])
    const wanted = Math.min(least, service.instanceLimit)
    const { startCause = NO_INSTANCE } = service.scaler
    const why = countMin > 0 ? 'This version is to take over from another one' : startCause
    const decision = this.#withinShare(service, decisionOf(0, wanted, `${why}: start ${wanted}.`), false)
    service.requested = decision.scaleTo
    this.#begin(service, decision)
    return decision.scaleTo
  }

  /** Starts autoscaling a service that the scheduler has listed as running. */
  adopt(service: ManagedService): void {
    this.#limit.refuseOversize(service)
    this.standby.adopt(service)
    const wanted = service.standby === undefined ? service.requested : 0
    this.#report(service, this.#shares?.grant(service, wanted).shortage ?? null)
    this.#begin(service, decisionOf(service.requested, service.requested, 'First look at this service.'))
  }

  /**
   * Keeps one instance for a while after a router has asked to start the service, even if the router's load report,
   * which would show the waiting request, arrives late or never.
   */
  expectRequest({ scaler, definition }: ManagedService): void {
    const startMs = definition.effective['grace-period-secs'] * 1_000
    scaler.expectsRequestUntilMs = this.#state.clock.nowMs() + startMs + EXPECT_REQUEST_MS
  }

  forget(service: ManagedService): void {
    this.standby.forget(service)
    this.#shares?.forget(service)
    this.#platformShares.forget(service)
  }

  /** Returns the earliest time of the next decision. Decisions are rate-limited, except for cold starts. */
  earliestDecisionMs(service: ManagedService, last: LoggedDecision, nowMs: Millis): Millis {
    // A decision for zero that could not be carried out must not be repeated without a pause.
    const isAtZero = last.to === 0 && service.requested <= service.pendingRemovals
    const isColdStart = isAtZero && service.obstacles.shortage === null && isAskedFor(service, nowMs)
    return isColdStart ? nowMs : nextDecisionAtMs(service, last.atMs, this.#state.settings)
  }

  /**
   * Makes and applies a scaling decision if one is due.
   *
   * @param floor the number of instances that the service needs to take over from another version
   * @returns when the next decision is due
   */
  decide(service: ManagedService, expired: ReadonlySet<InstanceId>, nowMs: Millis, floor: number): Millis {
    const { scaler, lastDecision: last } = service
    this.#limit.shortenDrains(service, nowMs)
    if (service.hasOnlyDeletedTokens) return Number.POSITIVE_INFINITY
    if (service.isScaling || !service.isCreated || last === undefined) return Number.POSITIVE_INFINITY
    const notBeforeMs = this.earliestDecisionMs(service, last, nowMs)
    if (nowMs < notBeforeMs) return notBeforeMs
    const { settings, clock } = this.#state
    if (scaler.policyName !== 'waiter') this.#prepareMemory(service, floor, nowMs)
    scaler.isTakingOver = floor > 0
    const traffic = this.#measure(service, nowMs)
    const snapshot = snapshotOf(service, expired)
    // Read when the scaling limits next change before reading the limits, so that no change in between is missed.
    const boundsChangeMs = nextBoundsChangeMs(service, nowMs, clock.wallMs())
    const spec = scaleSpecFor(service, floor, clock)
    // After a leader change, a policy without history would mistake a scaled-to-zero service for a new one and start
    // it.
    if (scaler.isBlank && snapshot.requested === 0 && spec.minInstances === 0 && service.obstacles.shortage === null) {
      // An instance that this leader has found on standby holds its room until it has ended.
      this.#shares?.grant(service, 0)
      return Number.POSITIVE_INFINITY
    }
    const wish = this.#stays.keepLast(service, scaler.decide(spec, snapshot, traffic, nowMs), nowMs)
    if (service.standby !== undefined) {
      if (wish.scaleTo > 0) this.standby.resume(service, nowMs)
      const nextMs = wish.scaleTo > 0 ? nowMs : Math.min(scaler.nextDecisionMs, boundsChangeMs)
      return Math.max(nowMs + settings.decisionFloorMs, nextMs)
    }
    const isColdStart = last.to === 0 && snapshot.requested === 0 && wish.scaleTo === 1 && isAskedFor(service, nowMs)
    const limit = this.#limit.limitOf(service)
    service.instanceLimit = limit
    const allowed = withinLimit(service, isColdStart ? COLD_START : wish, limit)
    const granted = this.#withinShare(service, allowed.decision, expired.size > 0, allowed.shortage)
    const decision = this.standby.filter(service, granted, nowMs)
    service.decisions.add(new LoggedDecision(decision, scaler.policyName, nowMs))
    if (decision.amount !== 0) carryOut(this.#state, service, decision, { snapshot, expired, limit })
    const retryMs = nowMs + settings.decisionIntervalMs
    if (expired.size > 0 && wish.scaleTo > limit && decision.scaleTo === limit && decision.amount === 0) {
      this.#limit.stopExpired(service, expired, wish.scaleTo - limit, nowMs)
      return retryMs
    }
    if (scaler.policyName === 'waiter')
      return decision.amount === 0 ? Math.max(retryMs, scaler.nextDecisionMs) : retryMs
    const nextMs = Math.min(
      scaler.nextDecisionMs,
      boundsChangeMs,
      decision.amount === 0 ? Number.POSITIVE_INFINITY : retryMs,
    )
    return Math.max(nowMs + settings.decisionFloorMs, nextMs)
  }

  #begin({ scaler, decisions }: ManagedService, decision: ScaleDecision): void {
    const nowMs = this.#state.clock.nowMs()
    if (scaler.policyName === 'waiter') scaler.restart(undefined, nowMs)
    decisions.add(new LoggedDecision(decision, scaler.policyName, nowMs))
  }

  #prepareMemory(service: ManagedService, floor: number, nowMs: Millis): void {
    const { scaler } = service
    if (scaler.isBlank) scaler.restart(this.#history.find(service), nowMs)
    // The service has just taken over from an older version, but its policy has seen no load yet. Reset the policy, or
    // it would stop the instances just as the traffic moves to them.
    else if (scaler.isTakingOver && floor === 0)
      scaler.restart({ learned: scaler.learned() ?? [], idleSeconds: 0 }, nowMs)
  }

  #measure(service: ManagedService, nowMs: Millis): Traffic | undefined {
    const { loads, scaler, definition } = service
    const traffic = loads.takeTraffic(nowMs)
    if (loads.outstanding > 0 || traffic.answers > 0) {
      scaler.expectsRequestUntilMs = 0
      this.#state.recorder?.noteTraffic(service, traffic, nowMs)
      if (scaler.policyName === 'adaptive') this.#history.noteChange(service, nowMs)
    }
    // Routers cannot measure the traffic of a service whose clients bypass them.
    return isBypassService(definition.effective) ? undefined : traffic
  }

  /** @param shortage the reason why `wish` has been lowered already, if it has */
  #withinLock(service: ManagedService, wish: ScaleDecision): ScaleDecision {
    const from = wish.scaleTo - wish.amount
    const to = this.#locks.admit(service, from, wish.scaleTo)
    if (to === wish.scaleTo) return wish
    const { lockWait } = service.obstacles
    return decisionOf(from, to, lockWait ? describeObstacle(lockWait) : 'The token allows a single instance.')
  }

  #withinShare(
    service: ManagedService,
    wanted: ScaleDecision,
    isReplacing: boolean,
    shortage: Shortage | null = null,
  ): ScaleDecision {
    const wish = this.#withinLock(service, wanted)
    // Instances that stay for sessions or jobs need room, too. They are the first to lose it.
    const lingering = findUnneeded(service, wish)
    const claim = wish.scaleTo + lingering.length
    const configured = this.#shares?.grant(service, claim, isReplacing)
    const share = this.#platformShares.limit(service, configured?.count ?? claim) ?? configured
    const granted = share?.count ?? claim
    for (const { removal } of lingering.slice(0, Math.max(0, claim - granted)))
      service.changeRemoval(removal, { isHurried: true })
    const grant = granted < wish.scaleTo ? share : undefined
    this.#report(service, grant?.shortage ?? shortage)
    return grant?.shortage
      ? decisionOf(wish.scaleTo - wish.amount, grant.count, describeObstacle(grant.shortage))
      : wish
  }

  #report(service: ManagedService, shortage: Shortage | null): void {
    const { obstacles } = service
    const wasLasting = obstacles.hasLastingShortage
    if (!obstacles.setShortage(shortage)) return
    if (shortage !== null && obstacles.hasLastingShortage && !wasLasting)
      this.#state.log.warn(
        { serviceId: service.id, reason: describeObstacle(shortage) },
        'a service gets fewer instances than it needs',
      )
    this.#state.touch(service)
  }
}

const NO_INSTANCE = 'A request has arrived, and no instance runs'
const COLD_START = decisionOf(0, 1, `${NO_INSTANCE}: start 1.`)

/** Returns the lingering instances that this decision does not bring back into service, oldest removal first. */
function findUnneeded({ lingering }: ManagedService, { amount }: ScaleDecision): readonly Lingering[] {
  if (lingering.length === 0 || amount <= 0) return lingering
  const spared = new Set(lingering.filter(({ removal }) => !removal.isFinal).slice(0, amount))
  return lingering.filter(one => !spared.has(one))
}

function isAskedFor({ loads, scaler }: ManagedService, nowMs: Millis): boolean {
  return loads.outstanding > 0 || nowMs < scaler.expectsRequestUntilMs
}
