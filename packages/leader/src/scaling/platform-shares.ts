import type { Millis } from '@waiter/base'
import { type Contender, FullPlatform } from '@waiter/scaling'
import type { PlatformResource } from '@waiter/schedulers'
import type { ManagedService } from '../services/managed-service.ts'
import { killGraceMsOf } from '../state/leader-settings.ts'
import type { LeaderState } from '../state/leader-state.ts'
import { countPlaced, type Grant, isIdle, noRoomOf, priorityOf, rebalanceMsFor } from './share-inputs.ts'

/** The timeout for freeing capacity for a service on a full platform is the drain timeout plus this long. */
const ROUND_MS_AFTER_DRAIN = 300_000

const NAMES: Readonly<Record<PlatformResource, string>> = {
  cpus: 'CPUs',
  mem: 'memory',
  gpus: 'GPUs',
  ports: 'ports',
  instances: 'room for instances',
}

type Place = FullPlatform<ManagedService, PlatformResource>

/** Shares a full platform fairly among the services whose instances it rejects. No configured capacity is needed. */
export class PlatformShares {
  readonly #state: LeaderState
  readonly #places = new Map<string, Place>()
  /** The number of instances that each service on a full platform wants. */
  readonly #wanted = new Map<ManagedService, number>()
  #isUpdateDue = false

  constructor(state: LeaderState) {
    this.#state = state
  }

  /** Limits a service to its share of full platforms. @returns undefined if no platform limits the service */
  limit(service: ManagedService, wanted: number): Grant | undefined {
    const noRoom = noRoomOf(service)
    if (noRoom === undefined && !this.#wanted.has(service)) return undefined
    this.#wanted.set(service, wanted)
    if (noRoom !== undefined) this.#join(service, noRoom.place)
    this.#updateLater()
    let grant: Grant | undefined
    for (const place of this.#places.values()) {
      const count = place.shareOf(service)
      if (count >= (grant?.count ?? wanted)) continue
      const scarce = place.scarce.map(resource => NAMES[resource]).join(' and ')
      const cause = `The platform has run out of ${scarce}, so services share it`
      grant = { count, shortage: `${cause}: the service gets ${count} of ${wanted} instances.` }
    }
    return grant
  }

  forget(service: ManagedService): void {
    if (this.#wanted.delete(service)) for (const place of this.#places.values()) place.remove(service)
  }

  #join(service: ManagedService, name: string): void {
    const { settings, clock } = this.#state
    const roundMsMax = settings.drainTimeoutMs + ROUND_MS_AFTER_DRAIN
    const place = this.#places.get(name) ?? new FullPlatform(settings.capacity?.quotas ?? new Map(), roundMsMax)
    this.#places.set(name, place)
    if (!place.has(service)) place.add(service, this.#describe(service, name, clock.nowMs()), clock.nowMs())
  }

  #describe(service: ManagedService, place: string, nowMs: Millis): Contender<PlatformResource> {
    const { effective } = service.definition
    const { cpus, mem, gpus = 0, ports } = effective
    const noRoom = noRoomOf(service)
    return {
      user: effective['run-as-user'],
      size: { cpus, mem, gpus, ports, instances: 1 },
      priority: priorityOf(service),
      wanted: service.deletion === undefined ? (this.#wanted.get(service) ?? 0) : 0,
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
    const gettingRoom = new Set<ManagedService>()
    for (const [name, place] of this.#places) {
      const sharesBefore = new Map(Array.from(place.members, service => [service, place.shareOf(service)]))
      place.update(service => this.#describe(service, name, nowMs), nowMs)
      for (const [service, before] of sharesBefore) {
        if (place.has(service)) members.add(service)
        if (place.isGettingRoom(service)) gettingRoom.add(service)
        if (place.shareOf(service) === before) continue
        for (const removal of service.removals.values()) removal.isPatient = false
        this.#state.touch(service)
      }
      if (place.isEmpty) this.#places.delete(name)
    }
    for (const service of this.#wanted.keys()) {
      this.#setGettingRoom(service, gettingRoom.has(service))
      if (!members.has(service)) this.#wanted.delete(service)
    }
    if (this.#places.size > 0) this.#updateLater()
  }

  #setGettingRoom(service: ManagedService, isGettingRoom: boolean): void {
    if (service.isGettingRoom === isGettingRoom) return
    if (isGettingRoom)
      this.#state.log.info({ serviceId: service.id }, 'the platform is full; making room for a service')
    service.isGettingRoom = isGettingRoom
    this.#state.touch(service)
  }
}
