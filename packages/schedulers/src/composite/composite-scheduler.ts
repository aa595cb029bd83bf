import { type Clock, type LeaderStore, type Logger, type ServiceId, type Term, WaiterError } from '@waiter/base'
import { explainNoSecrets, explainRefusedKey, type ServiceDefinition, secretsRefOf, worksOn } from '@waiter/services'
import { schedulerClock } from '../clock.ts'
import { fencedError, obstacleOf, schedulerError } from '../errors.ts'
import { type OutputAnswer, type OutputQuery, readOrWarn } from '../output/output.ts'
import type {
  FailedPlace,
  Fence,
  InstanceRef,
  KillRequest,
  KillResult,
  LogEntry,
  LogPiece,
  LogRange,
  PlatformStatus,
  Scheduler,
  SchedulerEvent,
  ServiceInUse,
  SilentHost,
} from '../scheduler.ts'
import type { StandbyNote } from '../standby.ts'
import type { PlatformBuilds, TaskRunner } from '../tasks.ts'
import { joinUsage, type ServiceUsage } from '../usage.ts'
import { choosePlatform, type PlatformChoices } from './choose-platform.ts'
import { joinBuilds, joinTasks } from './composite-tasks.ts'
import { CompositeView } from './composite-view.ts'
import { type Platform, PlatformLink } from './platform-link.ts'
import { readPlatformOutput } from './platform-output.ts'

export type { HealthySince } from './platform-link.ts'

export interface CompositeSchedulerOptions extends PlatformChoices {
  readonly platforms: readonly Platform[]
  readonly store: LeaderStore
  /** Aborts when this node stops leading. The instances keep running. */
  readonly signal: AbortSignal
  readonly log: Logger
  readonly clock?: Clock
  /** The scheduler of Waiter's own hosts, which reports on their container engines and runs tasks. */
  readonly hosts?: Pick<Scheduler, 'watchPlatforms' | 'tasks'>
  passwordFor(id: ServiceId): string
}

/**
 * Presents several platforms as one scheduler. Each service runs on one platform, so an outage affects only that
 * platform's services.
 */
export class CompositeScheduler implements Scheduler {
  readonly name = 'composite'
  readonly tasks: TaskRunner
  readonly builds: PlatformBuilds
  readonly #options: CompositeSchedulerOptions
  readonly #links: ReadonlyMap<string, PlatformLink>
  readonly #view: CompositeView
  /**
   * Service updates that a platform has not accepted yet. They are kept here because the leader does not resend them.
   */
  readonly #updates = new Map<ServiceId, ServiceDefinition>()
  #onPlatforms: ((platforms: readonly PlatformStatus[]) => void) | undefined
  /** The container engines of Waiter's own hosts. */
  #engines: readonly PlatformStatus[] = []
  #term: Term = 0

  constructor(options: CompositeSchedulerOptions) {
    const { platforms, signal, log } = options
    this.#options = options
    const links = platforms.map(platform => this.#createLink(platform))
    this.#links = new Map(links.map(link => [link.platform.name, link]))
    this.#view = new CompositeView({ links, log, choose: definition => this.#choose(definition) })
    const platformOf = (definition: ServiceDefinition) => this.#view.ownerOf(definition.id) ?? this.#choose(definition)
    this.tasks = joinTasks(options.hosts?.tasks, this.#links, platformOf)
    this.builds = joinBuilds(this.#links)
    signal.addEventListener('abort', () => this.#view.close(), { once: true })
    for (const link of links) void link.run()
  }

  watch(signal: AbortSignal): AsyncIterable<SchedulerEvent> {
    return this.#view.watch(signal)
  }

  watchPlatforms(listener: (platforms: readonly PlatformStatus[]) => void): void {
    this.#onPlatforms = listener
    this.#options.hosts?.watchPlatforms?.(platforms => {
      this.#engines = platforms.filter(({ kind }) => kind === 'containers')
      this.#reportPlatforms()
    })
    this.#reportPlatforms()
  }

  async create(definition: ServiceDefinition, count: number, fence: Fence): Promise<void> {
    const link = this.#admit(definition.id, fence) ?? this.#place(definition)
    // The token was accepted when it was written, but the default platform may have changed since.
    const problem = explainRefusedKey(definition.core, link.platform)
    if (problem !== undefined) throw schedulerError('WTR_UNSUPPORTED_SERVICE', problem)
    const { kind, name } = link.platform
    if (secretsRefOf(definition.core) !== undefined && !worksOn('token-secrets', kind))
      throw schedulerError('WTR_UNSUPPORTED_SERVICE', explainNoSecrets(name))
    this.#view.expect(link, { definition, requested: count })
    try {
      await (await link.reach()).create(definition, count, fence)
    } catch (error) {
      if (error instanceof WaiterError && !error.retryable) this.#view.stopExpecting(definition.id)
      else if (error instanceof WaiterError && link.platform.isRemote)
        this.#view.explainDelay(definition.id, obstacleOf(error))
      throw error
    }
  }

  async scale(id: ServiceId, to: number, fence: Fence): Promise<void> {
    const link = this.#admit(id, fence)
    if (link === undefined) throw schedulerError('WTR_NO_SUCH_SERVICE', `No platform knows the service ${id}.`)
    await (await link.reach()).scale(id, to, fence)
  }

  async lower(id: ServiceId, to: number, fence: Fence): Promise<boolean> {
    const driver = await this.#admit(id, fence)?.reach()
    return (await driver?.lower?.(id, to, fence)) ?? false
  }

  async kill(request: KillRequest, fence: Fence): Promise<KillResult> {
    const driver = await this.#admit(request.serviceId, fence)?.reach()
    try {
      return (await driver?.kill(request, fence)) ?? { kind: 'no-such-instance' }
    } finally {
      // Publish the service's requested count again. The leader infers the count from the result of the kill, and would
      // be wrong if a failed call took effect anyway.
      setImmediate(() => this.#view.republish(request.serviceId))
    }
  }

  async delete(id: ServiceId, fence: Fence, reason?: string): Promise<void> {
    const owner = this.#admit(id, fence)
    const links = new Set(this.#view.holdersOf(id))
    // Also delete the service on the platform that it is assigned to, but only if that platform is reachable. A service
    // that the platform has not created yet can thus be deleted during an outage.
    if (owner?.outage === null) links.add(owner)
    this.#view.stopExpecting(id)
    this.#updates.delete(id)
    await Promise.all([...links].map(async link => await (await link.reach()).delete(id, fence, reason)))
  }

  async update(definition: ServiceDefinition, fence: Fence): Promise<void> {
    const link = this.#admit(definition.id, fence)
    if (link === undefined) return
    this.#updates.set(definition.id, definition)
    if (link.outage !== null) return
    await (await link.reach()).update(definition, fence)
    if (this.#updates.get(definition.id) === definition) this.#updates.delete(definition.id)
  }

  async setStandby(instance: InstanceRef, note: StandbyNote | null, fence: Fence): Promise<boolean> {
    const driver = await this.#admit(instance.serviceId, fence)?.reach()
    return (await driver?.setStandby?.(instance, note, fence)) ?? false
  }

  takeUsage(): Promise<readonly ServiceUsage[]> {
    return joinUsage(Array.from(this.#links.values(), async link => (await (await link.reach(0)).takeUsage?.()) ?? []))
  }

  noteUse(id: ServiceId): void {
    this.#view.ownerOf(id)?.supervisor?.noteUse?.(id)
  }

  noteBusy(instance: InstanceRef, forMs: number): void {
    this.#view.ownerOf(instance.serviceId)?.supervisor?.noteBusy?.(instance, forMs)
  }

  isUnheard(instance: InstanceRef): boolean {
    return this.#view.ownerOf(instance.serviceId)?.supervisor?.isUnheard?.(instance) === true
  }

  countFitting(definition: ServiceDefinition): number | undefined {
    return (this.#view.ownerOf(definition.id) ?? this.#choose(definition)).supervisor?.countFitting?.(definition)
  }

  listFailedPlaces(id: ServiceId): readonly FailedPlace[] {
    return [...this.#links.values()].flatMap(({ supervisor }) => supervisor?.listFailedPlaces?.(id) ?? [])
  }

  hasGivenUpHost(): boolean {
    return [...this.#links.values()].some(({ supervisor }) => supervisor?.hasGivenUpHost?.())
  }

  findSilentHosts(matches: (definition: ServiceDefinition) => boolean): readonly SilentHost[] {
    return [...this.#links.values()].flatMap(({ supervisor }) => supervisor?.findSilentHosts?.(matches) ?? [])
  }

  keepInUse(services: readonly ServiceInUse[]): void {
    const linkOf = ({ definition }: ServiceInUse) => this.#view.ownerOf(definition.id) ?? this.#choose(definition)
    for (const [link, own] of Map.groupBy(services, linkOf)) link.supervisor?.keepInUse?.(own)
  }

  async logs(instance: InstanceRef, path: string): Promise<readonly LogEntry[]> {
    return await (await this.#driverOf(instance)).logs(instance, path)
  }

  async readLog(instance: InstanceRef, path: string, range: LogRange): Promise<LogPiece> {
    return await (await this.#driverOf(instance)).readLog(instance, path, range)
  }

  async readOutput(query: OutputQuery): Promise<readonly OutputAnswer[]> {
    const answers = Array.from(this.#links, ([name, link]) =>
      readOrWarn(`platform ${name}`, async () => {
        const instances = query.serviceIds.flatMap(id => link.mirror.find(id)?.instances ?? [])
        // The outage of a remote platform that has none of these instances is no concern of this reader.
        const isConcerned = !link.platform.isRemote || instances.length > 0
        const driver = await link.reach(0).catch(error => (isConcerned ? Promise.reject(error) : undefined))
        return driver && (await (driver.readOutput?.(query) ?? readPlatformOutput(driver, instances, query)))
      }),
    )
    return (await Promise.all(answers)).flat()
  }

  /**
   * Returns the driver of an instance. It fails immediately during an outage, because a user is waiting for the
   * response.
   */
  async #driverOf({ serviceId, instanceId }: InstanceRef): Promise<Scheduler> {
    const link = this.#view.ownerOf(serviceId)
    if (link === undefined)
      throw schedulerError('WTR_NO_SUCH_INSTANCE', `No platform knows the instance ${instanceId}.`)
    return await link.reach(0)
  }

  /**
   * Rejects a term lower than one seen before on any platform, and returns the platform of the service. Each driver
   * also stores the highest term durably.
   */
  #admit(id: ServiceId, { term }: Fence): PlatformLink | undefined {
    if (term < this.#term) throw fencedError(term, this.#term)
    this.#term = term
    return this.#view.ownerOf(id)
  }

  #place(definition: ServiceDefinition): PlatformLink {
    const link = this.#choose(definition)
    const { scheduler } = definition.effective
    if (scheduler !== undefined && !this.#links.has(scheduler)) {
      const fields = { serviceId: definition.id, scheduler, platform: link.platform.name }
      this.#options.log.warn(fields, 'the scheduler parameter names no platform; using the default')
    }
    return link
  }

  #choose({ effective }: ServiceDefinition): PlatformLink {
    const link = this.#links.get(choosePlatform(effective, this.#options) ?? '')
    if (link === undefined) throw new RangeError('no platform is configured')
    return link
  }

  #createLink(platform: Platform): PlatformLink {
    const link: PlatformLink = new PlatformLink({
      clock: schedulerClock,
      ...this.#options,
      platform,
      onEvent: (event, isNew) => this.#view.onEvent(link, event, isNew),
      onOutageChange: () => {
        this.#view.refresh(link)
        this.#reportPlatforms()
        if (link.outage === null) this.#repeatUpdates()
      },
    })
    return link
  }

  #repeatUpdates(): void {
    const definitions = [...this.#updates.values()]
    this.#updates.clear()
    for (const definition of definitions)
      this.update(definition, { term: this.#term }).catch(error =>
        this.#options.log.warn({ err: error, serviceId: definition.id }, 'cannot update a service after an outage'),
      )
  }

  #reportPlatforms(): void {
    const platforms = Array.from(this.#links.values(), ({ platform: { name, kind }, outage }) => ({
      name,
      kind,
      outage,
    }))
    this.#onPlatforms?.([...platforms, ...this.#engines])
  }
}
