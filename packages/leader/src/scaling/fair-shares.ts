import type { Millis } from '@waiter/base'
import { type CapacityConfig, CapacityUsage, type Claim, shareInTurns, subtractClaims } from '@waiter/scaling'
import type { ManagedService } from '../services/managed-service.ts'
import { type Shortage, STANDBY_GIVES_WAY } from '../services/service-obstacles.ts'
import type { LeaderState } from '../state/leader-state.ts'
import { CallFinder } from './call-finder.ts'
import { ShareAccount } from './share-account.ts'
import {
  countClaimed,
  countDraining,
  countStopping,
  type Grant,
  rebalanceMsFor,
  urgentRebalanceMsFor,
} from './share-inputs.ts'
import type { StandbyKeeper } from './standby-keeper.ts'
import { takeCapacityFromStandby } from './standby-room.ts'

/** WebSockets do not end by themselves, so they are closed when a service's last instance has drained for this long. */
const CLOSE_STREAMS_AFTER_MS = 10_000

/** The room that a task needs. */
export type TaskClaim = Pick<Claim, 'user' | 'size'>

/**
 * Keeps services within the cluster's capacity and their users' quotas. Free capacity is granted immediately. Shares
 * are computed only when capacity runs out, and services above their share must then scale down.
 */
export class FairShares {
  readonly #state: LeaderState
  readonly #config: CapacityConfig
  readonly #usage: CapacityUsage
  readonly #calls: CallFinder
  readonly #standby: StandbyKeeper
  readonly #accounts = new Map<ManagedService, ShareAccount>()
  /** Tasks keep their room until they end, and the services share the rest. */
  readonly #tasks = new Set<TaskClaim>()
  #rebalancedAtMs: Millis = Number.NEGATIVE_INFINITY
  /** When the shares are computed next, or `Infinity` while there is no shortage. */
  #rebalanceAtMs: Millis = Number.POSITIVE_INFINITY
  #isAnyWaiting = false
  /** The new versions that could run above their quota when the shares were last computed. */
  #surging: readonly ShareAccount[] = []

  constructor(state: LeaderState, config: CapacityConfig, standby: StandbyKeeper) {
    this.#state = state
    this.#standby = standby
    this.#config = config
    this.#usage = new CapacityUsage(config)
    this.#calls = new CallFinder(state, () => this.#rebalanceSoon())
  }

  /**
   * Reserves capacity for up to `wanted` instances.
   *
   * @param isReplacing allows one instance above the share, because an expired instance could not be replaced otherwise
   * @param firm the instances beyond this number get only the room that no other service wants
   */
  grant(service: ManagedService, wanted: number, isReplacing = false, firm: number = Number.POSITIVE_INFINITY): Grant {
    const account = this.#accounts.getOrInsertComputed(service, () => new ShareAccount(service))
    for (const other of this.#surging) {
      other.reviewSurge()
      this.#usage.set(other, this.#usage.countOf(other))
    }
    const { share, activity, wanted: wantedBefore } = account
    const { waitingSinceMs, hasWork: hadWork } = activity
    const countBefore = this.#usage.countOf(account)
    account.wanted = wanted
    account.firm = firm
    account.isReplacing = isReplacing
    account.observe(this.#state.clock.nowMs())
    const count = countClaimed(service)
    this.#usage.set(account, count)
    const { inCluster, inQuota } = this.#usage.roomFor(account)
    const room = Math.min(inCluster, inQuota)
    const draining = countDraining(service)
    const leaving = draining + countStopping(service)
    const held = service.requested - service.pendingRemovals
    const fitting = Math.max(service.requested - draining + Math.max(0, room), account.borrows ? 1 : 0)
    const isSurge = isReplacing && share > 0 && service.healthyCount <= share && held >= share
    // Only one instance may start without room, so the next one waits until those that must give way have ended.
    const mayExceed = isSurge && (room >= 0 || (count <= share && !this.#isAnyGivingWay(account, inCluster < 0)))
    const granted = Math.min(wanted, isSurge ? share + 1 : share, mayExceed ? fitting + 1 : fitting)
    this.#usage.set(account, Math.max(count, granted + leaving))
    const missing = Math.min(wanted, share) - Math.max(count, granted)
    const isRoomComing = this.#takeFromStandby(account, missing) && wanted <= share
    const isNews = waitingSinceMs === undefined || (wantedBefore === 0 && wanted > 0)
    const isNewlyWaiting = granted === 0 && activity.waitingSinceMs !== undefined && isNews
    const hasMadeWay = count < countBefore || (hadWork && !activity.hasWork)
    if (isNewlyWaiting || (hasMadeWay && this.#isAnyWaiting)) this.#rebalanceSoon()
    else if (granted < wanted || room < 0) this.#rebalanceAfter(rebalanceMsFor(this.#accounts.size))
    if (granted >= wanted) return { count: granted, shortage: null }
    const shortage = isRoomComing ? STANDBY_GIVES_WAY : describeShortage(account, granted, inQuota <= inCluster)
    return { count: granted, shortage }
  }

  /** Returns true if a service has instances that it must give up: any service of the cluster, or one of the same user. */
  #isAnyGivingWay({ user }: ShareAccount, isAnyUser: boolean): boolean {
    return [...this.#accounts.values()].some(other => {
      const allowed = Math.min(other.wanted, other.share + Number(other.isReplacing && other.share > 0))
      return (isAnyUser || other.user === user) && this.#usage.countOf(other) > allowed
    })
  }

  /** Returns true if instances that leave standby will free the missing room. The service's own may be one of them. */
  #takeFromStandby(account: ShareAccount, missing: number): boolean {
    if (this.#standby.isEmpty) return false
    if (missing <= 0) return this.#standby.isMakingRoom(account.service)
    return takeCapacityFromStandby(this.#standby, { usage: this.#usage, accounts: this.#accounts }, account, missing)
  }

  /** Counts a task, if it fits into the free room. @returns the limit that it would exceed */
  reserve(task: TaskClaim): string | undefined {
    if (this.#tasks.has(task)) return undefined
    const { inCluster, inQuota } = this.#usage.roomFor(task)
    if (Math.min(inCluster, inQuota) < 1) {
      takeCapacityFromStandby(this.#standby, { usage: this.#usage, accounts: this.#accounts }, task, 1)
      return `${describeLimit(task.user, inQuota <= inCluster)}.`
    }
    this.#tasks.add(task)
    this.#usage.set(task, 1)
    return undefined
  }

  isReserved(task: TaskClaim): boolean {
    return this.#tasks.has(task)
  }

  release(task: TaskClaim): void {
    if (!this.#tasks.delete(task)) return
    this.#usage.set(task, 0)
    this.#rebalanceSoon()
  }

  forget(service: ManagedService): void {
    const account = this.#accounts.get(service)
    if (account === undefined) return
    this.#usage.set(account, 0)
    this.#accounts.delete(service)
    if (this.#isAnyWaiting) this.#rebalanceSoon()
  }

  /** Computes the shares without the usual delay, because a request is waiting for them. */
  #rebalanceSoon(): void {
    const atMs = this.#rebalancedAtMs + urgentRebalanceMsFor(this.#accounts.size)
    this.#rebalanceAfter(Math.max(0, atMs - this.#state.clock.nowMs()))
  }

  #rebalanceAfter(delayMs: number): void {
    const atMs = this.#state.clock.nowMs() + delayMs
    if (atMs >= this.#rebalanceAtMs) return
    this.#rebalanceAtMs = atMs
    this.#state.later(delayMs, () => {
      if (this.#rebalanceAtMs === atMs) this.#rebalance()
    })
  }

  #rebalance(): void {
    const nowMs = this.#state.clock.nowMs()
    this.#rebalanceAtMs = Number.POSITIVE_INFINITY
    this.#rebalancedAtMs = nowMs
    const accounts = [...this.#accounts.values()]
    const config = subtractClaims(this.#config, this.#tasks)
    ShareAccount.updateClaims(this.#accounts, config, nowMs)
    this.#surging = accounts.filter(({ hasSurge }) => hasSurge)
    this.#calls.update(this.#accounts, nowMs)
    this.#isAnyWaiting = accounts.some(({ waitingSinceMs }) => waitingSinceMs !== undefined)
    const isRoomAwaited = accounts.some(({ waitingSinceMs, wanted }) => waitingSinceMs !== undefined && wanted > 0)
    const shares = shareInTurns(accounts, config, nowMs)
    // Drains keep their time if only tentative instances lack room.
    const mayHurry =
      accounts.every(({ firm, wanted }) => firm >= wanted) ||
      [...shares].some(([{ held, wanted, firm }, { count }]) => Math.min(held, count) < Math.min(wanted, firm))
    for (const [account, { count, borrows }] of shares) {
      const { service } = account
      if (borrows && !account.borrows) this.#logBorrowing(account)
      account.borrows = borrows
      // A single-instance service asks for nothing until its old instance has ended. Without a share of 0, it would then
      // take back the room that it has just made for a waiting service.
      const isHeldBack = isRoomAwaited && account.wanted === 0 && service.obstacles.lockWait !== null
      account.share = count < account.wanted || isHeldBack ? count : Number.POSITIVE_INFINITY
      // Count a borrowed instance at once, so that no other service starts in the room that was found for it.
      this.#usage.set(account, Math.max(this.#usage.countOf(account), borrows ? 1 : 0))
      if (mayHurry) this.#hurryRemovals(service, count, nowMs)
      // A service that keeps its number must decide again if it may now start a replacement above its share.
      if (count !== account.held || account.isReplacing) this.#state.touch(service)
      const { inCluster, inQuota } = this.#usage.roomFor(account)
      const isOverLimit = account.running > 0 && Math.min(inCluster, inQuota) < 0
      if (service.obstacles.shortage !== null || account.hasSurge || isOverLimit)
        this.#rebalanceAfter(rebalanceMsFor(accounts.length))
    }
  }

  #hurryRemovals(service: ManagedService, share: number, nowMs: Millis): void {
    for (const removal of service.removals.values()) {
      removal.isPatient = false
      const isLate =
        share === 0 && service.obstacles.shortage !== null && nowMs >= removal.sinceMs + CLOSE_STREAMS_AFTER_MS
      if (isLate) this.#state.sayGoodbye(service, removal)
    }
  }

  #logBorrowing({ service, callers }: ShareAccount): void {
    this.#state.log.warn(
      { serviceId: service.id, callers: callers.map(caller => caller.service.id) },
      'starting an instance beyond the capacity or quota, because the services that hold the room are waiting for it',
    )
  }
}

function describeShortage({ user, wanted }: ShareAccount, granted: number, isQuota: boolean): Shortage {
  const message = `${describeLimit(user, isQuota)}: the service gets ${granted} of ${wanted} instances.`
  return { cause: isQuota ? 'quota' : 'cluster-full', message }
}

function describeLimit(user: string, isQuota: boolean): string {
  return isQuota ? `The quota of ${user} is used up (scaling.quotas)` : 'The cluster is full (scaling.capacity)'
}
