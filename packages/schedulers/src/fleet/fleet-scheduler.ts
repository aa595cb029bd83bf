import { type Clock, type Logger, type ServiceId, silentLogger } from '@waiter/base'
import type { ServiceDefinition } from '@waiter/services'
import { schedulerClock } from '../clock.ts'
import { schedulerError } from '../errors.ts'
import { FailedPlaces } from '../failed-places.ts'
import { type OutputAnswer, type OutputQuery, readOrWarn } from '../output/output.ts'
import { KeyedLock } from '../platform/keyed-lock.ts'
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
import { serviceIdOf } from '../scheduler-mirror.ts'
import type { StandbyNote } from '../standby.ts'
import type { HostTasks, TaskRunner } from '../tasks.ts'
import { joinUsage, type ServiceUsage } from '../usage.ts'
import { AwaitedReports } from './awaited-reports.ts'
import { DataPlacement, type DataRecordSource } from './data-placement.ts'
import { DataReconciler } from './data-reconciler.ts'
import { EngineReport } from './engine-hosts.ts'
import { FirstWord } from './first-word.ts'
import { FleetLimit, type FleetLimitOptions } from './fleet-limit.ts'
import { createFleetTasks } from './fleet-tasks.ts'
import { FleetView } from './fleet-view.ts'
import { type ContactLimits, DEFAULT_CONTACT_LIMITS } from './host-contact.ts'
import { type FleetHost, HostFollower, type HostReport } from './host-follower.ts'
import { judgeDraining } from './judge-draining.ts'
import { MissedChanges } from './missed-changes.ts'
import { countMissing, Placement } from './placement.ts'
import { type MoveParts, prepareMoves } from './prepare-moves.ts'
import { isRefusing, ServiceMover } from './service-mover.ts'
import { TaskSurvey } from './task-survey.ts'

/** A new leader waits this long for the listings of all hosts. Then it proceeds without the missing ones. */
const FIRST_WORD_MS_MAX = 1_000

export interface FleetSchedulerOptions {
  /** The scheduler's name. Default `fleet`. */
  readonly name?: string
  readonly clock?: Clock
  readonly limits?: ContactLimits
  /** How long a new leader's first scheduler calls wait for hosts that have not listed their instances yet. */
  readonly firstWordMsMax?: number
  /** Without these records, no service with a data directory starts. */
  readonly dataRecords?: DataRecordSource | undefined
  /** Reaches the tasks of each host. Without it, the fleet has no tasks. */
  readonly hostTasks?: HostTasks | undefined
  readonly log?: Logger
}

/**
 * Runs instances on several hosts through each host's scheduler, and presents them as one scheduler.
 *
 * It needs no state of its own. Every host stores its instances, their requested count and the highest term it has
 * seen, and a new leader lists the hosts. The requested count of a service is the sum over its hosts. {@link
 * chooseHosts} places new instances, and the leader chooses which ones stop. A change resolves when the host has
 * reported its effect.
 */
export class FleetScheduler implements Scheduler {
  readonly name: string
  readonly tasks: TaskRunner | undefined
  readonly #clock: Clock
  readonly #limits: ContactLimits
  readonly #firstWord: FirstWord
  readonly #log: Logger
  readonly #followers = new Map<string, HostFollower>()
  readonly #engines = new EngineReport(this.#followers)
  readonly #view: FleetView
  readonly #reports: AwaitedReports
  readonly #failedPlaces: FailedPlaces
  readonly #placement: Placement
  readonly #limit: FleetLimit
  readonly #mover: ServiceMover
  readonly #moveParts: MoveParts
  readonly #survey: TaskSurvey | undefined
  readonly #dataReconciler: DataReconciler | undefined
  /** Serializes the calls that change a service's count. */
  readonly #turns = new KeyedLock()
  readonly #missed: MissedChanges
  #draining: ReadonlySet<string> = new Set()
  #fence: Fence | undefined
  #isStopped = false

  constructor(options: FleetSchedulerOptions = {}) {
    this.name = options.name ?? 'fleet'
    this.#clock = options.clock ?? schedulerClock
    this.#limits = options.limits ?? DEFAULT_CONTACT_LIMITS
    this.#firstWord = new FirstWord(this.#clock, options.firstWordMsMax ?? FIRST_WORD_MS_MAX)
    this.#log = options.log ?? silentLogger
    const data = new DataPlacement(options.dataRecords, this.#followers, this.#log)
    this.#view = new FleetView(this.#followers, data)
    this.#reports = new AwaitedReports(this.#clock)
    this.#failedPlaces = new FailedPlaces(this.#clock)
    const shared = {
      followers: this.#followers,
      data,
      failedPlaces: this.#failedPlaces,
      reports: this.#reports,
      clock: this.#clock,
      log: this.#log,
    }
    this.#missed = new MissedChanges({ ...shared, fence: () => this.#fence, isStopped: () => this.#isStopped })
    this.#placement = new Placement(shared)
    const { hostTasks } = options
    this.#survey = hostTasks && new TaskSurvey(hostTasks, shared)
    this.tasks =
      hostTasks && createFleetTasks(hostTasks, this.#placement, data, this.#survey!, this.#firstWord.forOrders)
    const parts: FleetLimitOptions = {
      ...shared,
      view: this.#view,
      placement: this.#placement,
      inTurn: async (id, work) => {
        const fence = this.#fence
        if (fence !== undefined) await this.#inTurn(id, fence, () => work(fence))
      },
    }
    this.#limit = new FleetLimit(parts)
    this.#mover = new ServiceMover({ ...parts, limit: this.#limit })
    this.#moveParts = {
      ...parts,
      onReady: (from, id) => {
        if (!this.#firstWord.mayPublish || this.#followers.get(from.host.hostId) !== from) return
        for (const record of from.mirror.running(id)) this.#view.publishInstance(from, record)
      },
    }
    const { dataRecords } = options
    this.#dataReconciler =
      dataRecords &&
      new DataReconciler(
        { ...parts, inTurn: (id, work) => this.#inTurn(id, dataRecords.fence, () => work(dataRecords.fence)) },
        dataRecords,
      )
  }

  /** Sets the hosts of the cluster. A host that is no longer listed is removed permanently, with its instances. */
  setHosts(hosts: readonly FleetHost[]): void {
    if (this.#isStopped) return
    const wanted = new Map(hosts.map(host => [host.hostId, host]))
    for (const [hostId, follower] of this.#followers) if (wanted.get(hostId) !== follower.host) this.#remove(follower)
    for (const host of hosts) if (!this.#followers.has(host.hostId)) this.#add(host)
    this.#judgeDraining()
    this.#firstWord.review([...this.#followers.values()])
  }

  /**
   * Sets the draining hosts. Their instances are marked for replacement (`hostDrains`) if another reachable host
   * remains. Replacements start first, and running requests finish. If all hosts are draining, no instance moves.
   */
  setDraining(hostIds: ReadonlySet<string>): void {
    this.#draining = hostIds
    this.#judgeDraining()
  }

  /** Reports the state of each host. */
  describeHosts(): readonly HostReport[] {
    return [...this.#followers.values()].map(follower => follower.report())
  }

  async *watch(signal: AbortSignal): AsyncIterable<SchedulerEvent> {
    const aborted = new Promise<void>(resolve => signal.addEventListener('abort', () => resolve(), { once: true }))
    if (!signal.aborted) await Promise.race([this.#firstWord.forWatchers, aborted])
    yield* this.#view.watch(signal)
  }

  watchPlatforms(listener: (platforms: readonly PlatformStatus[]) => void): void {
    this.#engines.watch(listener)
  }

  async create(definition: ServiceDefinition, count: number, fence: Fence): Promise<void> {
    await this.#inTurn(definition.id, fence, async () => {
      if (this.#view.counts(definition.id)) return
      this.#missed.cancelDeletion(definition.id)
      this.#view.define(definition)
      await this.#limit.start(definition, count, fence)
    })
  }

  async scale(id: ServiceId, to: number, fence: Fence): Promise<void> {
    await this.#inTurn(id, fence, async () => {
      const service = this.#view.describe(id)
      if (service === undefined)
        throw schedulerError('WTR_NO_SUCH_SERVICE', `No host of the scheduler ${this.name} knows the service ${id}.`)
      const missing = to - service.requested
      if (missing > 0) await this.#limit.start(service.definition, missing, fence)
    })
  }

  /**
   * Lowers a service's requested count towards `to` without stopping any instance, by cancelling instances that hosts
   * have not started yet.
   */
  async lower(id: ServiceId, to: number, fence: Fence): Promise<boolean> {
    let isLowered = false
    await this.#inTurn(id, fence, async () => {
      const service = this.#view.describe(id)
      if (service === undefined || service.requested <= to) return
      const postponed = this.#view.postponed(id)
      let surplus = Math.max(0, service.requested - to - postponed)
      this.#view.setPostponed(service.definition, Math.max(0, postponed - (service.requested - to)))
      isLowered = postponed > 0
      for (const follower of this.#holdersOf(id)) {
        const count = Math.min(surplus, countMissing(follower, id))
        const lowered =
          count > 0 && follower.isReachable ? await this.#placement.lowerAt(follower, id, count, fence) : 0
        surplus -= lowered
        isLowered ||= lowered > 0
      }
    })
    return isLowered
  }

  async kill(request: KillRequest, fence: Fence): Promise<KillResult> {
    this.#note(fence)
    const owner = this.#ownerOf(request)
    if (owner === undefined) return { kind: 'no-such-instance' }
    await this.#requireHeard(owner)
    const result = await owner.host.scheduler.kill(request, fence)
    await this.#reports.until(() => !owner.isReachable || owner.mirror.instance(request)?.endedAtMs !== null)
    return result
  }

  async delete(id: ServiceId, fence: Fence, reason?: string): Promise<void> {
    this.#note(fence)
    this.#placement.deleting.add(id)
    await this.#inTurn(id, fence, async () => {
      this.#placement.deleting.delete(id)
      // An unreachable host may run the service without this leader knowing it.
      for (const follower of this.#followers.values())
        if (!follower.isReachable && !follower.mirror.has(id)) this.#missed.deleteOnReturn(follower, id)
      const outcomes = await Promise.allSettled(
        this.#holdersOf(id).map(async follower => await this.#deleteAt(follower, id, fence, reason)),
      )
      for (const outcome of outcomes) if (outcome.status === 'rejected') throw outcome.reason
      this.#view.forget(id)
    })
  }

  async update(definition: ServiceDefinition, fence: Fence): Promise<void> {
    this.#note(fence)
    // Unreachable hosts are updated when they reconnect.
    if (this.#view.describe(definition.id) !== undefined) this.#view.define(definition)
    const holders = this.#holdersOf(definition.id).filter(follower => follower.isReachable)
    const outcomes = await Promise.allSettled(
      holders.map(async ({ host }) => await host.scheduler.update(definition, fence)),
    )
    for (const outcome of outcomes) if (outcome.status === 'rejected') throw outcome.reason
  }

  async setStandby(instance: InstanceRef, note: StandbyNote | null, fence: Fence): Promise<boolean> {
    this.#note(fence)
    const owner = this.#ownerOf(instance)
    if (owner !== undefined) await this.#requireHeard(owner)
    return (await owner?.host.scheduler.setStandby?.(instance, note, fence)) ?? false
  }

  takeUsage(): Promise<readonly ServiceUsage[]> {
    const reachable = [...this.#followers.values()].filter(({ isReachable }) => isReachable)
    return joinUsage(reachable.map(({ host }) => host.scheduler.takeUsage?.()))
  }

  isUnheard(instance: InstanceRef): boolean {
    return this.#ownerOf(instance)?.host.scheduler.isUnheard?.(instance) === true
  }

  countFitting(definition: ServiceDefinition): number {
    return this.#placement.countFitting(definition)
  }

  listFailedPlaces(id: ServiceId): readonly FailedPlace[] {
    return this.#failedPlaces.list(id)
  }

  hasGivenUpHost(): boolean {
    return [...this.#followers.values()].some(({ contact }) => contact === 'given-up')
  }

  findSilentHosts(matches: (definition: ServiceDefinition) => boolean): readonly SilentHost[] {
    return [...this.#followers.values()].flatMap(follower => follower.describeSilence(matches) ?? [])
  }

  keepInUse(services: readonly ServiceInUse[]): void {
    const added = services.filter(one => !this.#missed.isDeleted(one.definition.id) && this.#view.hearsay.add(one))
    if (added.length > 0) this.#view.publishListing()
  }

  noteUse(id: ServiceId): void {
    for (const { host, isReachable } of this.#holdersOf(id)) if (isReachable) host.scheduler.noteUse?.(id)
  }

  noteBusy(instance: InstanceRef, forMs: number): void {
    const owner = this.#ownerOf(instance)
    if (owner?.isReachable) owner.host.scheduler.noteBusy?.(instance, forMs)
  }

  async logs(instance: InstanceRef, path: string): Promise<readonly LogEntry[]> {
    return await (await this.#logOwnerOf(instance)).host.scheduler.logs(instance, path)
  }

  async readLog(instance: InstanceRef, path: string, range: LogRange): Promise<LogPiece> {
    return await (await this.#logOwnerOf(instance)).host.scheduler.readLog(instance, path, range)
  }

  /** Reads output from every host, because any of them may have run these services in the past. */
  async readOutput(query: OutputQuery): Promise<readonly OutputAnswer[]> {
    const answers = Array.from(this.#followers.values(), ({ host, isReachable }) =>
      readOrWarn(`host ${host.hostId}`, async () => {
        if (!isReachable) throw new Error('it is unreachable')
        return await host.scheduler.readOutput?.(query)
      }),
    )
    return (await Promise.all(answers)).flat()
  }

  /** Ends all watches. Instances keep running. */
  stop(): void {
    this.#isStopped = true
    this.#limit.stop()
    this.#mover.stop()
    this.#dataReconciler?.stop()
    this.#survey?.stop()
    for (const follower of this.#followers.values()) follower.stop()
    this.#reports.close()
    this.#view.close()
    this.#firstWord.end()
  }

  // -- hosts --------------------------------------------------------------------------------------------------------

  #add(host: FleetHost): void {
    const follower = new HostFollower({
      host,
      clock: this.#clock,
      limits: this.#limits,
      log: this.#log,
      onEvent: (from, event) => this.#onEvent(from, event),
      onContact: from => this.#onContact(from),
    })
    this.#followers.set(host.hostId, follower)
    follower.start()
  }

  #remove(follower: HostFollower): void {
    const { hostId } = follower.host
    this.#log.info({ hostId }, 'a host left the cluster; removing its instances')
    follower.stop()
    this.#followers.delete(hostId)
    this.#missed.forgetHost(hostId)
    this.#engines.review()
    if (this.#firstWord.mayPublish) this.#view.hostLeft(follower, this.#clock.wallMs())
    this.#dataReconciler?.republish()
    this.#reviewLimits()
    this.#reports.wake()
  }

  #onEvent(follower: HostFollower, event: SchedulerEvent): void {
    switch (event.kind) {
      case 'listing':
        this.#onListing(follower)
        break
      case 'service':
        this.#view.publishService(event.definition.id)
        if (isRefusing(follower, event.definition.id)) this.#mover.noteRefusal(event.definition.id)
        break
      case 'service-removed':
        this.#view.removeFromHost(event.serviceId)
        break
      case 'instance':
        this.#view.publishInstance(follower, event.instance)
        this.#mover.noteInstance(follower, event.instance)
    }
    if (event.kind === 'listing') this.#reviewLimits()
    else this.#limit.noteChange(serviceIdOf(event))
    this.#reports.wake()
  }

  /** Handles a listing from a host that has (re)connected, and applies the changes that the host missed. */
  #onListing(follower: HostFollower): void {
    const { host, mirror } = follower
    const deleted = this.#missed.takeDeletions(follower)
    for (const id of [...mirror.serviceIds]) {
      if (deleted.has(id)) {
        this.#missed.deleteNow(follower, id)
        continue
      }
      const service = mirror.find(id)
      if (isRefusing(follower, id)) this.#mover.noteRefusal(id)
      const newest = this.#view.definedAs(id)
      // The host may be deleting this service for an earlier leader (see `FleetView.removeFromHost`).
      if (newest === undefined && service?.requested === 0 && mirror.stopping(id) > 0)
        this.#view.define(service.definition)
      if (newest !== undefined && JSON.stringify(newest) !== JSON.stringify(service?.definition))
        this.#missed.settle(follower, 'update', async fence => await host.scheduler.update(newest, fence))
    }
    this.#survey?.ask(host.hostId)
    this.#dataReconciler?.noteListing(follower)
    this.#engines.review()
    if (this.#firstWord.mayPublish) this.#view.publishListing()
    this.#firstWord.review([...this.#followers.values()])
    this.#judgeDraining()
  }

  #judgeDraining(): void {
    const changed = judgeDraining([...this.#followers.values()], this.#draining, this.#log)
    for (const follower of changed) prepareMoves(follower, this.#moveParts)
    if (this.#firstWord.mayPublish) for (const follower of changed) this.#view.publishHost(follower)
  }

  #onContact(follower: HostFollower): void {
    if (this.#firstWord.mayPublish && follower.contact !== 'up') this.#view.publishHost(follower)
    this.#dataReconciler?.republish()
    this.#judgeDraining()
    this.#reviewLimits()
    this.#reports.wake()
  }

  #reviewLimits(): void {
    for (const id of this.#view.postponedIds) this.#limit.noteChange(id)
  }

  // -- services -----------------------------------------------------------------------------------------------------

  async #deleteAt(follower: HostFollower, id: ServiceId, fence: Fence, reason?: string): Promise<void> {
    const { host, mirror } = follower
    if (follower.contact === 'given-up') {
      this.#missed.deleteOnReturn(follower, id)
      const definition = mirror.find(id)?.definition
      if (definition !== undefined) follower.unconfirmedDeletions.set(id, definition)
      mirror.forget(id)
      return
    }
    await this.#requireHeard(follower)
    await host.scheduler.delete(id, fence, reason)
    await this.#reports.until(() => !follower.isReachable || !mirror.has(id))
  }

  #holdersOf(id: ServiceId): readonly HostFollower[] {
    return [...this.#followers.values()].filter(({ mirror }) => mirror.has(id))
  }

  #ownerOf(instance: InstanceRef): HostFollower | undefined {
    return [...this.#followers.values()].find(({ mirror }) => mirror.instance(instance) !== undefined)
  }

  async #logOwnerOf(instance: InstanceRef): Promise<HostFollower> {
    const owner = this.#ownerOf(instance)
    if (owner === undefined)
      throw schedulerError(
        'WTR_NO_SUCH_INSTANCE',
        `No instance ${instance.instanceId} of ${instance.serviceId} is known.`,
      )
    await this.#requireHeard(owner)
    return owner
  }

  /**
   * Throws unless the host is reachable. If it has only just become unreachable, this waits briefly first, because
   * another Waiter process on that host often takes over.
   */
  async #requireHeard(follower: HostFollower): Promise<void> {
    if (!follower.isReachable && follower.contact === 'up')
      await this.#reports.until(() => follower.isReachable || follower.contact !== 'up')
    if (follower.isReachable) return
    throw schedulerError(
      'WTR_HOST_UNREACHABLE',
      `The host ${follower.host.hostId} does not answer at present; what runs there cannot be reached by Waiter.`,
    )
  }

  #note(fence: Fence): void {
    if (this.#isStopped)
      throw schedulerError('WTR_SCHEDULER_STOPPED', `The scheduler ${this.name} of this node has been stopped.`)
    const highest = this.#fence?.term ?? 0
    if (fence.term < highest)
      throw schedulerError(
        'WTR_FENCED',
        `A leader of term ${highest} has acted already; this order of term ${fence.term} comes from a deposed one.`,
      )
    this.#fence = fence
  }

  async #inTurn(id: ServiceId, fence: Fence, work: () => Promise<void>): Promise<void> {
    this.#note(fence)
    await this.#turns.run(id, () => this.#firstWord.forOrders.then(work))
  }
}
