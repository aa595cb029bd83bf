import { BoundedMap, type Millis, type ServiceId, type WorkQueue } from '@waiter/base'
import type { SilentHost } from '@waiter/schedulers'
import {
  decideLock,
  describeObstacle,
  isSingleInstance,
  type LockInput,
  type LockMember,
  type LockRecord,
  type PreviousToken,
  pinnedVersionOf,
  type ServiceDefinition,
  stopsBeforeStart,
  type TokenRecord,
} from '@waiter/services'
import { movesFiles } from '@waiter/services/data'
import type { ManagedService } from '../services/managed-service.ts'
import { mayRunUnseen } from '../services/may-run-unseen.ts'
import type { StartWait } from '../services/service-obstacles.ts'
import { ServicesByToken } from '../services/services-by-token.ts'
import type { StartGate, StartLimit } from '../services/start-gate.ts'
import type { LeaderState } from '../state/leader-state.ts'
import { JobWaits } from './job-waits.ts'
import { drainLimitsOf, limitDrains, stopSurplus, stopVersion } from './lock-drain.ts'
import { describeJobWait, describeWait, hasInstances, isShared, lockNamesOf, ownTokenOf } from './lock-members.ts'
import { LockStore } from './lock-store.ts'

/** A lock that waits for a host or a job is checked at this interval, because neither need cause an event. */
const WAIT_CHECK_MS = 1_000
const LOCKS_PER_TURN = 100
/** The limit on absent services that are remembered because an unreachable host may still run them. */
const ABSENT_MAX = 10_000
const NOT_LOADED: StartWait = { cause: 'single-instance', message: 'The leader is loading its records.' }

/** The leader's knowledge of tokens. */
export interface LockTokens {
  findLive(token: string): TokenRecord | undefined
  /** Returns true if a token sends new requests to the service. */
  isCurrent(service: ManagedService): boolean
}

/** A task that has a token's lock, or waits for it. */
interface TaskHold {
  readonly place: string
  /** Called if an administrator says that the task on an unreachable host has ended. */
  release(): void
}

/**
 * Keeps the versions of a token from running at the same time, if the token asks for that. `decideLock` decides; this
 * class gathers the facts, stores the holder, and stops old versions. The autoscaler asks it before every start.
 */
export class InstanceLocks implements StartGate {
  readonly rule = 'lock'
  readonly #state: LeaderState
  readonly #tokens: LockTokens
  readonly #store: LockStore
  readonly #jobs: JobWaits
  readonly #members = new ServicesByToken()
  readonly #names = new WeakMap<ManagedService, readonly string[]>()
  /** The services whose last scaling decision asked for more instances, with the count that they had then. */
  readonly #wanting = new WeakMap<ManagedService, number>()
  /** The services whose last scaling decision asked for more instances, and got all its locks. */
  readonly #granted = new WeakSet<ManagedService>()
  /** The services that have had an instance, or were allowed one. */
  readonly #admitted = new WeakSet<ManagedService>()
  /** The token whose lock has set a service's `lockWait`. */
  readonly #waitsFor = new WeakMap<ManagedService, string>()
  /** The locks for which this leader knows that no instance runs on a host that it has never reached. */
  readonly #located = new Set<string>()
  /** The locks that wait for a host or a job. All other reconciliation is synchronous, because `prepare` needs it. */
  readonly #waiting: WorkQueue
  /** The tokens of each service that the scheduler does not list, but that an unreachable host may still run. */
  readonly #absent = new BoundedMap<ServiceId, readonly string[]>(ABSENT_MAX)
  readonly #modes = new WeakMap<TokenRecord, LockInput['mode']>()
  readonly #holds = new Map<string, TaskHold>()
  #isReady = false

  constructor(state: LeaderState, tokens: LockTokens) {
    this.#state = state
    this.#tokens = tokens
    this.#store = new LockStore(state, token => this.#reconcile(token))
    this.#jobs = new JobWaits(state)
    this.#waiting = state.openQueue({ work: token => this.#reconcile(token), atOnce: LOCKS_PER_TURN })
  }

  /** Watches the locks until the term ends. @param loaded resolves when tokens, services and references are known */
  async run(loaded: Promise<unknown>): Promise<void> {
    void Promise.all([loaded, this.#store.mirror.ready]).then(() => {
      this.#isReady = true
      for (const service of this.#state.services.values()) this.#setWait(service, '', undefined)
      for (const [token] of [...this.#store.mirror.entries()]) this.#reconcile(token)
    })
    await this.#store.mirror.run()
  }

  /** Registers a service under its tokens. Call it when the service or a reference to it is added. */
  track(service: ManagedService): void {
    const [before = [], known] = [this.#names.get(service), lockNamesOf(service)]
    // A service on a host that has just returned has no references until its stored record has been read.
    const names = known.length > 0 ? known : (this.#absent.get(service.id) ?? known)
    for (const token of before) if (!names.includes(token)) this.#leave(service, token)
    this.#names.set(service, names)
    for (const token of names) this.#members.add(token, service)
  }

  forget(service: ManagedService): void {
    const names = this.#names.get(service) ?? []
    this.noteAbsent(service.id, names)
    for (const token of names) this.#leave(service, token)
  }

  /** Remembers the tokens of a service that the scheduler does not list, if an unreachable host may run it. */
  noteAbsent(serviceId: ServiceId, tokens: readonly string[]): void {
    if (mayRunUnseen(this.#state.scheduler, serviceId)) this.#absent.setNewest(serviceId, tokens)
  }

  /**
   * Takes the locks of a service that wants more instances, if they are free. The caller must set `isScaling` in the
   * same turn of the event loop if it then raises the count.
   */
  prepare(service: ManagedService, from: number, to: number): void {
    const names = this.#names.get(service) ?? []
    const wasWanting = this.#wanting.has(service)
    if (to <= from && !wasWanting) return
    this.#granted.delete(service)
    if (to > from) this.#wanting.set(service, from)
    else this.#wanting.delete(service)
    const locks = names.filter(token => this.#isInUse(token))
    // Before the records are loaded, any service with a limit of one instance may belong to a lock.
    const isUnknown = !this.#isReady && (locks.length > 0 || service.definition.effective['max-instances'] === 1)
    if (isUnknown) this.#setWait(service, '', to > from ? NOT_LOADED : undefined)
    for (const token of locks) this.#reconcile(token)
    if (to <= from) return
    // A service that is being deleted gets no `lockWait`, so it is refused here.
    if (service.obstacles.lockWait !== null || (locks.length > 0 && !this.#wantsInstance(service))) return
    this.#admitted.add(service)
    this.#granted.add(service)
  }

  findLimit(service: ManagedService, from: number, to: number): StartLimit | undefined {
    const isGranted = this.#granted.has(service)
    const atMost = isGranted ? Math.max(from, 1) : from
    if (to <= atMost || (isGranted && !this.allowsOne(service))) return undefined
    const { lockWait } = service.obstacles
    return { atMost, reason: lockWait === null ? 'The token allows a single instance.' : describeObstacle(lockWait) }
  }

  /** Returns true if a token limits the service to one instance. That includes versions from before `single-instance`. */
  allowsOne(service: ManagedService): boolean {
    const names = this.#names.get(service) ?? []
    return names.some(token => this.#modeOf(token) === 'single-instance' && this.#isMember(service, token))
  }

  /** Reconciles the locks of a service's tokens. @returns when the service's next review is due */
  review(service: ManagedService, nowMs: Millis): Millis {
    let nextMs = Number.POSITIVE_INFINITY
    for (const token of this.#names.get(service) ?? []) {
      const isInUse = this.#isInUse(token)
      if (isInUse || service.obstacles.lockWait !== null) this.#reconcile(token)
      const isLeaving = service.removals.size > 0 || service.deletion !== undefined
      if (isLeaving && (isInUse || service.deletion?.closeStreamsAtMs !== undefined)) {
        const limits = drainLimitsOf(this.#state, this.#tokens.findLive(token))
        nextMs = Math.min(nextMs, limitDrains(this.#state, service, limits, nowMs))
      }
    }
    if (isSingleInstance(service.definition.core)) stopSurplus(this.#state, service)
    return nextMs
  }

  /** Updates a stored lock whose token has changed. The token's services are reviewed anyway. */
  tokenChanged(token: string): void {
    if (this.#store.find(token) !== undefined) this.#reconcile(token)
  }

  /** Gives a token's lock to a task, or takes it back. The task may start when `explainHold` has no objection. */
  hold(token: string, task: TaskHold | undefined): void {
    if (task === undefined) this.#holds.delete(token)
    else this.#holds.set(token, task)
    this.#reconcile(token)
  }

  /** Says why an instance of the token may still be running. Returns undefined if none is. */
  explainHold(token: string): string | undefined {
    if (!this.#isReady) return NOT_LOADED.message
    this.#reconcile(token)
    const services = [...this.#members.of(token)].filter(service => this.#isMember(service, token))
    const silent = this.#findSilentHosts(token, services, this.#store.find(token)).awaited.map(one => one.hostId)
    if (silent.length > 0) return describeObstacle(describeWait('silent-host', token, silent))
    if (!services.some(service => this.#admitted.has(service))) return undefined
    return 'The single instance is stopping, and requests wait until the command has ended. --beside would avoid that.'
  }

  /** Brings one token's lock up to date. */
  #reconcile(token: string): void {
    if (!this.#isReady || this.#state.isStopped) return
    this.#dropReleasedHold(token)
    const all = [...this.#members.of(token)]
    const stored = this.#store.find(token)
    const services = all.filter(service => this.#isMember(service, token))
    const mode = this.#modeOf(token)
    const hosts = this.#findSilentHosts(token, services, stored)
    const released = stored?.['released-hosts'].filter(id => hosts.all.some(({ hostId }) => hostId === id)) ?? []
    const decision = decideLock({
      mode,
      members: services.map(service => this.#describe(service)),
      holder: stored?.holder,
      isHostSilent: hosts.awaited.length > 0,
      hasTask: this.#holds.has(token),
    })
    // A host is often silent for a moment after an election. Record it only once it counts as lost.
    const awaited = hosts.awaited.some(({ contact }) => contact !== 'up') ? hosts.awaited.map(one => one.hostId) : []
    const isUndecided = hosts.awaited.length > 0 && awaited.length === 0
    const record =
      decision.holder === undefined && awaited.length === 0
        ? undefined
        : { holder: decision.holder ?? null, 'awaited-hosts': awaited, 'released-hosts': released }
    const isStored = isUndecided || this.#store.ensure(token, record)
    const working = this.#stop(token, services, this.#awaitsRoom(services) ? [] : decision.stops)
    const jobWait = working && describeJobWait(working)
    for (const service of all) {
      const wait =
        decision.waits.get(service.id) ?? (isStored || !services.includes(service) ? undefined : 'not-stored')
      const described = wait && describeWait(wait, token, awaited)
      this.#showWait(service, token, wait === 'other-version' ? (jobWait ?? described) : described)
    }
    if (hosts.awaited.length > 0 || working !== undefined || this.#holds.has(token))
      this.#waiting.markAfter(token, WAIT_CHECK_MS)
    if (record === undefined && all.length === 0) this.#located.delete(token)
  }

  /** Returns true until a host has accepted the version that keeps a further path, because its files may not fit. */
  #awaitsRoom(services: readonly ManagedService[]): boolean {
    const keepOf = ({ definition }: ManagedService): readonly string[] => definition.core.keep ?? []
    return services.some(
      next =>
        !next.isCreated &&
        keepOf(next).some(path => services.some(one => one.healthyCount > 0 && !keepOf(one).includes(path))) &&
        this.#tokens.isCurrent(next),
    )
  }

  #dropReleasedHold(token: string): void {
    const hold = this.#holds.get(token)
    if (hold === undefined || !this.#store.find(token)?.['released-hosts'].includes(hold.place)) return
    if (this.#state.scheduler.findSilentHosts?.(() => false).some(({ hostId }) => hostId === hold.place)) hold.release()
  }

  /** Stops the versions that must end, unless they have a job. @returns the service whose job is awaited */
  #stop(name: string, services: readonly ManagedService[], stops: readonly ServiceId[]): ManagedService | undefined {
    const token = this.#tokens.findLive(name)
    for (const service of services) {
      const mustStop = stops.includes(service.id)
      const isAwaited = mustStop && services.some(other => other !== service && other.loads.waiting > 0)
      this.#jobs.review(service, { token, mustStop, isAwaited })
      if (mustStop && service.needs.jobWait === undefined)
        stopVersion(this.#state, service, drainLimitsOf(this.#state, token, this.#jobs.waitedMs(service)))
    }
    return services.find(({ needs }) => needs.jobWait !== undefined)
  }

  /** Returns true if the token has a lock, or is about to get one. */
  #isInUse(token: string): boolean {
    if (this.#modeOf(token) !== 'none' || this.#store.find(token) !== undefined || this.#holds.has(token)) return true
    for (const { definition } of this.#members.of(token)) if (isSingleInstance(definition.core)) return true
    return false
  }

  #modeOf(token: string): LockInput['mode'] {
    const record = this.#tokens.findLive(token)
    if (record === undefined) return 'none'
    if (isSingleInstance(record)) return 'single-instance'
    const mode =
      this.#modes.get(record) ?? (stopsBeforeStart(record, this.#state.options.services) ? 'stop-first' : 'none')
    this.#modes.set(record, mode)
    if (record['automatic-keys'] === undefined) return mode
    // A further write may have come before the version that first keeps a path could start.
    const isInTheWay = (one: ManagedService): boolean =>
      (this.#admitted.has(one) || hasInstances(one)) && movesFiles(one.definition.core, record)
    return [...this.#members.of(token)].some(isInTheWay) ? 'stop-first' : mode
  }

  /**
   * An old version that another token still uses belongs to that token, so a single instance does not wait for it. A
   * pinned service goes on beside an update, unless it writes to a place of its own at a path that the token keeps.
   */
  #isMember(service: ManagedService, token: string): boolean {
    const { core } = service.definition
    if (pinnedVersionOf(core) !== undefined && this.#modeOf(token) === 'stop-first' && !this.#holds.has(token))
      return movesFiles(core, this.#tokens.findLive(token)!)
    if (this.#modeOf(token) !== 'single-instance' || isSingleInstance(service.definition.core)) return true
    return !(isShared(service, token) && this.#tokens.isCurrent(service))
  }

  /** Returns true from a decision to start an instance until the scheduler is asked for that instance. */
  #wantsInstance(service: ManagedService): boolean {
    const from = this.#wanting.get(service)
    if (from === undefined || service.deletion !== undefined) return false
    if (service.isScaling && this.#admitted.has(service)) return false
    return !service.isCreated || service.requested - service.pendingRemovals <= from
  }

  #describe(service: ManagedService): LockMember {
    const isRunning = hasInstances(service)
    if (isRunning || service.instances.size > 0) this.#admitted.add(service)
    const hasRun = this.#admitted.has(service)
    return {
      id: service.id,
      isSingleInstance: isSingleInstance(service.definition.core),
      isCurrent: this.#tokens.isCurrent(service),
      wantsInstance: this.#wantsInstance(service),
      hasRequests: service.isAskedFor(this.#state.clock.nowMs()),
      isActive: isRunning || (hasRun && service.isScaling),
      hasRun,
    }
  }

  /** Returns all unreachable hosts, and those for which the lock must wait. */
  #findSilentHosts(
    token: string,
    services: readonly ManagedService[],
    stored: LockRecord | undefined,
  ): { readonly all: readonly SilentHost[]; readonly awaited: readonly SilentHost[] } {
    const latest = this.#tokens.findLive(token)
    const isStrict =
      stored !== undefined ||
      [latest ?? {}, ...services.map(({ definition }) => definition.core)].some(isSingleInstance)
    if (!isStrict) return { all: [], awaited: [] }
    const ids = new Set<ServiceId | null | undefined>([stored?.holder, ...services.map(({ id }) => id)])
    const isOfToken = (definition: ServiceDefinition): boolean =>
      ids.has(definition.id) ||
      this.#absent.get(definition.id)?.includes(token) ||
      (isSingleInstance(definition.core) && ownTokenOf(definition) === token)
    const all = this.#state.scheduler.findSilentHosts?.(isOfToken) ?? []
    // The stored holder has at most one instance. So if a reachable host has it, no other host does.
    const isFree = stored === undefined ? !hasRunUnlocked(latest) : stored.holder === null
    if (isFree || services.some(service => service.id === stored?.holder && hasInstances(service)))
      this.#located.add(token)
    const awaited = all.filter(({ hostId, instances }) => {
      if (stored?.['released-hosts'].includes(hostId)) return false
      if (this.#holds.get(token)?.place === hostId) return true
      if (instances !== 'unknown') return instances === 'some'
      return !this.#located.has(token) || stored?.['awaited-hosts'].includes(hostId)
    })
    if (awaited.length === 0) this.#located.add(token)
    return { all, awaited }
  }

  /** Trouble is shown at once. An ordinary wait matters only to a service that wants an instance. */
  #showWait(service: ManagedService, token: string, wait: StartWait | undefined): void {
    const isTrouble = wait?.cause === 'single-instance-lock'
    this.#setWait(service, token, isTrouble || this.#wantsInstance(service) ? wait : undefined)
  }

  #setWait(service: ManagedService, token: string, wait: StartWait | undefined): void {
    if (wait === undefined && (this.#waitsFor.get(service) ?? token) !== token) return
    if (wait === undefined) this.#waitsFor.delete(service)
    else this.#waitsFor.set(service, token)
    if (!service.obstacles.setLockWait(wait ?? null)) return
    if (wait?.cause === 'single-instance-lock')
      this.#state.log.warn({ serviceId: service.id, token, reason: describeObstacle(wait) }, 'a lock waits for a host')
    this.#state.touch(service)
  }

  #leave(service: ManagedService, token: string): void {
    const wasInUse = this.#isInUse(token)
    this.#members.delete(token, service)
    this.#setWait(service, token, undefined)
    if (wasInUse) this.#reconcile(token)
  }
}

/** Returns true if a version in the token's history could run without the lock. */
function hasRunUnlocked(token: PreviousToken | undefined): boolean {
  for (let version = token; version !== undefined; version = version.previous)
    if (!isSingleInstance(version)) return true
  return false
}
