import type { Millis, ServiceId } from '@waiter/base'
import type { ReferenceRow, SourceToken, SuccessionRequest } from '@waiter/protocol'
import type { InstanceRecord } from '@waiter/schedulers'
import { chooseScaling, type OverridesRecord, type ServiceDefinition, STORE_PREFIXES } from '@waiter/services'
import type { StoreMirror } from '@waiter/store/port'
import { DirectoryHandovers } from '../locks/directory-handovers.ts'
import { InstanceLocks } from '../locks/instance-locks.ts'
import type { RouterLifecycle } from '../routers/router-lifecycle.ts'
import type { Subscriptions } from '../routers/subscriptions.ts'
import { Autoscaler } from '../scaling/autoscaler.ts'
import { Shares } from '../scaling/shares.ts'
import { StandbyKeeper } from '../scaling/standby-keeper.ts'
import { BusyInstances } from '../scheduler/busy-instances.ts'
import { ManagedService } from '../services/managed-service.ts'
import { isAnyHostUnheard } from '../services/may-run-unseen.ts'
import type { Migrations } from '../services/migrations.ts'
import type { ServiceOwners } from '../services/service-owners.ts'
import type { LeaderState, ServiceCommands } from '../state/leader-state.ts'
import type { RouterSession } from '../state/router-session.ts'
import { StatusReporter } from '../status/status-reporter.ts'
import { StayKeeper } from '../stay/stay-keeper.ts'
import { ServiceVersions } from '../versions/service-versions.ts'
import type { ApplicationParts, LeaderApplications, Tasks } from './applications-port.ts'
import { InstanceCounters } from './instance-counters.ts'
import { ServiceReviewer } from './service-reviewer.ts'

/** Adds services to the leader's state, keeps their definitions up to date, reviews them, and removes them. */
export class ServiceLifecycle implements ServiceCommands {
  readonly reviewer: ServiceReviewer
  readonly autoscaler: Autoscaler
  readonly status: StatusReporter
  readonly tasks: Tasks
  readonly counters: InstanceCounters = new InstanceCounters({
    findService: id => this.#state.services.get(id),
    findWrittenAt: token => this.#versions.findLive(token)?.['last-update-time'],
  })
  readonly #state: LeaderState
  readonly #subscriptions: Subscriptions
  readonly #routers: RouterLifecycle
  readonly #overrides: StoreMirror<OverridesRecord>
  readonly #versions: ServiceVersions
  readonly #locks: InstanceLocks
  readonly #applications: ApplicationParts
  readonly #busy: BusyInstances
  readonly #owners: ServiceOwners<ManagedService>
  /**
   * Requests to start a service that arrived before the scheduler first listed the running services. They are handled
   * after that listing.
   */
  readonly #early: {
    readonly definition: ServiceDefinition
    readonly sourceTokens: readonly SourceToken[]
    readonly session: RouterSession | undefined
  }[] = []
  /** The services for which a request arrived during their deletion. Each is recreated as soon as it is deleted. */
  readonly #wantedAgain = new WeakSet<ManagedService>()
  readonly #firstListing = Promise.withResolvers<void>()
  #isListed = false
  #restored = Promise.resolve()

  constructor(
    state: LeaderState,
    subscriptions: Subscriptions,
    routers: RouterLifecycle,
    applications: LeaderApplications,
  ) {
    this.#state = state
    this.#subscriptions = subscriptions
    this.#routers = routers
    this.#overrides = state.openMirror({
      prefix: STORE_PREFIXES.overrides,
      parse: text => JSON.parse(text) as OverridesRecord,
      onChange: serviceId => this.redefine(serviceId),
    })
    // Versions and release steps need each other, so the steps are looked up at each call.
    const migrations: Migrations = {
      hasMigrated: service => this.#applications.migrations.hasMigrated(service),
      mayRunReleaseLine: service => this.#applications.migrations.mayRunReleaseLine(service),
    }
    this.#versions = new ServiceVersions(state, this, this.#overrides, migrations, applications.openSchedules)
    this.#locks = new InstanceLocks(state, this.#versions)
    this.status = new StatusReporter(state, this.#versions)
    const standby = new StandbyKeeper(state)
    this.#owners = {
      standbys: standby.shown,
      successions: this.#versions.successions.shown,
      standings: this.#versions.standings,
    }
    const shares = new Shares(state, standby)
    this.#applications = applications.openParts(state, { versions: this.#versions, locks: this.#locks, shares })
    this.#versions.onTokenChange = token => {
      this.#locks.tokenChanged(token)
      this.#applications.tokenChanged(token)
      this.autoscaler.experience.forgetUnless(token, () => this.#versions.findLive(token) !== undefined)
    }
    this.#versions.onAbsent = (serviceId, tokens) => this.#locks.noteAbsent(serviceId, tokens)
    const stays = new StayKeeper(state)
    const handovers = new DirectoryHandovers(state, this.#versions)
    const gates = [this.#locks, handovers, ...this.#applications.gates]
    this.autoscaler = new Autoscaler(state, { gates, stays, standby, shares, migrations })
    this.tasks = this.#applications.tasks
    this.reviewer = new ServiceReviewer(state, this, subscriptions, {
      successions: this.#versions.successions,
      handovers,
      autoscaler: this.autoscaler,
      stays,
    })
    this.#busy = new BusyInstances(state.scheduler)
  }

  /** Resolves when the scheduler has listed the running services. */
  get listed(): Promise<void> {
    return this.#firstListing.promise
  }

  get tokens(): Pick<ServiceVersions, 'tokensLoaded' | 'loading' | 'findLive' | 'findRollout' | 'successions'> {
    return this.#versions
  }

  /** Resolves when the token references of the initially listed services have been restored from the store. */
  get restored(): Promise<void> {
    return this.#restored
  }

  /** Watches overrides and tokens until the term ends. */
  async run(): Promise<void> {
    const loaded = Promise.all([
      this.#versions.tokensLoaded,
      this.#applications.loaded,
      this.listed.then(() => this.#restored),
    ])
    const watching = Promise.all([
      this.#locks.run(loaded),
      this.#overrides.run(),
      this.#applications.run(loaded),
      this.#versions.run(),
    ])
    // Recompute all definitions, because a service may still use overrides that were deleted while no node led.
    void Promise.all([this.#overrides.ready, this.#versions.statusPages.ready]).then(() => {
      for (const serviceId of this.#state.services.keys()) this.redefine(serviceId)
    })
    await watching
  }

  /** Ensures that a service runs because a request is waiting for it, and subscribes the request's router to it. */
  need(definition: ServiceDefinition, sourceTokens: readonly SourceToken[], session?: RouterSession): void {
    this.#need(definition, sourceTokens, { session })
  }

  startUnasked(definition: ServiceDefinition, sourceTokens: readonly SourceToken[], cause: string): void {
    this.#need(definition, sourceTokens, { cause })
  }

  startHeld(definition: ServiceDefinition, sourceTokens: readonly SourceToken[], root: string): void {
    this.#need(definition, sourceTokens, { cause: `The token ${root} is in use and wakes it`, isHeld: true })
  }

  #need(
    definition: ServiceDefinition,
    sourceTokens: readonly SourceToken[],
    { session, cause, isHeld }: { session?: RouterSession | undefined; cause?: string; isHeld?: true },
  ): void {
    if (!this.#isListed) {
      this.#early.push({ definition, sourceTokens, session })
      return
    }
    if (this.#versions.isAnyDeleted(sourceTokens)) {
      this.#versions.rollouts.postpone(definition.id, sourceTokens, () => this.need(definition, sourceTokens, session))
      return
    }
    const known = this.#state.services.get(definition.id)
    const service = known ?? this.#adopt(definition, { sourceTokens })
    this.#subscriptions.followIfAttached(service, session)
    if (session !== undefined) service.ledger.expectDemand(session.routerId)
    if (!isHeld) this.autoscaler.expectRequest(service)
    if (known === undefined) {
      service.isInUse = !isHeld
      service.scaler.startCause = cause
      service.journal.begin(`${cause ?? 'A request or a deployment asked for it'}.`, this.#state.clock)
      service.journal.coldStarts.begin(this.#state.clock.nowMs(), false)
      this.reviewer.create(service)
    } else if (!service.revokeDeletion()) this.#wantedAgain.add(service)
    this.#versions.addReference(service, sourceTokens, known === undefined)
    this.#state.touch(service)
  }

  /** Starts the rollout of a token's new version (see `SuccessionController`). */
  succeed(request: SuccessionRequest, session?: RouterSession): void {
    const { rollouts } = this.#versions
    // A router's copy of the tokens may lag behind the leader's, or be ahead of it.
    if (!this.#isListed || !rollouts.isNewest(request.sourceTokens)) {
      rollouts.postpone(request.definition.id, request.sourceTokens, () => this.succeed(request, session))
      return
    }
    const predecessor = this.#state.services.get(request.predecessorId)
    // Without a predecessor, requests wait for the new version, and their routers ask for it with `need`.
    if (predecessor === undefined || this.#versions.isWithdrawn(request)) return
    const known = this.#state.services.get(request.definition.id)
    const successor = known ?? this.#adopt(request.definition, { sourceTokens: request.sourceTokens })
    this.#subscriptions.followIfAttached(successor, session)
    this.#subscriptions.followIfAttached(predecessor, session)
    const wanted = this.#versions.successions.want(request, successor)
    if (known === undefined) {
      const { version } = predecessor.definition.effective
      const isSameVersion = version === successor.definition.effective.version
      const replaced = isSameVersion ? `the earlier settings of version ${version}` : `version ${version}`
      successor.journal.begin(`It is to replace ${replaced}.`, this.#state.clock)
      this.reviewer.create(successor, wanted)
    } else if (!successor.revokeDeletion()) this.#wantedAgain.add(successor)
    this.#versions.addReference(successor, request.sourceTokens, known === undefined)
  }

  /** Records new token references through which routers have reached services. */
  reference(rows: readonly ReferenceRow[]): void {
    for (const { serviceId, sourceTokens } of rows) {
      const service = this.#state.services.get(serviceId)
      if (service === undefined) this.#versions.history.add(serviceId, [sourceTokens])
      else this.#versions.addReference(service, sourceTokens, false)
    }
  }

  /** Handles an update of an instance's record from the scheduler. */
  observe(service: ManagedService, record: InstanceRecord): void {
    this.#versions.statusPages.observe(service, record)
    this.#busy.observe(record)
  }

  /** Handles a complete listing from the scheduler. New services may start only after the first one. */
  onListed(hasAdopted: boolean): void {
    if (this.#isListed) {
      if (hasAdopted) void this.#versions.restore()
      return
    }
    this.#isListed = true
    this.autoscaler.levels.sweepLater()
    for (const { definition, sourceTokens, session } of this.#early.splice(0))
      this.need(definition, sourceTokens, session)
    this.#versions.rollouts.resume()
    this.#restored = this.#versions.restore(true)
    this.#firstListing.resolve()
  }

  /**
   * @param sourceTokens the tokens that refer to the service, if known; its definition depends on them
   */
  #adopt(
    definition: ServiceDefinition,
    { isRunning = false, sourceTokens }: { isRunning?: boolean; sourceTokens?: readonly SourceToken[] },
  ): ManagedService {
    // Routers that have not attached yet may have slots, also of instances that a host has yet to report.
    const mayBeInUse = isRunning || isAnyHostUnheard(this.#state.scheduler)
    if (mayBeInUse) for (const routerId of this.#routers.lostIds) this.#subscriptions.expect(routerId)
    const expected = mayBeInUse ? this.#subscriptions.expected : undefined
    const service = new ManagedService(definition, this.#state.clock.nowMs(), expected, this.#owners)
    service.startWatch.startingSinceMs = this.#state.clock.wallMs()
    this.#state.services.set(service.id, service)
    if (sourceTokens !== undefined) service.references.add(sourceTokens)
    this.#locks.track(service)
    if (this.#overrides.isSynced) this.redefine(service.id)
    this.autoscaler.levels.recall(service)
    this.#subscriptions.admit(service)
    return service
  }

  /**
   * Recomputes a running service's definition from its overrides and from whether it was found to serve the default
   * health check page. The service's id and instances do not change.
   */
  redefine(serviceId: ServiceId): void {
    const service = this.#state.services.get(serviceId)
    if (service === undefined) return
    this.#locks.track(service)
    const overrides = this.#overrides.find(serviceId)?.overrides
    const statusPage = this.#versions.statusPages.find(service)
    const isChanged = service.redefine(overrides, this.#state.options.services, statusPage)
    this.chooseScaling(service)
    if (!isChanged) return
    this.#state.publish(service)
    if (service.isCreated) this.update(service)
    this.#state.touch(service)
  }

  chooseScaling(service: ManagedService): void {
    const { definition, scaler, needs } = service
    const tokens = this.#versions.tokensOf(service)
    needs.isInMaintenance = tokens !== undefined && tokens.length > 0 && tokens.every(one => one.maintenance)
    // Keep the current scaling policy while the service's tokens are unknown or deleted.
    if (!this.#overrides.isSynced || (tokens === undefined && definition.effective['scaling-policy'] === undefined))
      return
    const overrides = this.#overrides.find(service.id)?.overrides
    const config = this.#state.options.services
    const before = scaler.choice
    const { momentOfWrite } = this.#versions
    const choice = chooseScaling({ definition, overrides, tokens: tokens ?? [], config, momentOfWrite })
    scaler.choose(choice, this.#state.clock.nowMs())
    if (scaler.choice !== before || service.requested === 0) this.#state.touch(service)
  }

  /** Adopts a service that already runs. */
  adoptRunning(definition: ServiceDefinition): ManagedService {
    return this.#adopt(definition, { isRunning: true })
  }

  /** Sends the current definition to the scheduler. */
  update(service: ManagedService): void {
    const { scheduler, log } = this.#state
    scheduler
      .update(service.definition, this.#state.fence)
      .catch(error => log.error({ err: error, serviceId: service.id }, 'could not update the service in the scheduler'))
  }

  /** Notes that a user kills the service. Resolves when it has gone. */
  kill(service: ManagedService): Promise<void> {
    return this.#versions.kill(service)
  }

  forget(service: ManagedService): void {
    this.status.retire(service)
    this.#state.services.delete(service.id)
    this.#state.watchers.mark(service.id)
    this.#state.reviews.forget(service)
    this.autoscaler.forget(service)
    this.#state.recorder?.forget(service)
    this.#busy.forget(service.id)
    this.counters.forget(service)
    this.#state.publish(service)
    service.resolveGone()
    this.#applications.forget(service)
    this.#versions.forget(service)
    this.#locks.forget(service)
    if (this.#wantedAgain.has(service)) this.#revive(service)
  }

  /**
   * Recreates a deleted service, and copies its subscribed routers and their last reported load. Routers report a value
   * only when it changes, so they would not send it again.
   */
  #revive(former: ManagedService): void {
    this.#versions.needAgain(former)
    const service = this.#state.services.get(former.id)
    if (service === undefined) return
    for (const routerId of former.subscribers.ids()) this.#subscriptions.follow(service, routerId)
    for (const [routerId, row] of former.loads.entries()) {
      service.loads.set(
        routerId,
        { ...row, lastRequestMs: former.loads.lastRequestMs, instances: [] },
        this.#state.clock,
      )
      service.ledger.setDemand(routerId, row.outstanding)
    }
  }

  /** Reviews one service. @returns when its next review is due */
  review(service: ManagedService, nowMs: Millis): Millis {
    this.#busy.review(service, nowMs)
    this.#applications.review(service)
    const nextMs = Math.min(
      this.#versions.review(service, nowMs),
      this.#locks.review(service, nowMs),
      this.autoscaler.standby.review(service, nowMs),
      this.reviewer.review(service, nowMs),
    )
    this.#versions.holds.review(service)
    this.status.reviewed(service, nowMs)
    this.#state.noteReviewed(service)
    return nextMs
  }
}
