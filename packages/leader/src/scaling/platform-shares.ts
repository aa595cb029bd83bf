import { type Millis, NO_MEMBERS } from '@waiter/base'
import { type Contender, FullPlatform } from '@waiter/scaling'
import type { PlatformResource } from '@waiter/schedulers'
import type { ManagedService } from '../services/managed-service.ts'
import type { RoomGiver, Shortage } from '../services/service-obstacles.ts'
import { killGraceMsOf } from '../state/leader-settings.ts'
import type { LeaderState } from '../state/leader-state.ts'
import { findIdleNeighbours, hasDemand, mayGiveWay } from './idle-neighbours.ts'
import { countPlaced, type Grant, isIdle, noRoomOf, priorityOf, rebalanceMsFor } from './share-inputs.ts'
import type { StandbyKeeper } from './standby-keeper.ts'
import { PlatformStandbyRoom } from './standby-room.ts'

/** The timeout for freeing capacity for a service on a full platform is the drain timeout plus this long. */
const ROUND_MS_AFTER_DRAIN = 300_000

const NAMES: Readonly<Record<PlatformResource, string>> = {
  cpus: 'CPUs',
  mem: 'memory',
  gpus: 'GPUs',
  ports: 'ports',
  instances: 'room for instances',
}

const GAVE_WAY: Shortage = {
  cause: 'platform-full',
  message: 'The platform is full, so the idle service has made room for another. The next request starts it.',
}

type Place = FullPlatform<ManagedService, PlatformResource>

/** Shares a full platform fairly among the services whose instances it rejects. No configured capacity is needed. */
export class PlatformShares {
  readonly #state: LeaderState
  readonly #standby: PlatformStandbyRoom
  readonly #places = new Map<string, Place>()
  /** The number of instances that each service on a full platform wants, and how many of them are firm. */
  readonly #wanted = new Map<ManagedService, { readonly wanted: number; readonly firm?: number }>()
  /** The idle services that have stopped for another. They request no instance until their next request. */
  readonly #gaveWay = new Set<ManagedService>()
  #isUpdateDue = false

  constructor(state: LeaderState, standby: StandbyKeeper) {
    this.#state = state
    this.#standby = new PlatformStandbyRoom(standby)
  }

  /** Limits a service to its share of full platforms. @returns undefined if no platform limits the service */
  limit(service: ManagedService, wanted: number, firm: number): Grant | undefined {
    if (this.#gaveWay.has(service)) {
      if (wanted > 0 && !hasDemand(service, this.#state.clock.nowMs())) return { count: 0, shortage: GAVE_WAY }
      this.#gaveWay.delete(service)
    }
    const noRoom = noRoomOf(service)
    if (noRoom === undefined && !this.#wanted.has(service)) return undefined
    this.#wanted.set(service, { wanted, firm })
    if (noRoom !== undefined) this.#join(service, noRoom.place)
    if (noRoom !== undefined && this.#standby.makeRoom(service, this.#state.clock.nowMs()))
      this.#setRoomGiver(service, 'standby')
    this.#updateLater()
    let grant: Grant | undefined
    for (const place of this.#places.values()) {
      const count = place.shareOf(service)
      if (count >= (grant?.count ?? wanted)) continue
      const scarce = place.scarce.map(resource => NAMES[resource]).join(' and ')
      const message = `The platform has run out of ${scarce}, so services share it: the service gets ${count} of ${wanted} instances.`
      grant = { count, shortage: { cause: 'platform-full', message } }
    }
    return grant
  }

  get isAnyFull(): boolean {
    return this.#places.size > 0
  }

  forget(service: ManagedService): void {
    this.#gaveWay.delete(service)
    if (this.#wanted.delete(service)) for (const place of this.#places.values()) place.remove(service)
  }

  #join(service: ManagedService, name: string): void {
    const { settings, clock } = this.#state
    const roundMsMax = settings.drainTimeoutMs + ROUND_MS_AFTER_DRAIN
    const place = this.#places.getOrInsertComputed(
      name,
      () => new FullPlatform(settings.capacity?.quotas ?? new Map(), roundMsMax),
    )
    if (!place.has(service)) place.add(service, this.#describe(service, name, clock.nowMs()), clock.nowMs())
  }

  #describe(service: ManagedService, place: string, nowMs: Millis): Contender<PlatformResource> {
    const { effective } = service.definition
    const { cpus, mem, gpus = 0, ports } = effective
    const noRoom = noRoomOf(service)
    const { wanted = 0, firm = Number.POSITIVE_INFINITY } = this.#wanted.get(service) ?? {}
    return {
      user: effective['run-as-user'],
      size: { cpus, mem, gpus, ports, instances: 1 },
      priority: priorityOf(service),
      wanted: service.deletion === undefined ? wanted : 0,
      firm,
      held: countPlaced(service),
      isIdle: isIdle(service, nowMs),
      // Ignore unknown resources, which a host that runs a later release may report.
      lacks: noRoom?.place === place ? noRoom.resources.filter(resource => resource in NAMES) : [],
      stopMs: killGraceMsOf(service.definition, this.#state.settings),
    }
  }

  #updateLater(): void {
    if (this.#isUpdateDue) return
    this.#isUpdateDue = true
    this.#state.later(rebalanceMsFor(this.#wanted.size), () => this.#update())
  }

  #update(): void {
    this.#isUpdateDue = false
    const nowMs = this.#state.clock.nowMs()
    const members = new Set<ManagedService>()
    const givers = new Map<ManagedService, RoomGiver>()
    for (const [name, place] of this.#places) {
      // Other services give up nothing while instances on standby can still make room.
      const takers = [...place.members].filter(service => this.#standby.makeRoom(service, nowMs))
      for (const service of takers) givers.set(service, 'standby')
      if (takers.length === 0) for (const service of this.#share(name, place, nowMs)) givers.set(service, 'services')
      for (const service of place.members) members.add(service)
      if (place.isEmpty) this.#places.delete(name)
    }
    for (const service of this.#wanted.keys()) {
      this.#setRoomGiver(service, givers.get(service) ?? null)
      if (!members.has(service)) this.#wanted.delete(service)
    }
    if (this.#places.size > 0) this.#updateLater()
  }

  /** Computes the shares of one place again. Returns the services for which others are making room. */
  #share(name: string, place: Place, nowMs: Millis): readonly ManagedService[] {
    const idle = this.#enlistIdle(name, place, nowMs)
    const sharesBefore = new Map(Array.from(place.members, service => [service, place.shareOf(service)]))
    place.update(service => {
      const contender = this.#describe(service, name, nowMs)
      return idle.has(service) ? { ...contender, isIdle: true } : contender
    }, nowMs)
    for (const [service, before] of sharesBefore) {
      if (idle.has(service) && place.shareOf(service) === 0) this.#gaveWay.add(service)
      if (place.shareOf(service) === before) continue
      for (const removal of service.removals.values()) removal.isPatient = false
      this.#state.touch(service)
    }
    return [...sharesBefore.keys()].filter(service => place.isGettingRoom(service))
  }

  /** Makes idle services share their room while requests wait for a service that has no instance. Returns them. */
  #enlistIdle(name: string, place: Place, nowMs: Millis): ReadonlySet<ManagedService> {
    const refused = [...place.members].find(
      service => service.loads.waiting > 0 && countPlaced(service) === 0 && noRoomOf(service)?.place === name,
    )
    if (refused === undefined) return NO_MEMBERS
    // The service that is added first wins a tie, so add the most recently used one first.
    for (const service of findIdleNeighbours(refused, this.#state.services.values(), nowMs).toReversed()) {
      if (!this.#wanted.has(service)) this.#wanted.set(service, { wanted: service.requested })
      this.#join(service, name)
    }
    return new Set([...place.members].filter(service => mayGiveWay(service, nowMs)))
  }

  #setRoomGiver(service: ManagedService, giver: RoomGiver): void {
    if (service.obstacles.roomGiver === giver) return
    if (service.obstacles.roomGiver === null)
      this.#state.log.info({ serviceId: service.id }, 'the platform is full; making room for a service')
    service.obstacles.roomGiver = giver
    this.#state.touch(service)
  }
}
