import { Budget, type CapacityConfig, type Claim, quotaOf } from '../share-capacity.ts'

type Sized = Pick<Claim, 'user' | 'size' | 'hasSurge'>

/** How many more instances of a service fit each limit. A negative number means that the limit is exceeded. */
export interface Room {
  readonly inCluster: number
  readonly inQuota: number
}

/** Counts instances against the cluster's capacity and their users' quotas. */
export class CapacityUsage {
  readonly #config: CapacityConfig
  readonly #cluster: Budget
  readonly #users = new Map<string, { readonly budget: Budget; services: number }>()
  readonly #counts = new Map<Sized, { readonly count: number; readonly inQuota: number }>()

  constructor(config: CapacityConfig) {
    this.#config = config
    this.#cluster = new Budget(config.capacity)
  }

  countOf(claim: Sized): number {
    return this.#counts.get(claim)?.count ?? 0
  }

  /** Sets the number of a service's instances. Call it again after `hasSurge` has changed. */
  set(claim: Sized, count: number): void {
    const before = this.#counts.get(claim)
    const inQuota = claim.hasSurge ? Math.max(0, count - 1) : count
    if (count === (before?.count ?? 0) && inQuota === (before?.inQuota ?? 0)) return
    const user = this.#users.get(claim.user) ?? { budget: new Budget(quotaOf(claim.user, this.#config)), services: 0 }
    this.#cluster.add(claim.size, count - (before?.count ?? 0))
    user.budget.add(claim.size, inQuota - (before?.inQuota ?? 0))
    user.services += Number(count > 0) - Number(before !== undefined)
    if (count > 0) this.#counts.set(claim, { count, inQuota })
    else this.#counts.delete(claim)
    if (user.services > 0) this.#users.set(claim.user, user)
    else this.#users.delete(claim.user)
  }

  roomFor(claim: Sized): Room {
    const quota = this.#users.get(claim.user)?.budget ?? new Budget(quotaOf(claim.user, this.#config))
    const inQuota = quota.roomFor(claim.size)
    const isSurgeUnused = claim.hasSurge && !this.#counts.has(claim)
    return { inCluster: this.#cluster.roomFor(claim.size), inQuota: isSurgeUnused ? Math.max(0, inQuota) + 1 : inQuota }
  }

  /** Returns true if one more instance fits both limits. */
  fits(claim: Sized): boolean {
    const { inCluster, inQuota } = this.roomFor(claim)
    return inCluster >= 1 && inQuota >= 1
  }

  /** Returns true if one more instance would fit without the instances of the `ignored` services. */
  fitsWithout(claim: Sized, ignored: Iterable<Sized>): boolean {
    const counts = Array.from(ignored, other => [other, this.countOf(other)] as const)
    for (const [other] of counts) this.set(other, 0)
    const fits = this.fits(claim)
    for (const [other, count] of counts) this.set(other, count)
    return fits
  }
}
