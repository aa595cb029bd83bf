import { type Millis, MS_PER_SECOND, type Writable } from '@waiter/base'
import { Budget, type CapacityConfig, quotaOf, ServiceActivity, type TurnClaim } from '@waiter/scaling'
import type { ManagedService } from '../services/managed-service.ts'
import { countClaimed, countRunning, priorityOf } from './share-inputs.ts'

/** One service's claim on the configured capacity, and the share that it was last given. */
export class ShareAccount implements TurnClaim {
  readonly service: ManagedService
  readonly activity: ServiceActivity = new ServiceActivity()
  readonly user: string
  readonly size: TurnClaim['size']
  readonly priority: number = 1
  wanted = 0
  firm: number = Number.POSITIVE_INFINITY
  readonly held: number = 0
  readonly running: number = 0
  readonly working: number = 0
  readonly busy: number = 0
  readonly isIdle: boolean = false
  readonly isInTurn: boolean = false
  readonly waitingSinceMs: Millis | undefined
  readonly askedAtMs: Millis = 0
  readonly usedAtMs: Millis = 0
  readonly replaces: ShareAccount | undefined
  callers: readonly ShareAccount[] = []
  isCallRecent = false
  /** The service's instance limit, or `Infinity` if the last computation granted all requested instances. */
  share: number = Number.POSITIVE_INFINITY
  /** True if the service has expired instances. */
  isReplacing = false
  /** True if the service may start one instance although a limit is reached. */
  borrows = false
  /** The old version beside which one instance may run above the quota. */
  #surgesBeside: ManagedService | undefined
  /** True while a newer version gets all of the token's requests. */
  #isReplaced = false
  /** True while the service shares a token's requests with a newer version, which can also serve them alone. */
  #isSplitPartner = false

  constructor(service: ManagedService) {
    const { cpus, mem, 'run-as-user': user } = service.definition.effective
    this.service = service
    this.user = user
    this.size = { cpus, memMb: mem }
  }

  get #own(): Writable<ShareAccount> {
    return this
  }

  get hasSurge(): boolean {
    return this.#surgesBeside !== undefined
  }

  /** Ends the right to run above the quota once the old version has no instance. */
  reviewSurge(): void {
    if (this.#surgesBeside !== undefined && countRunning(this.#surgesBeside) === 0) this.#surgesBeside = undefined
  }

  /** Brings all claims up to date, except their `callers`. */
  static updateClaims(
    accounts: ReadonlyMap<ManagedService, ShareAccount>,
    config: CapacityConfig,
    nowMs: Millis,
  ): void {
    for (const account of accounts.values()) {
      account.#isReplaced = false
      account.#isSplitPartner = false
    }
    const surged = new Set<ShareAccount>()
    for (const account of accounts.values()) account.#updateRollouts(accounts, surged, config)
    let rivalStartMs = Number.POSITIVE_INFINITY
    for (const account of accounts.values()) {
      const { activity } = account
      account.observe(nowMs)
      if (activity.waitingSinceMs !== undefined) rivalStartMs = Math.min(rivalStartMs, activity.startMs)
    }
    for (const account of accounts.values()) account.#updateClaim(rivalStartMs, nowMs)
  }

  /** Samples the service's requests and instances. */
  observe(nowMs: Millis): void {
    const { service } = this
    const { scaler, needs, loads } = service
    const { outstanding, waiting, total } = service.usage()
    const isAnnounced = nowMs < needs.expectsRequestUntilMs && !this.#isSplitPartner
    const sample = {
      // An instance from which clients may still fetch the result of an asynchronous request has something to do,
      // and so has one that says that it is busy.
      outstanding: outstanding > 0 ? outstanding : loads.asyncInstances(nowMs).size + needs.busyCount,
      total,
      isAskedFor: waiting > 0 || isAnnounced || needs.isTakingOver,
      held: Math.max(0, service.requested - service.pendingRemovals),
      healthy: service.healthyCount,
      startMs: scaler.lastStartSeconds === undefined ? undefined : scaler.lastStartSeconds * MS_PER_SECOND,
    }
    this.#own.held = sample.held + service.lingering.length
    this.activity.observe(sample, nowMs)
  }

  /** @param surged the old versions that already have a successor above the quota; each may have only one */
  #updateRollouts(
    accounts: ReadonlyMap<ManagedService, ShareAccount>,
    surged: Set<ShareAccount>,
    config: CapacityConfig,
  ): void {
    this.#surgesBeside = undefined
    this.#own.replaces = undefined
    for (const { predecessor, request, isPending, isWithdrawn } of this.service.successions.values()) {
      if (predecessor === undefined) continue
      const old = accounts.get(predecessor)
      if (old === undefined || isWithdrawn) continue
      const isSplit = request.share < 1
      if (isSplit) old.#isSplitPartner = true
      else if (!isPending) old.#isReplaced = true
      // Stop the old version for the new one only if it would come back when the new one turns out to be bad.
      if (isPending && !isSplit && request.withdrawIfBad) this.#own.replaces = old
      const isBeside = (isPending || isSplit) && old.user === this.user && countRunning(predecessor) > 0
      if (!isBeside || surged.has(old) || new Budget(quotaOf(this.user, config)).roomFor(this.size) < 1) continue
      surged.add(old)
      this.#surgesBeside = predecessor
    }
  }

  #updateClaim(rivalStartMs: number, nowMs: Millis): void {
    const { service, activity } = this
    const { outstanding, waiting } = service.usage()
    const slots = service.level
    const needed = service.needs.isTakingOver ? this.wanted : Number(activity.hasWork)
    const isRetired = (this.#isReplaced || service.isWithdrawn) && outstanding === 0
    if (service.deletion !== undefined) this.wanted = 0
    if (waiting > 0) this.#own.replaces = undefined
    const needsFreeRoom = service.needs.isTakingOver && waiting === 0 && this.replaces === undefined
    this.#own.priority = priorityOf(service)
    this.#own.running = countClaimed(service)
    this.#own.working = isRetired ? 0 : Math.max(needed, Math.ceil(outstanding / slots))
    this.#own.busy = Math.max(this.working, Math.ceil(activity.peak / slots))
    this.#own.isIdle = isRetired || activity.isIdle(nowMs)
    this.#own.isInTurn = !isRetired && service.problem === null && activity.isInTurn(rivalStartMs, nowMs)
    this.#own.waitingSinceMs = isRetired || needsFreeRoom ? undefined : activity.waitingSinceMs
    this.#own.askedAtMs = activity.askedAtMs
    this.#own.usedAtMs = isRetired ? Number.NEGATIVE_INFINITY : activity.usedAtMs
  }
}
