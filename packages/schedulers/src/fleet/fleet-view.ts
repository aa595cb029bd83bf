import type { Millis, ServiceId } from '@waiter/base'
import type { Obstacle, ServiceDefinition } from '@waiter/services'
import type { StartError } from '../errors.ts'
import { EventHub } from '../event-hub.ts'
import type { InstanceRecord, NoRoom, SchedulerEvent, ServiceRecord } from '../scheduler.ts'
import { type DataPlacement, hasData } from './data-placement.ts'
import { Hearsay } from './hearsay.ts'
import type { HostFollower } from './host-follower.ts'

/** Merges the state of all hosts into the single view that watchers get. */
export class FleetView {
  readonly hearsay: Hearsay
  readonly #followers: ReadonlyMap<string, HostFollower>
  readonly #data: DataPlacement
  readonly #hub = new EventHub(() => this.#list())
  /** The leader's latest definitions. A host that was disconnected may have older ones. */
  readonly #definitions = new Map<ServiceId, ServiceDefinition>()
  /**
   * Services that no host has, for example because their only host has left the cluster. They stay listed until the
   * leader scales or deletes them.
   */
  readonly #orphans = new Map<ServiceId, ServiceDefinition>()
  /**
   * The frozen requested count of each service whose instances are being moved between hosts. Watchers see this count
   * instead of the temporarily changing sum over the hosts.
   */
  readonly #counts = new Map<ServiceId, number>()
  /**
   * The number of requested instances that no host was asked for yet, because stopping instances still fill
   * `max-instances`. A new leader does not see them, and scales the service up again.
   */
  readonly #postponed = new Map<ServiceId, number>()

  constructor(followers: ReadonlyMap<string, HostFollower>, data: DataPlacement) {
    this.#followers = followers
    this.#data = data
    this.hearsay = new Hearsay(followers)
  }

  watch(signal: AbortSignal): AsyncIterable<SchedulerEvent> {
    return this.#hub.watch(signal)
  }

  close(): void {
    this.#hub.close()
  }

  /** Whether a host runs the service or was asked to. Hosts that were declared dead are ignored. */
  counts(id: ServiceId): boolean {
    if (this.#isKept(id)) return true
    return [...this.#followers.values()].some(({ mirror, contact }) => contact !== 'given-up' && mirror.has(id))
  }

  define(definition: ServiceDefinition): void {
    this.#definitions.set(definition.id, definition)
  }

  definedAs(id: ServiceId): ServiceDefinition | undefined {
    return this.#definitions.get(id)
  }

  get postponedIds(): Iterable<ServiceId> {
    return this.#postponed.keys()
  }

  postponed(id: ServiceId): number {
    return this.#postponed.get(id) ?? 0
  }

  setPostponed(definition: ServiceDefinition, count: number): void {
    const { id } = definition
    if (count === this.postponed(id)) return
    if (!this.#definitions.has(id)) this.define(definition)
    if (count > 0) this.#postponed.set(id, count)
    else this.#postponed.delete(id)
    if (!this.counts(id)) this.#orphans.set(id, definition)
    this.publishService(id)
  }

  /** Lists a service that no host can take at present, with this number of postponed instances. */
  keep(definition: ServiceDefinition, postponed: number): void {
    if (!this.#isOnAHost(definition.id)) this.#orphans.set(definition.id, definition)
    if (postponed === this.postponed(definition.id)) this.publishService(definition.id)
    else this.setPostponed(definition, postponed)
  }

  /**
   * Handles a host's report that it has removed a service. If an earlier leader deleted it, this leader may have adopted
   * it while its instances were stopping. It then stays listed, so that it can be scaled up again.
   */
  removeFromHost(id: ServiceId): void {
    const definition = this.#definitions.get(id)
    if (definition !== undefined && !this.#isOnAHost(id)) this.#orphans.set(id, definition)
    this.publishService(id)
  }

  /** Removes a deleted service. */
  forget(id: ServiceId): void {
    this.#postponed.delete(id)
    this.#orphans.delete(id)
    this.#definitions.delete(id)
    this.hearsay.forget(id)
    this.publishService(id)
  }

  /** Returns the service's state across all hosts, or undefined if the service is unknown. */
  describe(id: ServiceId): ServiceRecord | undefined {
    let definition = this.#definitions.get(id) ?? this.#orphans.get(id)
    let isKnown = this.#isKept(id)
    let requested = this.postponed(id)
    let stopping = 0
    let startTrouble: Obstacle | null = null
    let startError: StartError | undefined
    let noRoom: NoRoom | undefined
    let waitsForCpu = false
    const instances: InstanceRecord[] = []
    for (const follower of this.#followers.values()) {
      const part = follower.mirror.find(id)
      if (part === undefined) continue
      isKnown = true
      definition ??= part.definition
      for (const record of part.instances) instances.push(this.#decorate(follower, record))
      if (follower.contact === 'given-up') continue
      requested += part.requested
      stopping += follower.mirror.stopping(id)
      startTrouble ??= part.startTrouble ?? null
      startError ??= part.startError ?? undefined
      noRoom ??= part.noRoom
      waitsForCpu ||= part.waitsForCpu === true && follower.isReachable
    }
    const heard = this.hearsay.find(id)
    definition ??= heard?.definition
    if (heard !== undefined) instances.push(...heard.instances.values())
    else if (!isKnown) return undefined
    if (definition === undefined) return undefined
    return {
      definition,
      requested: this.#counts.get(id) ?? requested,
      startTrouble,
      ...(startError && { startError }),
      ...(hasData(definition) && this.#data.explain(definition, this.#postponed.has(id))),
      ...(noRoom && { noRoom }),
      ...(waitsForCpu && { waitsForCpu }),
      ...this.#sumFilledCores(id),
      ...(stopping > 0 && { stopping }),
      instances,
    }
  }

  /** A further instance may help as long as the service does not fill every host. */
  #sumFilledCores(id: ServiceId): Pick<ServiceRecord, 'filledCores'> {
    const reachable = [...this.#followers.values()].filter(({ isReachable }) => isReachable)
    const cores = reachable.map(({ mirror }) => mirror.find(id)?.filledCores ?? 0)
    return cores.length === 0 || cores.includes(0) ? {} : { filledCores: cores.reduce((a, b) => a + b) }
  }

  /**
   * Runs `work` while the service's requested instance count is frozen for watchers, so that moving instances between
   * hosts does not look like scaling.
   */
  async whileCounting(id: ServiceId, work: () => Promise<void>): Promise<void> {
    const service = this.describe(id)
    if (service === undefined) return
    this.#definitions.set(id, service.definition)
    this.#counts.set(id, service.requested)
    try {
      await work()
    } finally {
      this.#counts.delete(id)
      if (!this.counts(id)) this.#orphans.set(id, service.definition)
      this.publishService(id)
    }
  }

  /** Returns the ids of the listed services that match. */
  findIds(matches: (definition: ServiceDefinition) => boolean): ReadonlySet<ServiceId> {
    const ids = new Set<ServiceId>()
    for (const [id, definition] of this.#orphans) if (matches(definition)) ids.add(id)
    for (const [id, definition] of this.#definitions) if (matches(definition) && this.#isKept(id)) ids.add(id)
    for (const { mirror } of this.#followers.values())
      for (const id of mirror.serviceIds) if (matches(mirror.definition(id)!)) ids.add(id)
    return ids
  }

  publishListing(): void {
    this.hearsay.review()
    this.#hub.publish({ kind: 'listing', services: this.#list() })
  }

  publishService(id: ServiceId): void {
    const service = this.describe(id)
    if (service === undefined) {
      this.#hub.publish({ kind: 'service-removed', serviceId: id })
      return
    }
    if (this.#isOnAHost(id)) this.#orphans.delete(id)
    const { instances: _, ...state } = service
    this.#hub.publish({ kind: 'service', ...state })
  }

  publishInstance(follower: HostFollower, record: InstanceRecord): void {
    this.#hub.publish({ kind: 'instance', instance: this.#decorate(follower, record) })
  }

  /** Republishes all services and instances of a host whose reachability has changed. */
  publishHost(follower: HostFollower): void {
    for (const id of follower.mirror.serviceIds) {
      this.publishService(id)
      for (const record of follower.mirror.running(id)) this.publishInstance(follower, record)
    }
  }

  /**
   * Tells watchers that a host has left the cluster. The caller must first remove the host from the `#followers` map.
   */
  hostLeft(follower: HostFollower, wallMs: Millis): void {
    const away = follower.contact === 'up' ? {} : { hostContact: follower.contact }
    const end = { state: 'killed', endedAtMs: wallMs, message: 'Its host has left the cluster' } as const
    for (const id of follower.mirror.serviceIds) {
      const definition = follower.mirror.find(id)?.definition
      if (definition !== undefined && !this.#isOnAHost(id)) this.#orphans.set(id, definition)
      for (const record of follower.mirror.running(id))
        this.#hub.publish({ kind: 'instance', instance: { ...record, ...away, ...end } })
      this.publishService(id)
    }
    if (this.hearsay.review()) this.publishListing()
  }

  /** Whether the service stays listed even if no host has it. */
  #isKept(id: ServiceId): boolean {
    return this.#orphans.has(id) || this.#counts.has(id) || this.#postponed.has(id)
  }

  #isOnAHost(id: ServiceId): boolean {
    return [...this.#followers.values()].some(({ mirror }) => mirror.has(id))
  }

  #list(): readonly ServiceRecord[] {
    const ids = new Set([...this.#orphans.keys(), ...this.#postponed.keys(), ...this.hearsay.serviceIds])
    for (const { mirror } of this.#followers.values()) for (const id of mirror.serviceIds) ids.add(id)
    return [...ids].flatMap(id => this.describe(id) ?? [])
  }

  #decorate(follower: HostFollower, record: InstanceRecord): InstanceRecord {
    const { host, contact, mirror } = follower
    const isAway = contact !== 'up' && record.endedAtMs === null
    const isContainer = mirror.definition(record.serviceId)?.effective.image !== undefined
    const isEngineDown = isContainer && mirror.engine?.outage != null && record.endedAtMs === null
    if (this.#followers.size < 2 && !isAway && !isEngineDown && record.standby === undefined) return record
    return {
      ...record,
      ...(record.standby && { standby: { ...record.standby, place: `host ${host.hostId}` } }),
      ...(isAway ? { hostContact: contact } : {}),
      ...(isEngineDown ? { isPlatformDown: true } : {}),
      ...(record.endedAtMs === null && follower.isMovingAway(record.serviceId) ? { hostDrains: true } : {}),
      extra: { ...record.extra, 'fleet/host-id': host.hostId },
    }
  }
}
