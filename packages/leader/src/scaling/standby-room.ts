/** Stops instances on standby, least useful first, when another service needs their room. */
import type { Millis } from '@waiter/base'
import type { CapacityUsage } from '@waiter/scaling'
import type { PlatformResource } from '@waiter/schedulers'
import type { ManagedService } from '../services/managed-service.ts'
import { placeOf } from './idle-neighbours.ts'
import type { ShareAccount } from './share-account.ts'
import { countClaimed, countPlaced, noRoomOf } from './share-inputs.ts'
import type { StandbyKeeper } from './standby-keeper.ts'

/** The time that a platform gets to use the room of stopped instances, before further ones stop. */
const PLATFORM_RETRY_MS = 2_000

/**
 * Frees the configured capacity and quota for `missing` more instances of the taker, as far as standby can.
 *
 * @returns true if the room will be enough
 */
export function takeCapacityFromStandby(
  standby: StandbyKeeper,
  { usage, accounts }: { readonly usage: CapacityUsage; readonly accounts: ReadonlyMap<ManagedService, ShareAccount> },
  taker: Pick<ShareAccount, 'user' | 'size'>,
  missing: number,
): boolean {
  const actual = new Map<ShareAccount, number>()
  const assume = (account: ShareAccount, count: number): void => {
    actual.set(account, usage.countOf(account))
    usage.set(account, count)
  }
  // Instances that are stopping already will free their room, and the services for which they stop will take it.
  for (const account of accounts.values()) {
    const { service, wanted } = account
    // An instance that has ended is counted until its service's next decision.
    const hasEnded = usage.countOf(account) > 0 && countClaimed(service) === 0
    const isChanging =
      wanted === 0
        ? hasEnded || standby.isMakingRoom(service)
        : service.obstacles.shortage?.cause === 'standby-gives-way'
    if (isChanging && account !== taker) assume(account, wanted)
  }
  const ranked = standby.rank().flatMap(service => accounts.get(service) ?? [])
  const stopUntil = (isEnough: () => boolean, offers: readonly ShareAccount[], limit: string): void => {
    for (const account of offers) {
      if (isEnough()) return
      if (actual.has(account)) continue
      assume(account, 0)
      standby.stop(account.service, `another service needed its room in ${limit}`)
    }
  }
  const ownOffers = ranked.filter(({ user }) => user === taker.user)
  stopUntil(() => usage.roomFor(taker).inQuota >= missing, ownOffers, `the quota of ${taker.user} (scaling.quotas)`)
  const allowed = Math.min(missing, usage.roomFor(taker).inQuota)
  if (allowed > 0) stopUntil(() => usage.roomFor(taker).inCluster >= allowed, ranked, 'the cluster (scaling.capacity)')
  const isEnough = allowed === missing && usage.roomFor(taker).inCluster >= missing
  for (const [account, count] of actual) usage.set(account, count)
  return isEnough
}

/** Returns true if the platform gets some of the resource back when the service's instance on standby stops. */
function holds(service: ManagedService, resource: PlatformResource): boolean {
  if (resource === 'cpus') return service.staying().some(({ reported }) => reported.standby?.reservesCpus)
  return resource !== 'gpus' || Boolean(service.definition.effective.gpus)
}

/** The instances on standby that were last stopped for a refused service. */
interface Round {
  readonly count: number
  readonly victims: readonly ManagedService[]
  untilMs: Millis
}

/** Frees room on a platform that refuses instances. The platform does not say how much it lacks, so each round stops twice as many. */
export class PlatformStandbyRoom {
  readonly #standby: StandbyKeeper
  readonly #rounds = new WeakMap<ManagedService, Round>()

  constructor(standby: StandbyKeeper) {
    this.#standby = standby
  }

  /** Returns true while instances on standby are making room for a service that the platform refuses. */
  makeRoom(refused: ManagedService, nowMs: Millis): boolean {
    const known = this.#rounds.get(refused)
    if (known === undefined && this.#standby.isEmpty) return false
    const lacking = noRoomOf(refused)?.resources ?? []
    if (lacking.length === 0) return false
    const holdsRoom = (service: ManagedService): boolean => lacking.some(resource => holds(service, resource))
    const place = placeOf(refused)
    const isNeighbour = (service: ManagedService): boolean => placeOf(service) === place
    const round = known !== undefined && nowMs < known.untilMs + PLATFORM_RETRY_MS ? known : undefined
    if (round?.victims.some(victim => this.#standby.isMakingRoom(victim))) round.untilMs = nowMs + PLATFORM_RETRY_MS
    if (round !== undefined && nowMs < round.untilMs) return true
    const count = round === undefined ? refused.requested - countPlaced(refused) : 2 * round.count
    const victims = this.#standby.rank().filter(isNeighbour).filter(holdsRoom).slice(0, count)
    for (const service of victims) this.#standby.stop(service, 'another service needed its room on the full platform')
    if (victims.length > 0) this.#rounds.set(refused, { count, victims, untilMs: nowMs + PLATFORM_RETRY_MS })
    else this.#rounds.delete(refused)
    return victims.length > 0
  }
}
