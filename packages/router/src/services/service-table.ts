import { BoundedMap, type Clock, Conditions, type RouterId, type ServiceId } from '@waiter/base'
import { systemClock } from '@waiter/base/node'
import type {
  AgentHost,
  AssignmentChange,
  LeaderStream,
  PeerChange,
  ReferenceRow,
  ServiceLeases,
  ServiceLoadRow,
  ServiceSlotsRow,
  ServiceUseRow,
  SourceToken,
} from '@waiter/protocol'
import { QuietSenders, type ServiceDefinition, type SuspensionRecord } from '@waiter/services'
import {
  type BorrowedSlot,
  type EjectionConfig,
  type EjectionReport,
  type ReleaseStatus,
  type ServiceFailure,
  SessionReplica,
  type Slot,
} from '@waiter/slots'
import { CallCounts } from '../metrics/call-counts.ts'
import type { ExchangeCounts, SlotExchange } from '../peers/slot-exchange.ts'
import { DormantServices, isDormant, isUnused, type ServiceFigures, tokenNamesOf } from './dormant-services.ts'
import { LoadReports } from './load-reports.ts'
import { ReducedUse, useOf } from './reduced-use.ts'
import type { ReferenceRecorder } from './reference-recorder.ts'
import { NEED_REPEAT_MS, type RuntimeListener, type RuntimeOptions, ServiceRuntime } from './service-runtime.ts'

/** Limits the cache of recently announced services. */
const ANNOUNCED_MAX = 10_000

/**
 * An unreachable instance is ejected for this long, in case the assignment that removes it has not arrived yet. The time
 * is short, because the instance's host may be just about to return.
 */
const UNREACHABLE_EJECTION_MS = 1_000

/** Limits the API calls and pings that wait for a service to appear or disappear. */
const ASSIGNMENT_LISTENERS_MAX = 10_000

export interface ServiceTableOptions {
  readonly ejection: EjectionConfig
  readonly random: { next(): number; below(bound: number): number }
  /** Defaults to the system clock. */
  readonly clock?: Clock
  /** Called when an instance is no longer assigned to this router, so that its pooled connections can be closed. */
  readonly onInstanceRetired: (host: string, port: number) => void
  /** Called when an instance is unreachable. Its connections must be destroyed, so that their requests end. */
  readonly onInstanceUnreachable?: (host: string, port: number) => void
  /** The service's last suspension or resumption. */
  readonly findSuspension?: (id: ServiceId) => SuspensionRecord | undefined
  readonly references: ReferenceRecorder
}

/** The part of gossip that services use. */
interface TableGossip {
  adviceOn(serviceId: ServiceId): readonly EjectionReport[]
  noteSuspicions(runtime: ServiceRuntime): void
  applyPeers(change: PeerChange): void
}

/** The part of the leader link that the table uses. */
type TableLink = Pick<
  LeaderStream,
  'noteLoadChange' | 'noteReducedUse' | 'needService' | 'followService' | 'noteSessions'
>

/** Holds all services that this router knows, whether the leader assigned them or local requests named them. */
export class ServiceTable implements AgentHost, RuntimeListener {
  readonly sessions: SessionReplica = new SessionReplica({
    find: serviceId => this.#runtimes.get(serviceId)?.sessions,
    listTables: () => [...this.#runtimes.values()].flatMap(({ sessions }) => sessions?.table ?? []),
    nowMs: () => this.#clock.nowMs(),
    onNews: () => this.#link?.noteSessions?.(),
  })
  readonly #options: ServiceTableOptions
  readonly #clock: Clock
  readonly #runtimes = new Map<ServiceId, ServiceRuntime>()
  readonly #runtimeOptions: RuntimeOptions
  readonly #dormant: DormantServices
  readonly #reports = new LoadReports()
  /** The services that have had an outstanding request since the last call of `listBusy`. */
  readonly #maybeBusy = new Set<ServiceRuntime>()
  readonly #awaited: Conditions
  readonly #reduced = new ReducedUse()
  readonly #announcedAtMs = new BoundedMap<ServiceId, number>(ANNOUNCED_MAX)
  /** The services that the last full assignment has deferred, until they arrive. Undefined before the first one. */
  #deferred: Set<ServiceId> | undefined
  #exchange: SlotExchange | undefined
  #gossip: TableGossip | undefined
  readonly #followedAtMs = new BoundedMap<ServiceId, number>(ANNOUNCED_MAX)
  #link: TableLink | undefined
  #refusal: ServiceFailure | undefined

  /** The `no-wake` requests that Waiter has answered itself, and those that it has forwarded. */
  readonly noWakeCounts: { answered: number; forwarded: number } = { answered: 0, forwarded: 0 }
  /** The senders of requests that found a service quiet. They outlast the service, which a monitor may start again. */
  readonly quietSenders: QuietSenders = new QuietSenders()
  readonly calls: CallCounts = new CallCounts()

  /** Called after the leader has updated or removed a service. */
  onServiceChange: (serviceId: ServiceId) => void = () => undefined

  /** Called when a leader has sent its first assignment, before `onServiceChange` is called for it. */
  onNewLeader: () => void = () => undefined

  constructor(options: ServiceTableOptions) {
    this.#options = options
    this.#clock = options.clock ?? systemClock
    this.#awaited = new Conditions(this.#clock)
    this.#runtimeOptions = { ejection: options.ejection, random: options.random, clock: this.#clock, listener: this }
    this.#dormant = new DormantServices(this.#runtimeOptions)
  }

  /** Connects the table to the leader link. Call it once; until then, changes are only recorded. */
  connect(link: TableLink): void {
    this.#link = link
  }

  /** Enables lending and borrowing of slots. Until this call, the router uses only its own slots. */
  share(exchange: SlotExchange | undefined): void {
    this.#exchange = exchange
  }

  /** Enables the exchange of ejections with other routers by gossip. */
  gossipThrough(gossip: TableGossip | undefined): void {
    this.#gossip = gossip
  }

  /** Returns the lending and borrowing counters, or undefined if slot sharing is off. */
  exchangeCounts(): ExchangeCounts | undefined {
    return this.#exchange?.counts()
  }

  /** Returns the runtime of a service. A dormant service gets one again, until the next `packDormant`. */
  get(id: ServiceId): ServiceRuntime | undefined {
    return this.#runtimes.get(id) ?? this.#restore(id)
  }

  /** Like `get`, but returns undefined for a dormant service. */
  getActive(id: ServiceId): ServiceRuntime | undefined {
    return this.#runtimes.get(id)
  }

  /** Like `get`, for reading only. A dormant service gets a runtime that the table does not keep. */
  view(id: ServiceId): ServiceRuntime | undefined {
    return this.#runtimes.get(id) ?? this.#dormant.unpack(id)
  }

  definitionOf(id: ServiceId): ServiceDefinition | undefined {
    return this.view(id)?.definition
  }

  ids(): readonly ServiceId[] {
    return [...this.#runtimes.keys(), ...this.#dormant.ids()]
  }

  /** Lists all services for display. */
  *values(): IterableIterator<ServiceFigures> {
    yield* this.#runtimes.values()
    for (const id of this.#dormant.ids()) yield this.#dormant.figuresOf(id)
  }

  /** Lists the services that the leader knows to have been reached through a token. */
  definitionsOfToken(token: string): readonly ServiceDefinition[] {
    const active = [...this.#runtimes.values()].filter(runtime => tokenNamesOf(runtime).includes(token))
    const dormantIds = this.#dormant.findIds(({ tokenNames }) => tokenNames.includes(token))
    return [...active.map(({ id }) => id), ...dormantIds].map(id => this.definitionOf(id)!)
  }

  /** Lists all services but the dormant ones for which this router has counted nothing. */
  countedIds(): readonly ServiceId[] {
    return [...this.#runtimes.keys(), ...this.#dormant.findIds(({ totals }) => totals !== undefined)]
  }

  /** Lists all services but the dormant ones. */
  runtimes(): IterableIterator<ServiceRuntime> {
    return this.#runtimes.values()
  }

  /** Lists the services with outstanding requests, without visiting the sleeping ones. */
  listBusy(): readonly ServiceRuntime[] {
    for (const runtime of this.#maybeBusy) {
      runtime.mayBeBusy = runtime.counts.outstanding > 0
      if (!runtime.mayBeBusy) this.#maybeBusy.delete(runtime)
    }
    return [...this.#maybeBusy]
  }

  #noteIfBusy(runtime: ServiceRuntime): void {
    if (runtime.mayBeBusy || runtime.counts.outstanding === 0 || runtime.isDisposed) return
    runtime.mayBeBusy = true
    this.#maybeBusy.add(runtime)
  }

  get size(): number {
    return this.#runtimes.size + this.#dormant.size
  }

  /** Returns the service's runtime, and creates it on first use. */
  open(definition: ServiceDefinition): ServiceRuntime {
    const runtime = this.get(definition.id) ?? this.#create(definition)
    runtime.lastOpenedMs = this.#clock.nowMs()
    return runtime
  }

  #restore(id: ServiceId): ServiceRuntime | undefined {
    const runtime = this.#dormant.unpack(id)
    this.#dormant.take(id)
    return runtime && this.#add(runtime)
  }

  /** Adds a runtime without an assignment. It continues the totals of a dormant service. */
  #create(definition: ServiceDefinition): ServiceRuntime {
    return this.#add(new ServiceRuntime(definition, this.#runtimeOptions, this.#dormant.take(definition.id)))
  }

  #add(runtime: ServiceRuntime): ServiceRuntime {
    this.#runtimes.set(runtime.id, runtime)
    runtime.suspension = this.#suspensionOf(runtime.id)
    const advice = this.#gossip?.adviceOn(runtime.id) ?? []
    if (advice.length > 0) runtime.advise(advice)
    if (this.#refusal !== undefined) runtime.refuseWaiting(this.#refusal)
    this.#exchange?.serviceOpened(runtime.id, runtime.summary !== undefined)
    return runtime
  }

  /**
   * Refuses the requests that wait for an instance, now and later, because the process is stopping.
   *
   * @param which `isHopelessOnly` spares services with an assigned instance, whose slots may still become free
   */
  refuseWaiting(reason: ServiceFailure, { isHopelessOnly = false }: { readonly isHopelessOnly?: boolean } = {}): void {
    this.#refusal = reason
    for (const runtime of [...this.#runtimes.values()])
      if (!isHopelessOnly || runtime.leases.size === 0) runtime.refuseWaiting(reason)
  }

  /** Asks the leader to start a service for a queued request, unless the service is already running. */
  need(runtime: ServiceRuntime, sourceTokens: readonly SourceToken[]): void {
    if (runtime.noteNeed(sourceTokens)) this.#link?.needService(runtime.definition, sourceTokens)
  }

  /** True once the first full assignment has arrived. */
  get isInformed(): boolean {
    return this.#deferred !== undefined
  }

  /** Announces a service to the leader, so that it can start before its first request. */
  announce(definition: ServiceDefinition, sourceTokens: readonly SourceToken[]): void {
    const nowMs = this.#clock.nowMs()
    if (nowMs < (this.#announcedAtMs.get(definition.id) ?? Number.NEGATIVE_INFINITY) + NEED_REPEAT_MS) return
    this.#announcedAtMs.set(definition.id, nowMs)
    this.#link?.needService(definition, sourceTokens)
  }

  /**
   * Subscribes to a service without a request for it. In a large cluster, routers do not get all services by default.
   *
   * @returns true if it has asked the leader
   */
  follow(id: ServiceId): boolean {
    const nowMs = this.#clock.nowMs()
    if (this.statusOf(id).exists && !this.#deferred?.has(id)) return false
    if (nowMs < (this.#followedAtMs.get(id) ?? Number.NEGATIVE_INFINITY) + NEED_REPEAT_MS) return false
    this.#followedAtMs.set(id, nowMs)
    this.#link?.followService(id)
    return this.#link !== undefined
  }

  /** Drops the idle runtime of a service that the leader was not asked to start, and so will never remove. */
  forgetIfUnknown(runtime: ServiceRuntime): void {
    if (runtime.summary === undefined && this.#runtimes.get(runtime.id) === runtime) this.#forgetIfIdle(runtime)
  }

  onTraffic(runtime: ServiceRuntime): void {
    if (runtime.isRemoved && this.#forgetIfIdle(runtime)) return
    this.#noteIfBusy(runtime)
    this.#reports.noteTraffic(runtime)
    this.#link?.noteLoadChange()
  }

  onLoadChange(runtime: ServiceRuntime): void {
    if (runtime.isRemoved && this.#forgetIfIdle(runtime)) return
    this.#noteIfBusy(runtime)
    this.#reports.noteChange(runtime)
    this.#link?.noteLoadChange()
  }

  onReducedUse(runtime: ServiceRuntime): void {
    if (this.#reduced.has(runtime)) this.#link?.noteReducedUse()
    if (runtime.isRemoved) this.#forgetIfIdle(runtime)
  }

  onQueueChange(runtime: ServiceRuntime): void {
    this.#exchange?.noteQueue(runtime.id)
  }

  onBorrowedRelease(slot: BorrowedSlot, status: ReleaseStatus, latencyMs: number): void {
    this.#exchange?.release(slot, status, latencyMs)
  }

  onSuspicions(runtime: ServiceRuntime): void {
    this.#gossip?.noteSuspicions(runtime)
  }

  onAdopted(runtime: ServiceRuntime): void {
    this.#reduced.observe(runtime)
    this.#link?.noteReducedUse()
  }

  applyAssignment(change: AssignmentChange): void {
    this.#noteDeferred(change)
    // Apply the list of dead routers first, so that the slots lent to them can serve this router's requests. With a
    // full assignment, apply the list afterwards, because the assignment may take those slots away.
    if (!change.isFull) this.#applyPeers(change)
    const listed = new Set<ServiceId>()
    for (const service of change.upserts) {
      listed.add(service.definition.id)
      const runtime = this.#runtimes.get(service.definition.id) ?? this.#create(service.definition)
      runtime.machine.noteWaitingElsewhere(service.waitingElsewhere ?? 0)
      runtime.serveNewestFirst(service.routing?.isNewestFirst === true)
      if (runtime.sessions && (change.isFull || runtime.summary === undefined)) this.sessions.follow(runtime.id)
      this.#apply(runtime, service)
      runtime.tunnels.closeOn(service.closingInstanceIds ?? [])
      this.#exchange?.setLenders(runtime.id, service.lenderIds ?? [])
    }
    for (const id of change.removals) this.#remove(id)
    const removed = new Set(change.removals)
    if (change.isFull) {
      for (const id of this.ids().filter(id => !listed.has(id) && !this.#deferred?.has(id))) {
        this.#remove(id)
        removed.add(id)
      }
      this.#applyPeers(change)
      this.#reduced.doubtAll()
    }
    for (const id of removed) {
      this.#options.references.forget(id)
      this.#exchange?.setLenders(id, [])
    }
    if (change.isFull) {
      this.sessions.connected()
      this.onNewLeader()
    }
    // Notify only after the whole assignment is applied, because a decision about one service may depend on another.
    for (const id of [...listed, ...removed]) this.onServiceChange(id)
    for (const id of listed) this.#runtimes.get(id)?.failIfHopeless()
    // Abort requests only after the new slots are applied, so that their retries get other instances.
    if (change.unreachable?.length) this.#endRequestsOn(change.unreachable)
    this.#awaited.wake()
    this.packDormant(listed)
  }

  /** Replaces the runtimes of dormant services by small records. */
  packDormant(ids: Iterable<ServiceId> = this.#runtimes.keys()): void {
    const nowMs = this.#clock.nowMs()
    for (const id of ids) {
      const runtime = this.#runtimes.get(id)
      if (runtime === undefined || !isDormant(runtime, nowMs)) continue
      const isReportDue = this.#reports.isOpen(runtime) || this.#reduced.has(runtime)
      if (!isReportDue && this.#forgetIfIdle(runtime)) this.#dormant.add(runtime)
    }
  }

  /** Lists the dormant services that have had requests here. A new leader must learn their totals. */
  #listServedDormant(): readonly ServiceId[] {
    return this.#dormant.findIds(({ totals }) => totals !== undefined && totals.counts.total > 0)
  }

  #noteDeferred({ isFull, deferred, upserts, removals }: AssignmentChange): void {
    if (isFull) this.#deferred = new Set(deferred)
    for (const { definition } of upserts) this.#deferred?.delete(definition.id)
    for (const id of removals) this.#deferred?.delete(id)
  }

  #endRequestsOn(unreachable: NonNullable<AssignmentChange['unreachable']>): void {
    const ids = new Set(unreachable.map(({ instanceId }) => instanceId))
    const used: Pick<Slot, 'host' | 'port'>[] = [...(this.#exchange?.refuseSlotsOf(ids) ?? [])]
    for (const serviceId of new Set(unreachable.map(instance => instance.serviceId))) {
      const runtime = this.#runtimes.get(serviceId)
      if (runtime === undefined) continue
      for (const instance of runtime.machine.instanceStates()) {
        if (!ids.has(instance.instanceId)) continue
        if (instance.inUse > 0) used.push(instance)
        runtime.machine.eject(instance.instanceId, UNREACHABLE_EJECTION_MS, this.#clock.nowMs(), 'definite')
      }
      runtime.armTimer()
    }
    const byAddress = new Map(used.map(instance => [`${instance.host} ${instance.port}`, instance]))
    for (const { host, port } of byAddress.values()) this.#options.onInstanceUnreachable?.(host, port)
  }

  #applyPeers({ peers }: AssignmentChange): void {
    if (peers === undefined) return
    this.#exchange?.applyPeers(peers)
    this.#gossip?.applyPeers(peers)
  }

  /** Handles the suspension or resumption of a service. */
  onSuspension(id: ServiceId): void {
    const runtime = this.#runtimes.get(id)
    if (runtime !== undefined) runtime.suspension = this.#suspensionOf(id)
  }

  #suspensionOf(id: ServiceId): SuspensionRecord | undefined {
    const known = this.#options.findSuspension?.(id)
    return known?.suspended ? known : undefined
  }

  /** Returns whether the leader knows the service, and whether any of its instances is healthy. */
  statusOf(id: ServiceId): { readonly exists: boolean; readonly isHealthy: boolean } {
    if (this.#deferred?.has(id) || this.#dormant.has(id)) return { exists: true, isHealthy: false }
    const runtime = this.#runtimes.get(id)
    const exists = runtime?.summary !== undefined && !runtime.isRemoved
    return { exists, isHealthy: exists && (runtime.summary?.healthy ?? 0) > 0 }
  }

  /** Resolves to true as soon as `isReached` holds after an assignment, or to false on a timeout. */
  until(isReached: () => boolean, timeoutMs: number): Promise<boolean> {
    const isFull = this.#awaited.size >= ASSIGNMENT_LISTENERS_MAX
    return isFull ? Promise.resolve(isReached()) : this.#awaited.until(isReached, timeoutMs)
  }

  leaderLost(): void {
    this.sessions.lost()
    for (const runtime of this.#runtimes.values()) {
      runtime.machine.noteWaitingElsewhere(0)
      runtime.machine.endTest()
      runtime.serveNewestFirst(false)
      runtime.endRouteLimit()
      if (this.#reduced.mayReuse(runtime)) runtime.keepInUse()
    }
  }

  collectLoads(all: boolean, lagMs?: number): readonly ServiceLoadRow[] {
    if (all) for (const runtime of this.#runtimes.values()) if (!isUnused(runtime)) this.#reports.noteChange(runtime)
    const rows = this.#reports.collect(all, this.#clock.nowMs(), lagMs)
    if (all) for (const id of this.#listServedDormant()) rows.push(this.#dormant.figuresOf(id).loadRow(lagMs))
    // Ask for another report, because no further request may come.
    if (this.#reports.hasTraffic) this.#link?.noteLoadChange()
    return rows
  }

  markLoaded(): void {
    this.#reports.markLoaded()
  }

  collectUse(serviceIds: readonly ServiceId[]): readonly ServiceUseRow[] {
    return [...new Set([...serviceIds, ...this.#reduced.ids()])].map(id => useOf(id, this.#runtimes.get(id)))
  }

  collectReducedUse(): readonly ServiceUseRow[] {
    return this.#reduced.collect()
  }

  collectSlots(): readonly ServiceSlotsRow[] {
    // Report borrowed slots as our own, because their lenders may never attach to this leader.
    this.#exchange?.adoptAll()
    const used = [...this.#runtimes.values()].filter(runtime => !isUnused(runtime))
    const dormant = this.#listServedDormant().map(serviceId => ({ serviceId, instances: [] }))
    return [...used.map(runtime => runtime.slotsRow()), ...dormant]
  }

  collectNeeds(): readonly { definition: ServiceDefinition; sourceTokens: readonly SourceToken[] }[] {
    return [...this.#runtimes.values()].filter(runtime => runtime.isNeeded)
  }

  collectRelated(): readonly RouterId[] {
    return this.#exchange?.relatedRouterIds ?? []
  }

  collectReferences(all: boolean): readonly ReferenceRow[] {
    return this.#options.references.collect(all)
  }

  /** Counts a request that falls back from one service to an older version. */
  countFallback(from: ServiceId, target: ServiceRuntime): void {
    target.fallbacks.target += 1
    const source = this.get(from)
    if (source !== undefined) source.fallbacks.source += 1
  }

  dispose(): void {
    for (const runtime of this.#runtimes.values()) runtime.dispose()
  }

  #remove(id: ServiceId): void {
    this.#dormant.take(id)
    const runtime = this.#runtimes.get(id)
    if (runtime === undefined) return
    this.#apply(runtime, undefined)
    this.#forgetIfIdle(runtime)
  }

  /** Applies a service's assignment. @param service undefined if the service was removed */
  #apply(runtime: ServiceRuntime, service: ServiceLeases | undefined): void {
    const before = [...runtime.leases.values()]
    const hadSlots = before.length > 0 || runtime.hasLenders
    this.#reports.noteStartTrouble(runtime, Boolean(service?.summary.startTrouble))
    runtime.apply(service)
    for (const lease of before)
      if (!runtime.leases.has(lease.instanceId)) this.#options.onInstanceRetired(lease.host, lease.port)
    this.#reduced.observe(runtime)
    // Ask the leader again if requests are queued when the last instance or the service is removed. That is not
    // necessary while the first instance is still starting, because the leader already knows of the demand.
    const isTakenAway = (hadSlots && !runtime.hasLenders) || runtime.isRemoved
    if (isTakenAway && runtime.isNeeded) this.#link?.needService(runtime.definition, runtime.sourceTokens)
  }

  #forgetIfIdle(runtime: ServiceRuntime): boolean {
    if (runtime.isInUse) return false
    // A late event of a dropped runtime must not remove its successor.
    if (this.#runtimes.get(runtime.id) === runtime) this.#runtimes.delete(runtime.id)
    this.#maybeBusy.delete(runtime)
    this.#reduced.forget(runtime)
    if (this.#reports.close(runtime)) this.#link?.noteLoadChange()
    runtime.dispose()
    return true
  }
}
