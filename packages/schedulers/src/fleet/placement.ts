import { type Clock, type Logger, type ServiceId, WaiterError } from '@waiter/base'
import { isSingleInstance, type ServiceDefinition } from '@waiter/services'
import { schedulerError } from '../errors.ts'
import type { FailedPlaces } from '../failed-places.ts'
import type { Fence } from '../scheduler.ts'
import type { AwaitedReports } from './awaited-reports.ts'
import { chooseHosts, type HostLoad, holdsAnother } from './choose-hosts.ts'
import { type DataPlacement, hasData } from './data-placement.ts'
import { selectByEngine } from './engine-hosts.ts'
import type { HostFollower } from './host-follower.ts'

export interface PlacementOptions {
  readonly followers: ReadonlyMap<string, HostFollower>
  readonly data: DataPlacement
  readonly failedPlaces: FailedPlaces
  readonly reports: AwaitedReports
  readonly clock: Clock
  readonly log: Logger
}

/** Starts instances on the hosts that {@link chooseHosts} picks, and falls back to other hosts on failure. */
export class Placement {
  /** The services that are about to be deleted. A start or a move that is in progress asks no further host for them. */
  readonly deleting: Set<ServiceId> = new Set()
  readonly #options: PlacementOptions

  constructor(options: PlacementOptions) {
    this.#options = options
  }

  /** Whether there is another host that has memory for the service, and on which it has not failed recently. */
  hasOther(than: HostFollower, id: ServiceId): boolean {
    return this.#alternatives(than, id).some(follower => !this.#isAvoided(id, follower))
  }

  /** Records that a service has failed to start on a host. @returns the number of consecutive failures */
  noteFailure({ host: { hostId } }: HostFollower, id: ServiceId, reason: string): number {
    return this.#options.failedPlaces.note(id, { id: hostId, name: `host ${hostId}` }, reason)
  }

  /** Counts the instances of a service that fit into the hosts' memory (see `Scheduler.countFitting`). */
  countFitting(definition: ServiceDefinition): number {
    const { id, effective } = definition
    const candidates = this.#candidates(definition)
    let count = 0
    for (const follower of this.#options.followers.values()) {
      const fitting = Math.floor(follower.host.capacity().memMb / effective.mem)
      // Draining and lost hosts get no new instances, so only those that they have count.
      if (candidates.includes(follower)) count += fitting
      else if (follower.contact !== 'given-up') count += follower.mirror.requested(id)
    }
    return Math.max(1, count)
  }

  /** Chooses the host of a new data directory. An earlier choice stays, unless that host is unavailable or has failed. */
  chooseDataHost(definition: ServiceDefinition, planned: string | undefined, full: readonly string[] = []): string {
    const followers = this.#available(definition)
    const earlier = followers.find(({ host }) => host.hostId === planned)
    const isKept = earlier !== undefined && !this.#isAvoided(definition.id, earlier)
    const roomy = followers.filter(({ host }) => !full.includes(host.hostId))
    const chosen = isKept ? earlier : this.#choose(roomy.length > 0 ? roomy : followers, definition, 1)[0]?.follower
    if (chosen === undefined) throw noHost()
    return chosen.host.hostId
  }

  /** Lists the hosts among which `chooseDataHost` chooses. */
  listAvailable(definition: ServiceDefinition): readonly string[] {
    return this.#available(definition).map(({ host }) => host.hostId)
  }

  /** Lists the hosts that may run a task of a service, the best one first. */
  rankHosts(definition: ServiceDefinition): readonly string[] {
    const left = new Set(this.#candidates(definition))
    return [...left].map(() => {
      const { follower } = this.#choose([...left], definition, 1)[0]!
      left.delete(follower)
      return follower.host.hostId
    })
  }

  /** Returns the next host in round-robin order, skipping hosts on which the service has failed recently. */
  findNext(after: HostFollower, id: ServiceId): HostFollower | undefined {
    const { followers, failedPlaces } = this.#options
    const all = [...followers.values()]
    const at = all.indexOf(after)
    const candidates = new Set(this.#alternatives(after, id))
    return [...all.slice(at + 1), ...all.slice(0, at)].find(
      follower => candidates.has(follower) && !failedPlaces.isAvoided(id, follower.host.hostId),
    )
  }

  /**
   * Requests `count` more instances.
   *
   * @throws WaiterError the last host's error if all refuse, or an error that every host would give
   */
  async start(definition: ServiceDefinition, count: number, fence: Fence): Promise<void> {
    const refusing = new Set<HostFollower>()
    let refusal: WaiterError | undefined
    let missing = count
    let refusedBefore: number
    // Repeat after every refusal, even if no instance is missing: some host must store a service without instances.
    do {
      refusedBefore = refusing.size
      const followers = this.#candidatesFor(definition).filter(follower => !refusing.has(follower))
      const places = this.#choose(followers, definition, missing)
      if (places.length === 0) throw refusal ?? noHost()
      const outcomes = await Promise.allSettled(
        places.map(async ({ follower, share }) => await this.startAt(follower, definition, share, fence)),
      )
      missing = 0
      for (const [at, outcome] of outcomes.entries()) {
        const place = places[at]
        if (outcome.status === 'fulfilled' || place === undefined) continue
        const mayHaveStarted = mayRunSingle(place.follower, definition)
        if (mayHaveStarted || !mayWorkElsewhere(outcome.reason)) throw outcome.reason
        this.#options.log.warn(
          { err: outcome.reason, serviceId: definition.id, hostId: place.follower.host.hostId },
          'cannot start a service on a host; trying another host',
        )
        if (hasData(definition) || isUnfit(outcome.reason))
          this.noteFailure(place.follower, definition.id, outcome.reason.message)
        refusal = outcome.reason
        refusing.add(place.follower)
        missing += place.share
      }
    } while (refusing.size > refusedBefore)
  }

  /** Lowers a host's requested count without stopping any instance. @returns by how much it was lowered */
  async lowerAt({ host, mirror }: HostFollower, id: ServiceId, count: number, fence: Fence): Promise<number> {
    const before = mirror.requested(id)
    if (!(await host.scheduler.lower?.(id, before - count, fence))) return 0
    await this.#options.reports.until(() => mirror.requested(id) < before)
    return Math.max(0, before - mirror.requested(id))
  }

  /** A `single-instance` service that a host may have started already is requested from that host again. */
  #candidatesFor(definition: ServiceDefinition): readonly HostFollower[] {
    const asked = [...this.#options.followers.values()].find(one => one.isReachable && mayRunSingle(one, definition))
    const hostId = this.#options.data.hostOf(definition)
    return asked === undefined || hostId !== undefined ? this.#candidates(definition) : [asked]
  }

  /** Returns the hosts that may get new instances of a service. The host of a data directory does, even if it drains. */
  #candidates(definition: ServiceDefinition): readonly HostFollower[] {
    const hostId = this.#options.data.hostOf(definition)
    if (hostId === undefined) return this.#available(definition)
    return [...this.#options.followers.values()].filter(one => one.isReachable && one.host.hostId === hostId)
  }

  /** Returns the reachable hosts that can run a service. Draining hosts are included only if there are no others. */
  #available(definition?: ServiceDefinition): readonly HostFollower[] {
    const all = [...this.#options.followers.values()]
    const reachable = (definition ? selectByEngine(all, definition) : all).filter(follower => follower.isReachable)
    const staying = reachable.filter(follower => !follower.drains)
    return staying.length > 0 ? staying : reachable
  }

  #choose(
    followers: readonly HostFollower[],
    definition: ServiceDefinition,
    count: number,
  ): readonly { readonly follower: HostFollower; readonly share: number }[] {
    const { cpus, mem: memMb } = definition.effective
    const prepared = Array.from(this.#options.followers.values(), one => one.preparedMoves.get(definition.id)?.to)
    const loads = followers.map(one => ({ ...this.#loadOf(one, definition.id), isPrepared: prepared.includes(one) }))
    // Choose at least one host, because some host must store the service even if it has no instances yet.
    const chosen = chooseHosts(loads, Math.max(1, count), { cpus, memMb, mustFit: this.#mustFit(definition, count) })
    return followers.flatMap(follower => {
      const share = chosen.get(follower.host.hostId)
      return share === undefined ? [] : [{ follower, share: Math.min(share, count) }]
    })
  }

  /**
   * Whether the hosts' memory limits where `count` more instances may go. It does not if the service has its own
   * `max-instances`, or if the leader wants more than fit because of other settings.
   */
  #mustFit(definition: ServiceDefinition, count: number): boolean {
    let total = count
    for (const { contact, mirror } of this.#options.followers.values())
      if (contact !== 'given-up') total += mirror.requested(definition.id)
    return definition.core['max-instances'] === undefined && total <= this.countFitting(definition)
  }

  /** Returns the hosts to which instances may move. One that is too large for its present host may move to any. */
  #alternatives(from: HostFollower, id: ServiceId): readonly HostFollower[] {
    const definition = from.mirror.find(id)?.definition
    const others = (definition ? this.#candidates(definition) : this.#available()).filter(follower => follower !== from)
    if (definition === undefined || !this.#mustFit(definition, 0)) return others
    const { mem } = definition.effective
    if (mem > from.host.capacity().memMb) return others
    return others.filter(follower => holdsAnother(this.#loadOf(follower, id), mem))
  }

  #loadOf(follower: HostFollower, id: ServiceId): HostLoad {
    const { host, mirror, pending } = follower
    return {
      hostId: host.hostId,
      capacity: host.capacity(),
      requestedCpus: mirror.reserved.cpus + pending.cpus,
      requestedMemMb: mirror.reserved.memMb + pending.memMb,
      instances: mirror.requested(id),
      stopping: mirror.stopping(id),
      isAvoided: this.#isAvoided(id, follower),
    }
  }

  #isAvoided(id: ServiceId, { host, mirror }: HostFollower): boolean {
    return this.#options.failedPlaces.isAvoided(id, host.hostId) || mirror.find(id)?.startTrouble != null
  }

  /** Requests `share` more instances on this host. */
  async startAt(
    { host, mirror, pending, unconfirmedStarts }: HostFollower,
    definition: ServiceDefinition,
    share: number,
    fence: Fence,
  ): Promise<void> {
    const { id, effective } = definition
    if (this.deleting.has(id)) return
    const cpus = share * effective.cpus
    const memMb = share * effective.mem
    const to = mirror.requested(id) + share
    pending.cpus += cpus
    pending.memMb += memMb
    if (share > 0) unconfirmedStarts.set(id, definition)
    try {
      if (mirror.has(id)) await host.scheduler.scale(id, to, fence)
      else await host.scheduler.create(definition, share, fence)
      await this.#options.reports.until(() => mirror.has(id) && mirror.requested(id) >= to)
      if (share > 0 && mirror.requested(id) >= to) unconfirmedStarts.delete(id)
    } catch (error) {
      if (isRefusal(error)) unconfirmedStarts.delete(id)
      throw error
    } finally {
      pending.cpus -= cpus
      pending.memMb -= memMb
    }
  }
}

/** Counts the instances that were requested from a host but do not run there. */
export function countMissing({ mirror }: HostFollower, id: ServiceId): number {
  return Math.max(0, mirror.requested(id) - mirror.running(id).length)
}

/** Whether another host might succeed. */
function mayWorkElsewhere(error: unknown): error is WaiterError {
  return isUnfit(error) || (error instanceof WaiterError && error.retryable)
}

/** Whether the host lacks the user account or the architecture that the service needs. */
export function isUnfit(error: unknown): boolean {
  return error instanceof WaiterError && (error.code === 'WTR_NO_ACCOUNT' || error.code === 'WTR_UNFIT_HOST')
}

/** Whether the host may have started a `single-instance` service without having reported it. */
function mayRunSingle({ unconfirmedStarts }: HostFollower, { id, core }: ServiceDefinition): boolean {
  return isSingleInstance(core) && unconfirmedStarts.has(id)
}

/** Whether the host has answered that it starts nothing. After other errors, it may have carried out the order. */
function isRefusal(error: unknown): boolean {
  return error instanceof WaiterError && (!error.retryable || error.code === 'WTR_STATE_NOT_WRITTEN')
}

export function noHost(): WaiterError {
  return schedulerError(
    'WTR_NO_HOST',
    'No host of the cluster can be told to start instances at present; it is tried again.',
  )
}
