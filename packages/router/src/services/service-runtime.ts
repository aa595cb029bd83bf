import { type Clock, type InstanceId, NO_ENTRIES, type ServiceId, type Writable, withEntry } from '@waiter/base'
import type {
  InstanceLease,
  RouteOrders,
  Routing,
  ServiceLeases,
  ServiceLoadRow,
  ServiceSlotsRow,
  ServiceSummary,
  SourceToken,
} from '@waiter/protocol'
import type { BackendProtocol } from '@waiter/proxy'
import type { ServiceDefinition, SuspensionRecord } from '@waiter/services'
import {
  type BorrowedInstance,
  BorrowedSlot,
  type EjectionConfig,
  type EjectionReport,
  type QueuedRequest,
  type ReleaseStatus,
  ReservationMachine,
  type ServiceFailure,
  type SharedService,
  type Slot,
} from '@waiter/slots'
import { isTuned, ServiceRoutes } from '../routes/service-routes.ts'
import { InstanceLoads } from './instance-loads.ts'
import { OpenTunnels } from './open-tunnels.ts'
import { ServiceCounts, type ServiceTotals } from './service-counts.ts'
import { ServiceSessions } from './service-sessions.ts'
import { UnreportedRequests } from './unreported-requests.ts'
import { WakeTimer } from './wake-timer.ts'

/** The minimum interval between repeated start requests for a service. Each one carries the whole definition. */
export const NEED_REPEAT_MS = 1_000
const NO_TOKENS: readonly SourceToken[] = []

/** The events that a runtime sends to its table. */
export interface RuntimeListener {
  /** Called when a request has begun or ended. */
  onTraffic(runtime: ServiceRuntime): void
  /** Called when another value of the load report has changed. */
  onLoadChange(runtime: ServiceRuntime): void
  /** Called when a request ends on an instance whose slots were revoked or reduced. */
  onReducedUse(runtime: ServiceRuntime): void
  /** Called when the set of queued requests has changed. */
  onQueueChange(runtime: ServiceRuntime): void
  /** Called when a request ends on a slot that was borrowed from another router. */
  onBorrowedRelease(slot: BorrowedSlot, status: ReleaseStatus, latencyMs: number): void
  /** Called when the set of locally ejected instances has changed. */
  onSuspicions(runtime: ServiceRuntime): void
  /** Called when this router begins to count a request on a borrowed slot as its own. */
  onAdopted(runtime: ServiceRuntime): void
}

export type Assigned = Pick<ServiceLeases, 'summary' | 'routeOrders' | 'routing'>

export interface RuntimeOptions {
  readonly ejection: EjectionConfig
  readonly listener: RuntimeListener
  /** The random number generator for `random` load balancing. */
  readonly random: { next(): number; below(bound: number): number }
  readonly clock: Clock
}

/**
 * One service's state on this router: the state machine that queues requests and gives them slots, the leader's latest
 * slot assignment, and counters. It owns the one timer that the state machine needs.
 */
export class ServiceRuntime extends ServiceCounts implements SharedService {
  readonly id: ServiceId
  readonly machine: ReservationMachine
  /** Undefined unless the service has `affinity`. */
  readonly sessions: ServiceSessions | undefined
  readonly instanceLoads: InstanceLoads = new InstanceLoads()
  /** The scheduled calls that run on instances. `ScheduledCalls` limits their number. */
  #calls: string[] | undefined
  readonly leases: ReadonlyMap<InstanceId, InstanceLease> = NO_ENTRIES
  /** See `ServiceLeases`. The router only passes it on to the next leader. */
  readonly soleInstance: InstanceLease | undefined
  /** Undefined unless the service has `auto-tune` and the policy `adaptive`. */
  readonly routes: ServiceRoutes | undefined
  readonly tunnels: OpenTunnels = new OpenTunnels()
  /** The table sets this while the service is suspended: its requests are refused. */
  suspension: SuspensionRecord | undefined
  readonly definition: ServiceDefinition
  /** A copy from the definition, which a request then need not read. */
  readonly backendProto: BackendProtocol
  /** The tokens of the last queued request. */
  sourceTokens: readonly SourceToken[] = NO_TOKENS
  readonly summary: ServiceSummary | undefined
  #routeOrders: RouteOrders | undefined
  readonly routing: Routing | undefined
  /** When the last client request arrived, by the monotonic clock. */
  lastArrivalMs: number = Number.NEGATIVE_INFINITY
  /** `BackendFields` caches here the header lines that it adds to the service's requests. */
  requestLines:
    | {
        readonly identity: unknown
        readonly mode: string
        readonly via: string
        readonly lines: string
        readonly isAfterLoopback: boolean
        readonly secrets: { readonly password: string; readonly afterLoopback: string; readonly afterOthers: string }
      }
    | undefined
  /** When the router last asked the leader for this service while it had no assignment. */
  #neededAtMs: number = Number.NEGATIVE_INFINITY
  /** True once the leader has removed the service. The runtime is dropped when its last request ends. */
  readonly isRemoved: boolean = false
  /** True once the table has dropped this runtime. A later request for the service needs a new one. */
  readonly isDisposed: boolean = false
  /** True while the table has it among the services that may be busy. This spares a request the look-up there. */
  mayBeBusy = false
  /** True if other routers have slots of this service. */
  readonly hasLenders: boolean = false
  /** Undefined until the service gets a `no-wake` request. */
  readonly unreported: UnreportedRequests | undefined
  readonly #listener: RuntimeListener
  readonly #clock: Clock
  #timer: WakeTimer | undefined
  #hadWaiters = false
  #suspicionVersion = 0
  #refusal: ServiceFailure | undefined

  constructor(definition: ServiceDefinition, options: RuntimeOptions, totals?: ServiceTotals) {
    super(options.clock.nowMs(), totals)
    this.id = definition.id
    this.definition = definition
    this.backendProto = definition.effective['backend-proto']
    this.#listener = options.listener
    this.#clock = options.clock
    this.sessions = definition.effective.affinity === undefined ? undefined : new ServiceSessions()
    this.routes = isTuned(definition.effective, undefined) ? new ServiceRoutes() : undefined
    this.machine = new ReservationMachine({
      hasSessions: this.sessions !== undefined,
      loadBalancing: definition.effective['load-balancing'],
      concurrencyLevel: definition.effective['concurrency-level'],
      ejection: options.ejection,
      maxQueueLength: definition.effective['max-queue-length'],
      prng: options.random,
    })
    if (totals?.leaveMs !== undefined) this.machine.noteLeft(totals.leaveMs)
  }

  get #own(): Writable<ServiceRuntime> {
    return this
  }

  /** Undefined if this router has had nothing to count. */
  get totals(): ServiceTotals | undefined {
    return this.readTotals(this.machine.leaveMs)
  }

  /** What the leader has assigned, apart from the definition and from what concerns instances. */
  get assigned(): Assigned {
    return { summary: this.summary!, routeOrders: this.#routeOrders, routing: this.routing }
  }

  /** Counts an incoming request. */
  accept(nowMs: number = this.#clock.nowMs()): void {
    this.counts.total += 1
    this.addOutstanding(1, nowMs)
    if (this.counts.total === 1) this.#listener.onQueueChange(this)
    this.retries.deposit()
    this.lastRequestMs = this.#clock.wallMs()
    this.#own.isRemoved = false
    this.#listener.onTraffic(this)
  }

  /** Counts the end of an accepted request, regardless of its outcome. */
  finish(nowMs: number = this.#clock.nowMs()): void {
    this.addOutstanding(-1, nowMs)
    this.#listener.onTraffic(this)
  }

  /** Counts the start (1) or the end (-1) of a request that belongs to one of the instance's sessions. */
  countSession(instanceId: InstanceId, change: 1 | -1): void {
    this.sessions?.count(instanceId, change, this.#clock.nowMs())
    if (!this.isRemoved) this.#listener.onLoadChange(this)
  }

  /** Counts the start (1) or the end (-1) of a scheduled call on an instance. */
  countCall(name: string, change: 1 | -1): void {
    this.#calls ??= []
    if (change === 1) this.#calls.push(name)
    else this.#calls.splice(this.#calls.indexOf(name), 1)
    if (!this.isRemoved) this.#listener.onLoadChange(this)
  }

  /** Lists the requests that wait for one of the instances that `isWanted` accepts. */
  pinnedRequests(isWanted: (instanceId: InstanceId) => boolean): readonly QueuedRequest[] {
    const { pinned } = this.machine
    if (pinned === undefined) return []
    return [...pinned.instanceIds()].filter(isWanted).flatMap(id => pinned.first(id, Number.POSITIVE_INFINITY))
  }

  #notePinnedWaiting(count: number): void {
    if (count > 0 || this.pinnedWaiting > 0) this.#listener.onQueueChange(this)
    if (count === this.pinnedWaiting) return
    this.addOutstanding(0, this.#clock.nowMs())
    this.pinnedWaiting = count
    if (!this.isRemoved) this.#listener.onLoadChange(this)
  }

  openUnreported(): UnreportedRequests {
    this.#own.unreported ??= new UnreportedRequests(() => this.#listener.onLoadChange(this))
    return this.#own.unreported
  }

  /** The queued requests that ask for an instance. */
  get demanding(): number {
    return this.machine.waiting - (this.unreported?.listWaiting().length ?? 0)
  }

  /** Marks the service as in use when a client polls an asynchronous request or uses a WebSocket. */
  touch(): void {
    this.lastRequestMs = this.#clock.wallMs()
    this.#listener.onLoadChange(this)
  }

  /** Adds load that is no arrival, such as an asynchronous request that this router takes over. `finish` ends it. */
  addOpenRequest(): void {
    this.addOutstanding(1, this.#clock.nowMs())
    this.#listener.onLoadChange(this)
  }

  /** Keeps a request outstanding, and its slot in use, while the instance continues to work after the response. */
  keepAsync(slot: Slot): void {
    this.counts.async += 1
    this.instanceLoads.countAsync(slot.instanceId, 1, this.#clock.nowMs())
    this.#listener.onLoadChange(this)
    // Mark only a local slot as asynchronous. A borrowed slot stays in use anyway until it is returned to its lender.
    if (!(slot instanceof BorrowedSlot)) this.machine.release(slot, 'success-async', this.#clock.nowMs())
  }

  /** Ends an asynchronous request, and releases its slot. */
  endAsync(slot: Slot, status: 'success' | 'instance-error'): void {
    this.counts.async -= 1
    this.instanceLoads.countAsync(slot.instanceId, -1, this.#clock.nowMs())
    this.counts[status === 'success' ? 'successful' : status] += 1
    this.finish()
    this.release(slot, status)
  }

  /** Records progress on a long body, or a late answer. The instance may be too busy for health checks, but it is not hung. */
  noteProgress(instanceId: InstanceId): void {
    this.instanceLoads.noteProgress(instanceId, this.#clock.nowMs())
    this.#listener.onLoadChange(this)
  }

  /** Releases a slot to the next queued request, or returns it to the router that lent it. */
  release(slot: Slot, status: ReleaseStatus, nowMs: number = this.#clock.nowMs(), latencyMs = -1): void {
    if (slot instanceof BorrowedSlot) {
      // A held request must pass first, so that it can reuse the slot.
      this.#serveHeld()
      this.#listener.onBorrowedRelease(slot, status, latencyMs)
      this.armTimer()
    } else this.#releaseOwn(slot, status, nowMs, latencyMs)
  }

  /**
   * Keeps the slot of an abandoned request in use while the instance still works on it. A failure is recorded
   * immediately, so that other requests avoid the instance. For a borrowed slot, the lender learns of the failure when
   * the slot is returned.
   *
   * @returns the status with which the slot must be released later
   */
  keepAbandoned(slot: Slot, status: ReleaseStatus, nowMs: number): ReleaseStatus {
    this.#listener.onLoadChange(this)
    if (status !== 'instance-error' || slot instanceof BorrowedSlot) return status
    this.machine.noteFailure(slot, nowMs)
    this.armTimer()
    return 'unused'
  }

  #releaseOwn(slot: Slot, status: ReleaseStatus, nowMs: number, latencyMs: number): void {
    const { waiting } = this.machine
    this.machine.release(slot, status, nowMs, latencyMs)
    this.#tellOfGrants(waiting)
    if (slot.isRetired || slot.inUse >= slot.slots) this.#listener.onReducedUse(this)
    this.armTimer()
  }

  /** Takes back a slot that was lent to another router. */
  giveBack(slot: Slot, status: ReleaseStatus, latencyMs = -1): void {
    this.#releaseOwn(slot, status, this.#clock.nowMs(), latencyMs)
    this.#listener.onLoadChange(this)
  }

  /** Lends a slot to another router. */
  lend(slot: Slot): BorrowedInstance {
    this.#listener.onLoadChange(this)
    const { instanceId, host, port, startedAtMs, isExpired } = slot
    const lease = this.leases.get(instanceId)
    return {
      instanceId,
      host,
      port,
      startedAtMs,
      expired: isExpired,
      extraPorts: lease?.extraPorts ?? [],
      logDirectory: lease?.logDirectory ?? null,
    }
  }

  adopt(instance: BorrowedInstance): Slot {
    const slot = this.machine.adopt(instance)
    this.#listener.onAdopted(this)
    return slot
  }

  /** Returns the lease of a slot's instance, whether the slot is local or borrowed. */
  leaseOf(slot: Slot): InstanceLease | undefined {
    if (!(slot instanceof BorrowedSlot)) return this.leases.get(slot.instanceId)
    return { ...slot.instance, slots: 1, expired: slot.isExpired }
  }

  /** Ejects an instance for a period. Returns false if it is not assigned to this router. */
  eject(instanceId: InstanceId, periodMs: number): boolean {
    const { waiting } = this.machine
    const isKnown = this.machine.eject(instanceId, periodMs, this.#clock.nowMs())
    this.#tellOfGrants(waiting)
    this.armTimer()
    return isKnown
  }

  /** Replaces the full list of ejections that other routers report for this service. */
  advise(reports: readonly EjectionReport[]): void {
    const { waiting } = this.machine
    this.machine.advise(reports, this.#clock.nowMs())
    this.#tellOfGrants(waiting)
    this.armTimer()
  }

  /**
   * Applies the leader's assignment: the instances, their slots, and whether the service can start at all.
   *
   * @param assignment undefined if the leader has removed the service
   */
  apply(assignment: ServiceLeases | undefined): void {
    const { waiting } = this.machine
    const { definition = this.definition, leases = [], summary, routeOrders: orders, routing } = assignment ?? {}
    const described = definition.effective['load-balancing']
    this.#own.isRemoved = assignment === undefined
    this.#own.hasLenders = summary !== undefined && summary.healthy > 0 && Boolean(assignment?.lenderIds?.length)
    this.#own.soleInstance = assignment?.soleInstance
    this.#own.definition = definition
    this.#own.backendProto = definition.effective['backend-proto']
    this.#own.summary = summary
    this.#routeOrders = orders
    this.#own.routing = routing
    this.sessions?.apply(assignment?.sessionInstances ?? [])
    this.machine.configure({
      loadBalancing:
        routing?.isSpread && described === (this.sessions ? 'round-robin' : 'oldest') ? 'spread' : described,
      concurrencyLevel: definition.effective['concurrency-level'],
      maxQueueLength: definition.effective['max-queue-length'],
    })
    this.#own.leases = NO_ENTRIES
    for (const lease of leases) this.#own.leases = withEntry(this.leases, lease.instanceId, lease)
    const nowMs = this.#clock.nowMs()
    this.#own.routes = isTuned(definition.effective, orders) ? (this.routes ?? new ServiceRoutes()) : undefined
    this.machine.update(leases, nowMs, this.routes?.follow(orders, nowMs))
    if (this.#refusal !== undefined) this.machine.fail(this.#refusal)
    else if (!summary?.problem) this.machine.clearFailure()
    this.#tellOfGrants(waiting)
    this.armTimer()
    if (leases.length === 0 && !this.hasLenders && !this.isInUse) this.#trim()
    this.#neededAtMs = Number.NEGATIVE_INFINITY
  }

  /** Notes that a request waits while there is no instance. Returns true if the leader must be asked for one. */
  noteNeed(sourceTokens: readonly SourceToken[]): boolean {
    const nowMs = this.#clock.nowMs()
    if (this.sourceTokens === sourceTokens && nowMs < this.#neededAtMs + NEED_REPEAT_MS) return false
    this.sourceTokens = sourceTokens
    // No start request is needed: the request will borrow a slot, and the next load report informs the leader.
    if (this.hasLenders) return false
    this.#neededAtMs = nowMs
    return true
  }

  /** Frees what only requests need, because a service may stay known for long without an instance. */
  #trim(): void {
    this.requestLines = undefined
    this.outcomes.trim()
    this.routes?.trim()
    if (this.machine.wakeAtMs !== Number.POSITIVE_INFINITY) return
    this.#timer?.dispose()
    this.#timer = undefined
  }

  /**
   * Lets queued requests reuse the slots that the leader had revoked but that are still in use here. It is meant for
   * the time without a leader.
   */
  keepInUse(): void {
    const { waiting } = this.machine
    this.machine.keepInUse()
    this.#tellOfGrants(waiting)
    this.armTimer()
  }

  /** Sets the order of the queue. After a change, lenders must learn which requests are next. */
  serveNewestFirst(isNewestFirst: boolean): void {
    if (isNewestFirst === this.machine.isNewestFirst) return
    this.machine.isNewestFirst = isNewestFirst
    this.#listener.onQueueChange(this)
  }

  /** Ends the limit on routes and a slow start. Call it when there is no leader, because nobody else would end them. */
  endRouteLimit(): void {
    if (this.routes === undefined) return
    const { waiting } = this.machine
    this.routes.dropOrders(this.#clock.nowMs())
    this.machine.limitRoutes(undefined, this.#clock.nowMs())
    this.#tellOfGrants(waiting)
    this.armTimer()
  }

  /** Reports an answer whose request stays open, such as a stream. Its route may have room for a held request now. */
  noteEarlyAnswer(): void {
    this.#listener.onTraffic(this)
    if (this.machine.held > 0) this.armTimer()
  }

  #serveHeld(): void {
    if (this.machine.held === 0) return
    const { waiting } = this.machine
    this.machine.serveHeld(this.#clock.nowMs())
    this.#tellOfGrants(waiting)
  }

  /** Reports that queued requests got slots. Otherwise the leader would consider their instances idle and stop one. */
  #tellOfGrants(waitingBefore: number): void {
    if (this.machine.waiting < waitingBefore) this.#listener.onLoadChange(this)
  }

  /**
   * Fails the queued requests if no instance can start. Call it after the other handlers of an update, so that the
   * requests can first move to another version of their token.
   */
  failIfHopeless(): void {
    const problem = this.summary?.problem
    if (problem) this.machine.fail({ code: problem.key, message: problem.message, details: problem.details })
    this.armTimer()
  }

  /** Refuses current and future queued requests, because this process is stopping. */
  refuseWaiting(reason: ServiceFailure): void {
    this.#refusal = reason
    this.machine.fail(reason)
    for (const request of this.pinnedRequests(() => true))
      if (this.machine.cancel(request)) request.failed({ kind: 'service-failure', failure: reason })
    this.armTimer()
  }

  get isAskedFor(): boolean {
    return this.counts.total > 0 || this.unreported !== undefined
  }

  /** True if this router or another one has slots of this service. */
  get isAwake(): boolean {
    return this.leases.size > 0 || this.hasLenders
  }

  /** True while this router has requests, or other routers use slots that it has lent. */
  get isInUse(): boolean {
    return this.counts.outstanding > 0 || this.machine.slotsInUse > 0 || Boolean(this.unreported?.size)
  }

  /** True if requests are queued and this router has no instance of the service. */
  get isNeeded(): boolean {
    return this.leases.size === 0 && this.demanding > 0
  }

  /** True if the next load report can wait: no request waits, has failed or was given up, and the load is near the reported one. */
  get isSteady(): boolean {
    return this.leases.size > 0 && this.machine.waiting === 0 && this.isNearReported
  }

  /** Discards the news of routes that a former leader has missed, because the next one would take them for recent. */
  forgetRouteNews(): void {
    if (this.wasReported) this.routes?.take(this.#clock.nowMs())
  }

  loadRow(lagMs = 0, servicesInUse = 0): ServiceLoadRow {
    const nowMs = this.#clock.nowMs()
    this.routes?.noteLag(lagMs, servicesInUse)
    return {
      serviceId: this.id,
      waiting: this.demanding,
      ...this.report(this.machine.waiting, nowMs, lagMs),
      ...(this.routes !== undefined && { routes: this.routes.take(nowMs), timings: this.routes.takeTimings(nowMs) }),
      ...(this.#calls?.[0] !== undefined && { runningCall: this.#calls[0] }),
      instances: this.instanceLoads.read(this.machine, this.sessions, nowMs),
    }
  }

  slotsRow(): ServiceSlotsRow {
    return {
      serviceId: this.id,
      ...(this.soleInstance && { soleInstanceId: this.soleInstance.instanceId }),
      instances: this.machine
        .instanceStates()
        .map(({ instanceId, slots, inUse, isRetired }) => ({ instanceId, slots: isRetired ? 0 : slots, inUse })),
    }
  }

  /**
   * Call this after every change to the queue. It notifies the listener, and sets the timer to the machine's next
   * wake-up (a deadline, or the end of an ejection).
   */
  armTimer(): void {
    this.#serveHeld()
    if (this.machine.pinned !== undefined) this.#notePinnedWaiting(this.machine.pinned.length)
    if (this.machine.waiting > 0 || this.#hadWaiters) {
      this.#hadWaiters = this.machine.waiting > 0
      this.#listener.onQueueChange(this)
    }
    const { wakeAtMs, suspicionVersion } = this.machine
    if (suspicionVersion !== this.#suspicionVersion) {
      this.#suspicionVersion = suspicionVersion
      this.#listener.onSuspicions(this)
    }
    if (wakeAtMs === Number.POSITIVE_INFINITY) return
    this.#timer ??= new WakeTimer(this.#clock, this.#expire.bind(this))
    this.#timer.wakeBy(wakeAtMs)
  }

  #expire(): void {
    const { waiting } = this.machine
    this.machine.expire(this.#clock.nowMs())
    this.#tellOfGrants(waiting)
    this.armTimer()
  }

  dispose(): void {
    this.#own.isDisposed = true
    this.#timer?.dispose()
  }
}
