import { Budget, type CapacityConfig, type Claim, quotaOf, shareCapacity } from '@waiter/scaling'
import type { ManagedService } from '../services/managed-service.ts'
import type { LeaderState } from '../state/leader-state.ts'
import { countRunning, type Grant, isIdle, priorityOf, rebalanceMsFor } from './share-inputs.ts'

type Account = { -readonly [Key in keyof Claim]: Claim[Key] } & {
  readonly quota: UserBudget
  /** The service's instance limit, or `Infinity` if the last computation granted all requested instances. */
  share: number
}

interface UserBudget {
  readonly budget: Budget
  services: number
}

/**
 * Keeps services within the cluster's capacity and their users' quotas. Free capacity is granted immediately. Fair
 * shares are computed only when capacity runs out, and services above their share must then scale down.
 */
export class FairShares {
  readonly #state: LeaderState
  readonly #config: CapacityConfig
  readonly #cluster: Budget
  readonly #users = new Map<string, UserBudget>()
  readonly #accounts = new Map<ManagedService, Account>()
  #isRebalanceDue = false

  constructor(state: LeaderState, config: CapacityConfig) {
    this.#state = state
    this.#config = config
    this.#cluster = new Budget(config.capacity)
  }

  /**
   * Reserves capacity for up to `wanted` instances.
   *
   * @param isReplacing allows one instance above the share, because an expired instance could not be replaced otherwise
   */
  grant(service: ManagedService, wanted: number, isReplacing = false): Grant {
    const account = this.#accounts.get(service) ?? this.#open(service)
    const { size, quota, share } = account
    account.wanted = wanted
    this.#hold(account, Math.max(service.requested, countRunning(service)))
    const inCluster = this.#cluster.roomFor(size)
    const inQuota = quota.budget.roomFor(size)
    const room = Math.min(inCluster, inQuota)
    const isSurge =
      isReplacing && share > 0 && service.healthyCount <= share && service.requested - service.pendingRemovals >= share
    const granted = Math.min(wanted, isSurge ? share + 1 : Math.min(share, service.requested + Math.max(0, room)))
    this.#hold(account, Math.max(account.held, granted))
    if (granted < wanted || room < 0) this.#rebalanceLater()
    return {
      count: granted,
      shortage: granted < wanted ? describeShortage(account, granted, inQuota <= inCluster) : null,
    }
  }

  forget(service: ManagedService): void {
    const account = this.#accounts.get(service)
    if (account === undefined) return
    this.#hold(account, 0)
    this.#accounts.delete(service)
    account.quota.services -= 1
    if (account.quota.services === 0) this.#users.delete(account.user)
  }

  #open(service: ManagedService): Account {
    const { cpus, mem, 'run-as-user': user } = service.definition.effective
    const quota = this.#users.get(user) ?? { budget: new Budget(quotaOf(user, this.#config)), services: 0 }
    quota.services += 1
    this.#users.set(user, quota)
    const size = { cpus, memMb: mem }
    const account = {
      user,
      size,
      quota,
      priority: 1,
      wanted: 0,
      held: 0,
      isIdle: false,
      share: Number.POSITIVE_INFINITY,
    }
    this.#accounts.set(service, account)
    return account
  }

  #hold(account: Account, count: number): void {
    this.#cluster.add(account.size, count - account.held)
    account.quota.budget.add(account.size, count - account.held)
    account.held = count
  }

  #rebalanceLater(): void {
    if (this.#isRebalanceDue) return
    this.#isRebalanceDue = true
    this.#state.later(rebalanceMsFor(this.#accounts.size), () => this.#rebalance())
  }

  #rebalance(): void {
    this.#isRebalanceDue = false
    const nowMs = this.#state.clock.nowMs()
    for (const [service, account] of this.#accounts) {
      account.priority = priorityOf(service)
      account.isIdle = isIdle(service, nowMs)
      for (const removal of service.removals.values()) removal.isPatient = false
      if (service.deletion !== undefined) account.wanted = 0
    }
    const shares = shareCapacity([...this.#accounts.values()], this.#config)
    for (const [service, account] of this.#accounts) {
      const share = shares.get(account) ?? 0
      account.share = share < account.wanted ? share : Number.POSITIVE_INFINITY
      if (share !== service.requested - service.pendingRemovals) this.#state.touch(service)
      if (service.shortage !== null) this.#rebalanceLater()
    }
  }
}

function describeShortage({ user, wanted }: Account, granted: number, isQuota: boolean): string {
  const cause = isQuota ? `The quota of ${user} is used up (scaling.quotas)` : 'The cluster is full (scaling.capacity)'
  return `${cause}: the service gets ${granted} of ${wanted} instances.`
}
