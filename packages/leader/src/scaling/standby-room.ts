/** Stops instances on standby, least useful first, when another service needs their room. */
import type { Millis } from '@waiter/base'
import type { CapacityUsage } from '@waiter/scaling'
import type { ManagedService } from '../services/managed-service.ts'
import { placeOf } from './idle-neighbours.ts'
import type { ShareAccount } from './share-account.ts'
import { countPlaced, noRoomOf } from './share-inputs.ts'
import type { StandbyKeeper } from './standby-keeper.ts'

/** The time that a platform gets to use the room of stopped instances, before further ones stop. */
const PLATFORM_RETRY_MS = 2_000

/** Frees enough of the configured capacity and quota for `missing` more instances of the taker, as far as standby can. */
export function takeCapacityFromStandby(
  standby: StandbyKeeper,
  { usage, accounts }: { readonly usage: CapacityUsage; readonly accounts: ReadonlyMap<ManagedService, ShareAccount> },
  taker: ShareAccount,
  missing: number,
): void {
  const freed = new Map<ShareAccount, number>()
  const free = (account: ShareAccount): void => {
    freed.set(account, usage.countOf(account))
    usage.set(account, 0)
  }
  // Instances that are stopping already will free their room.
  for (const account of accounts.values()) if (account.wanted === 0 && isAboutToEnd(account.service)) free(account)
  const ranked = standby.rank().flatMap(service => accounts.get(service) ?? [])
  const stopUntil = (isEnough: () => boolean, offers: readonly ShareAccount[], limit: string): void => {
    for (const account of offers) {
      if (isEnough()) return
      if (freed.has(account)) continue
      free(account)
      standby.stop(account.service, `another service needed its room in ${limit}`)
    }
  }
  const ownOffers = ranked.filter(({ user }) => user === taker.user)
  stopUntil(() => usage.roomFor(taker).inQuota >= missing, ownOffers, `the quota of ${taker.user} (scaling.quotas)`)
  const allowed = Math.min(missing, usage.roomFor(taker).inQuota)
  if (allowed > 0) stopUntil(() => usage.roomFor(taker).inCluster >= allowed, ranked, 'the cluster (scaling.capacity)')
  for (const [account, count] of freed) usage.set(account, count)
}

function isAboutToEnd({ standby, removals }: ManagedService): boolean {
  return standby === undefined && ![...removals.values()].some(({ stay }) => stay === 'busy')
}

/** Frees room on a platform that refuses instances. The platform does not say how much it lacks, so each round stops twice as many. */
export class PlatformStandbyRoom {
  readonly #standby: StandbyKeeper
  readonly #rounds = new WeakMap<ManagedService, { readonly count: number; untilMs: Millis }>()

  constructor(standby: StandbyKeeper) {
    this.#standby = standby
  }

  /** Returns true while instances on standby are making room for a service that the platform refuses. */
  makeRoom(refused: ManagedService, nowMs: Millis): boolean {
    const known = this.#rounds.get(refused)
    if (known === undefined && this.#standby.isEmpty) return false
    // Platforms reserve no CPUs for an instance on standby.
    if (!noRoomOf(refused)?.resources.some(resource => resource !== 'cpus')) return false
    const place = placeOf(refused)
    const isNeighbour = (service: ManagedService): boolean => placeOf(service) === place
    const round = known !== undefined && nowMs < known.untilMs + PLATFORM_RETRY_MS ? known : undefined
    if (round !== undefined && [...this.#standby.leaving].some(isNeighbour)) round.untilMs = nowMs + PLATFORM_RETRY_MS
    if (round !== undefined && nowMs < round.untilMs) return true
    const count = round === undefined ? refused.requested - countPlaced(refused) : 2 * round.count
    const victims = this.#standby.rank().filter(isNeighbour).slice(0, count)
    for (const service of victims) this.#standby.stop(service, 'another service needed its room on the full platform')
    if (victims.length > 0) this.#rounds.set(refused, { count, untilMs: nowMs + PLATFORM_RETRY_MS })
    else this.#rounds.delete(refused)
    return victims.length > 0
  }
}
