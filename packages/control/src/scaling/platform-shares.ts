import type { Millis } from '@waiter/base'
import { type Contender, FullPlatform } from '@waiter/scaling'
import type { NoRoom, PlatformResource } from '@waiter/schedulers'
import type { ManagedService } from '../services/managed-service.ts'
import type { LeaderState } from '../state/leader-state.ts'
import { countRunning, type Grant, isIdle, priorityOf, rebalanceMsFor } from './claim-facts.ts'

/** Room is made for as long as instances may drain, and this much longer. */
const ROUND_MS_AFTER_DRAIN = 300_000

const NAMES: Readonly<Record<PlatformResource, string>> = {
  cpus: 'CPUs',
  mem: 'memory',
  gpus: 'GPUs',
  ports: 'ports',
  instances: 'room for instances',
}

interface Pool {
  readonly place: string
  readonly resource: PlatformResource
  readonly sharing: FullPlatform<ManagedService>
}

/** Shares a platform that is full between the services that it refuses. It needs no configured capacity. */
export class PlatformShares {
  readonly #state: LeaderState
  readonly #pools = new Map<string, Pool>()
  /** What each member of a pool wants. */
  readonly #wanted = new Map<ManagedService, number>()
  #isUpdateDue = false

  constructor(state: LeaderState) {
    this.#state = state
  }

  /** @returns undefined if no platform limits the service */
  limit(service: ManagedService, wanted: number): Grant | undefined {
    const noRoom = noRoomOf(service)
    if (noRoom === undefined && !this.#wanted.has(service)) return undefined
    this.#wanted.set(service, wanted)
    if (noRoom !== undefined) this.#join(service, noRoom)
    this.#updateLater()
    let grant: Grant | undefined
    for (const { resource, sharing } of this.#pools.values()) {
      const count = sharing.shareOf(service)
      if (count >= (grant?.count ?? wanted)) continue
      const cause = `The platform has no more ${NAMES[resource]}, and other services need some`
      grant = { count, shortage: `${cause}: the service gets ${count} of ${wanted} instances.` }
    }
    return grant
  }

  forget(service: ManagedService): void {
    if (this.#wanted.delete(service)) for (const { sharing } of this.#pools.values()) sharing.remove(service)
  }

  #join(service: ManagedService, { place, resources }: NoRoom): void {
    const { settings, clock } = this.#state
    for (const resource of resources) {
      // A host of a later release may name other resources.
      if (!(resource in NAMES) || sizeOf(service, resource) === 0) continue
      const key = `${resource} ${place}`
      const pool = this.#pools.get(key) ?? {
        place,
        resource,
        sharing: new FullPlatform(
          settings.capacity?.quotas ?? new Map(),
          settings.drainTimeoutMs + ROUND_MS_AFTER_DRAIN,
        ),
      }
      this.#pools.set(key, pool)
      if (pool.sharing.has(service)) continue
      pool.sharing.add(service, this.#describe(service, pool, clock.nowMs()), clock.nowMs())
    }
  }

  #describe(service: ManagedService, { place, resource }: Pool, nowMs: Millis): Contender {
    const { definition, deletion } = service
    const noRoom = noRoomOf(service)
    return {
      user: definition.effective['run-as-user'],
      size: sizeOf(service, resource),
      priority: priorityOf(service),
      wanted: deletion === undefined ? (this.#wanted.get(service) ?? 0) : 0,
      held: countRunning(service),
      isIdle: isIdle(service, nowMs),
      isRefused: noRoom?.place === place && noRoom.resources.includes(resource),
      stopMs: Math.max(
        this.#state.settings.killGraceMsMin,
        definition.effective['termination-grace-period-secs'] * 1_000,
      ),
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
    for (const [key, pool] of this.#pools) {
      const { sharing } = pool
      const sharesBefore = new Map(Array.from(sharing.members, service => [service, sharing.shareOf(service)]))
      sharing.update(service => this.#describe(service, pool, nowMs), nowMs)
      for (const [service, before] of sharesBefore) {
        if (sharing.has(service)) members.add(service)
        if (sharing.isGettingRoom(service)) gettingRoom.add(service)
        if (sharing.shareOf(service) === before) continue
        for (const removal of service.removals.values()) removal.isPatient = false
        this.#state.touch(service)
      }
      if (sharing.isEmpty) this.#pools.delete(key)
    }
    for (const service of this.#wanted.keys()) {
      this.#setGettingRoom(service, gettingRoom.has(service))
      if (!members.has(service)) this.#wanted.delete(service)
    }
    if (this.#pools.size > 0) this.#updateLater()
  }

  #setGettingRoom(service: ManagedService, isGettingRoom: boolean): void {
    if (service.isGettingRoom === isGettingRoom) return
    if (isGettingRoom)
      this.#state.log.info({ serviceId: service.id }, 'the platform is full; making room for a service')
    service.isGettingRoom = isGettingRoom
    this.#state.touch(service)
  }
}

/** A scheduler may go on reporting its last refusal when no instance is missing any more. */
function noRoomOf(service: ManagedService): NoRoom | undefined {
  return service.noRoom !== undefined && countRunning(service) < service.requested ? service.noRoom : undefined
}

function sizeOf({ definition: { effective } }: ManagedService, resource: PlatformResource): number {
  return resource === 'instances' ? 1 : (effective[resource] ?? 0)
}
