import type { Logger, ServiceId } from '@waiter/base'
import type { Obstacle, ServiceDefinition } from '@waiter/services'
import { EventHub } from '../event-hub.ts'
import type { InstanceRecord, SchedulerEvent, ServiceRecord } from '../scheduler.ts'
import { serviceIdOf } from '../scheduler-mirror.ts'
import type { PlatformLink } from './platform-link.ts'

type ServiceState = Omit<ServiceRecord, 'instances'>

export interface CompositeViewOptions {
  readonly links: readonly PlatformLink[]
  readonly log: Logger
  /** The platform on which this service would start now. */
  choose(definition: ServiceDefinition): PlatformLink
}

/** Merges the watches of all platforms into one, and tracks which platform each service runs on. */
export class CompositeView {
  readonly #options: CompositeViewOptions
  readonly #hub = new EventHub(() => this.#list(), { isReady: false })
  /** Services that the leader has asked a platform to create, and that the platform has not reported yet. */
  readonly #expected = new Map<ServiceId, { readonly link: PlatformLink; readonly state: ServiceState }>()

  constructor(options: CompositeViewOptions) {
    this.#options = options
  }

  watch(signal: AbortSignal): AsyncIterable<SchedulerEvent> {
    return this.#hub.watch(signal)
  }

  close(): void {
    this.#hub.close()
  }

  /**
   * Returns the platforms on which this service exists. There are several only if a configuration change has assigned
   * the service to a different platform.
   */
  holdersOf(id: ServiceId): readonly PlatformLink[] {
    return this.#options.links.filter(link => link.mirror.has(id))
  }

  /**
   * Returns the platform that runs a service. If several have it, the one that would be chosen for a new start wins.
   */
  ownerOf(id: ServiceId): PlatformLink | undefined {
    const holders = this.holdersOf(id)
    const service = holders.length > 1 ? holders[0]?.mirror.find(id) : undefined
    const chosen = service && this.#options.choose(service.definition)
    return holders.find(link => link === chosen) ?? holders[0] ?? this.#expected.get(id)?.link
  }

  /** Registers a service that is being created. During an outage, watchers are told immediately why it cannot start. */
  expect(link: PlatformLink, state: ServiceState): void {
    if (link.mirror.has(state.definition.id)) return
    this.#expected.set(state.definition.id, { link, state })
    if (link.outage !== null) this.#publishService(link, state)
  }

  /** Tells watchers why the platform has not created a service yet. The leader will try again. */
  explainDelay(id: ServiceId, startTrouble: Obstacle): void {
    const expected = this.#expected.get(id)
    if (expected !== undefined) this.#publishService(expected.link, { ...expected.state, startTrouble })
  }

  stopExpecting(id: ServiceId): void {
    this.#expected.delete(id)
  }

  onEvent(link: PlatformLink, event: SchedulerEvent, isNew: boolean): void {
    if (event.kind === 'listing') {
      for (const { definition } of event.services) this.stopExpecting(definition.id)
      this.#relist()
      return
    }
    const id = serviceIdOf(event)
    const owner = this.ownerOf(id)
    if (event.kind === 'service-removed') {
      if (this.holdersOf(id).length === 0) this.#hub.publish(event)
      else this.#relist()
    } else if (isNew && !this.#expected.delete(id)) {
      // This leader did not create the service, so an earlier leader's create call must have arrived late. Send the
      // full list of services again, because the leader adopts unknown services only from such a list.
      this.#relist()
    } else if (owner === link) {
      if (event.kind === 'service') this.#publishService(link, event)
      else this.#publishInstance(link, event.instance)
    }
  }

  /** Publishes the services of one platform again, after an outage has begun or ended. */
  refresh(link: PlatformLink): void {
    for (const { instances, ...state } of this.#servicesOf(link)) {
      this.#publishService(link, state)
      for (const instance of instances) if (instance.endedAtMs === null) this.#publishInstance(link, instance)
    }
    for (const expected of this.#expected.values())
      if (expected.link === link) this.#publishService(link, expected.state)
  }

  /** Publishes the requested count of a service again. */
  republish(id: ServiceId): void {
    const link = this.ownerOf(id)
    const service = link?.mirror.find(id)
    if (link === undefined || service === undefined) return
    const { instances: _, ...state } = service
    this.#publishService(link, state)
  }

  #relist(): void {
    const { links, log } = this.#options
    if (!links.every(link => link.isReady)) return
    for (const link of links) {
      const unused = [...link.mirror.serviceIds].filter(id => this.ownerOf(id) !== link)
      if (unused.length === 0) continue
      const fields = { platform: link.platform.name, count: unused.length, serviceId: unused[0] }
      log.warn(fields, 'services also run on another platform; the copies on this one are unused')
    }
    this.#hub.relist()
  }

  #list(): readonly ServiceRecord[] {
    return this.#options.links.flatMap(link =>
      this.#servicesOf(link).map(service => ({
        ...showService(link, service),
        instances: service.instances.map(instance => showInstance(link, instance)),
      })),
    )
  }

  #servicesOf(link: PlatformLink): readonly ServiceRecord[] {
    const owned = [...link.mirror.serviceIds].filter(id => this.ownerOf(id) === link)
    return owned.flatMap(id => link.mirror.find(id) ?? [])
  }

  #publishService(link: PlatformLink, state: ServiceState): void {
    this.#hub.publish({ kind: 'service', ...showService(link, state) })
  }

  #publishInstance(link: PlatformLink, instance: InstanceRecord): void {
    this.#hub.publish({ kind: 'instance', instance: showInstance(link, instance) })
  }
}

/**
 * Adds platform details to a service's state. `noRoom` is dropped in an outage, because no instance can be stopped to
 * free capacity.
 */
function showService({ platform, trouble }: PlatformLink, { noRoom, ...state }: ServiceState): ServiceState {
  if (trouble !== null) return { ...state, startTrouble: trouble, lostPlatform: platform.name }
  return noRoom === undefined ? state : { ...state, noRoom: { ...noRoom, place: `${platform.name}: ${noRoom.place}` } }
}

function showInstance({ platform, outage }: PlatformLink, instance: InstanceRecord): InstanceRecord {
  const extra = { ...instance.extra, platform: platform.name }
  return { ...instance, extra, ...(outage !== null && { isPlatformDown: true }) }
}
