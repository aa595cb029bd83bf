import { assert, type InstanceId } from '@waiter/base'
import { type EjectionKind, InstanceEntry } from '../balancing/instance-entry.ts'
import { PinnedQueues } from '../queue/pinned-queues.ts'
import type { QueuedRequest, QueueFailure, ServiceFailure } from '../queue/queued-request.ts'
import { type Place, RequestQueue } from '../queue/request-queue.ts'
import { type GateLimit, RouteGate } from '../queue/route-gate.ts'
import type { AssignedInstance, ReleaseStatus, Slot } from '../slot.ts'
import type { EjectionReport } from './advice.ts'
import type { BorrowedInstance } from './borrowed-instance.ts'
import { InstancePool, type InstancePoolOptions } from './instance-pool.ts'

/** The settings of a service's reservation machine. */
export interface ReservationMachineOptions extends InstancePoolOptions {
  /** The limit on queued requests (`max-queue-length`). Further requests are rejected. */
  readonly maxQueueLength: number
}

/** A router whose own slots take a request from its queue at least this often serves its newest requests alone. */
const SELF_SUFFICIENT_MS = 50

/** The slot counts of one service, summed over all its instances. */
export interface ReservationCounts {
  /** Slots of assigned instances. */
  readonly slotsAssigned: number
  /** The slots in use, including those of instances that the leader has withdrawn but that still run requests. */
  readonly slotsInUse: number
  /** Slots that a `reserve` could take now. */
  readonly slotsAvailable: number
  readonly waiting: number
  readonly ejectedInstanceIds: readonly InstanceId[]
}

/** An instance that this router has ejected, because requests failed there or a user asked for it. */
export interface Suspicion {
  readonly instanceId: InstanceId
  readonly untilMs: number
  readonly consecutiveFailures: number
}

/** One instance as `/state` shows it. */
export interface InstanceSlotState extends Slot {
  readonly isUsable: boolean
  readonly consecutiveFailures: number
  readonly ejectedUntilMs: number | null
  /** Other routers advise against the instance until this time. */
  readonly doubtedUntilMs: number | null
}

const QUEUE_TIMEOUT: QueueFailure = { kind: 'queue-timeout' }

/**
 * Decides which request of one service goes to which instance, inside one router.
 *
 * With a free slot, `reserve` and `release` are synchronous and allocate nothing. Without one, requests wait in order;
 * whatever frees a slot serves them at once. The caller keeps one timer, set to `wakeAtMs`, which calls `expire`.
 *
 * Invariant outside of calls: while a request waits that no limit holds, no slot is available.
 */
export class ReservationMachine {
  /** Undefined for a service without sessions. Change these queues only through the machine. */
  readonly pinned: PinnedQueues | undefined
  readonly #pool: InstancePool
  readonly #queue: RequestQueue = new RequestQueue()
  /** Undefined while there is neither a limit on routes nor a window. */
  #gate: RouteGate | undefined
  #maxQueueLength: number
  #waitingElsewhere = 0
  #failure: QueueFailure | undefined
  #isServing = false
  /** When one of this router's slots last went to a request that had waited. */
  #servedAtMs = Number.NEGATIVE_INFINITY
  /** The latest time that any caller has passed in. */
  #nowMs: number = Number.NEGATIVE_INFINITY

  constructor(options: ReservationMachineOptions) {
    this.pinned = options.hasSessions ? new PinnedQueues() : undefined
    this.#pool = new InstancePool(options)
    this.#maxQueueLength = options.maxQueueLength
  }

  /**
   * Grants a slot if one is free and no request is waiting. Otherwise it returns undefined, and the caller should
   * `enqueue`.
   *
   * @param keepsTurn if true, round-robin gives the next request the same instance
   */
  reserve(nowMs: number, keepsTurn = false): Slot | undefined {
    if (!this.#queue.isEmpty || this.#failure !== undefined) return undefined
    let slot = this.#pool.take(keepsTurn)
    if (slot === undefined && nowMs >= this.#pool.nextReadmitMs) {
      this.#pool.readmitDue(nowMs)
      slot = this.#pool.take(keepsTurn)
    }
    slot?.noteBegin(nowMs)
    return slot
  }

  /** Returns true if the limit of its route holds a new request. The caller must then `enqueue` it, and not `reserve`. */
  holds(request: QueuedRequest): boolean {
    return this.#gate?.mayHold(request, 0) === true && this.#gate.isClosed(this.#nowMs)
  }

  /** Sets or ends the limit on some routes, or the window on all (rules G1 to G4, G6). */
  limitRoutes(limit: GateLimit | undefined, nowMs: number): void {
    this.#setLimit(limit, nowMs)
    this.serveHeld(nowMs)
  }

  #setLimit(limit: GateLimit | undefined, nowMs: number): void {
    if (limit !== undefined) this.#gate ??= new RouteGate(this.#queue)
    this.#gate?.setLimit(limit, nowMs)
    if (limit === undefined) this.#gate = undefined
  }

  /** Lets held requests pass. Call it when a request has stopped counting against the limit without a `release`. */
  serveHeld(nowMs: number): void {
    this.#nowMs = nowMs
    this.#serve()
  }

  /** Records how long a client waited before it gave up (rule N4). */
  noteLeft(waitedMs: number): void {
    this.#queue.order.noteLeft(waitedMs)
  }

  /** The average of the times that `noteLeft` has recorded. */
  get leaveMs(): number | undefined {
    return this.#queue.order.leaveMs
  }

  /** Returns true if a request that gets its slot after this wait is a patient one (rule N4). */
  isPatient(waitedMs: number): boolean {
    return this.#queue.order.isPatient(waitedMs)
  }

  /** Like `reserve`, for a request that is pinned to an instance. */
  reservePinned(instanceId: InstanceId, nowMs: number): Slot | undefined {
    const entry = this.#pool.entries.get(instanceId)
    if (!entry?.hasPinnedSlot || this.pinned?.has(instanceId)) return undefined
    this.#pool.takePinned(entry)
    entry.noteBegin(nowMs)
    return entry
  }

  /** Grants a free slot of this specific instance, for work that is already running there. */
  reserveOn(instanceId: InstanceId): Slot | undefined {
    const entry = this.#pool.entries.get(instanceId)
    if (entry === undefined || !this.#pool.takeFrom(entry)) return undefined
    entry.noteBegin(this.#nowMs)
    return entry
  }

  /**
   * Ends one grant. A slot that becomes free goes to the head of the queue before this returns.
   *
   * @param latencyMs the response time; negative if it is unknown, and `Infinity` if the response was a failure
   */
  release(slot: Slot, status: ReleaseStatus, nowMs: number, latencyMs = -1): void {
    assert(slot instanceof InstanceEntry && slot.inUse > 0, 'a slot is released once for each grant')
    this.#nowMs = nowMs
    this.#recordStatus(slot, status, nowMs, latencyMs)
    if (status === 'success-async') {
      slot.noteEnd(true, nowMs)
      return
    }
    this.#pool.giveBack(slot)
    if (status !== 'unused') slot.noteEnd(status === 'success' || status === 'instance-busy', nowMs)
    if (!this.#queue.isEmpty || this.pinned !== undefined || this.#gate !== undefined) this.#serve()
  }

  /** Counts a failure of the instance now, and leaves the grant in use. Release it later as `unused`. */
  noteFailure(slot: Slot, nowMs: number): void {
    assert(slot instanceof InstanceEntry && slot.inUse > 0, 'only a slot in use can fail')
    this.#nowMs = nowMs
    this.#recordStatus(slot, 'instance-error', nowMs, -1)
    slot.noteEnd(false, nowMs)
    this.#serve()
  }

  /**
   * Queues a request for a slot.
   *
   * @param deadlineMs when the request fails with `queue-timeout`
   * @param priority higher priorities are served first, and equal ones in order of arrival
   * @param sinceMs when the request began to wait, for the comparison with requests of other routers
   * @param flow the key from `flowOf`; flows of one priority are served in turns
   * @returns why the request was refused, or undefined if it was accepted (it may have been granted already)
   */
  enqueue(request: QueuedRequest, deadlineMs: number, priority = 0, sinceMs = 0, flow = 0): QueueFailure | undefined {
    const place = { deadlineMs, priority, sinceMs, flow }
    if (request.pinnedTo !== undefined) return this.#enqueuePinned(request, request.pinnedTo, place, false)
    if (this.#failure !== undefined) return this.#failure
    this.#queue.order.advance(sinceMs)
    const queue = this.#gate?.mayHold(request, priority) ? this.#gate.held : this.#queue
    if (this.waiting + this.#waitingElsewhere < this.#maxQueueLength) {
      queue.push(request, place)
      this.#serve()
      return undefined
    }
    const refusal: QueueFailure = { kind: 'queue-full', maxQueueLength: this.#maxQueueLength }
    const surplus = this.#gate?.held.surplusFor(place, request.share) ?? this.#queue.surplusFor(place, request.share)
    if (surplus === undefined) return refusal
    this.cancel(surplus)
    queue.push(request, place)
    surplus.failed(refusal)
    if (this.#gate !== undefined) this.#serve()
    return undefined
  }

  #enqueuePinned(request: QueuedRequest, to: InstanceId, place: Place, isForeign: boolean): QueueFailure | undefined {
    assert(this.pinned !== undefined, 'only a service with sessions has pinned requests')
    const maxQueueLength = this.#maxQueueLength
    if (!isForeign && this.pinned.lengthOf(to) >= maxQueueLength) return { kind: 'queue-full', maxQueueLength }
    this.pinned.push(request, to, place, isForeign)
    this.#serve()
    return undefined
  }

  /** Removes a request from the queue. Returns false if it was already granted or failed. */
  cancel(request: QueuedRequest): boolean {
    return this.#queue.remove(request) || this.#gate?.held.remove(request) || this.pinned?.remove(request) === true
  }

  /** Returns the queued requests that are not pinned, the oldest of a flow first, so that the caller can move them. */
  queuedRequests(): readonly QueuedRequest[] {
    return this.#queue.all().concat(this.#gate?.held.all() ?? [])
  }

  /** Removes the head of the queue without calling it back, so that it can be served with a borrowed slot. */
  takeNextRequest(nowMs: number = this.#nowMs, pinnedTo?: InstanceId): QueuedRequest | undefined {
    this.#queue.order.advance(nowMs)
    for (;;) {
      const request = pinnedTo === undefined ? this.#queue.shiftOwn() : this.pinned?.shift(pinnedTo, true)
      if (request === undefined || request.link.deadlineMs > nowMs) return request
      request.failed(QUEUE_TIMEOUT)
    }
  }

  /** Returns the next local requests, at most `countMax`. This router asks lenders for slots for them. */
  nextRequests(countMax: number, nowMs: number = this.#nowMs): readonly QueuedRequest[] {
    this.#queue.order.advance(nowMs)
    return this.#queue.first(countMax)
  }

  /**
   * Returns true if this router should borrow no slots now (rule P17). With the newest first, every arrival would be news
   * for the lenders, and those messages would take the CPU that an overloaded service needs.
   */
  isSelfSufficient(nowMs: number): boolean {
    return this.isNewestFirst && nowMs < this.#servedAtMs + SELF_SUFFICIENT_MS
  }

  /**
   * Queues another router's request for a local slot. It may be granted before this returns. At its deadline it is
   * dropped silently, because its own router handles the timeout.
   */
  enqueueForeign(request: QueuedRequest, place: Place): void {
    if (request.pinnedTo === undefined) this.#queue.pushForeign(request, place)
    else this.#enqueuePinned(request, request.pinnedTo, place, true)
    this.#serve()
  }

  /**
   * Returns when the oldest queued request began to wait, among local requests and those of other routers that
   * `isOther` accepts. Returns undefined if there is none, and -Infinity if requests of another token (a different
   * `flow`) are waiting and may be served next.
   */
  oldestSinceMs(flow: number, isOther: (request: QueuedRequest) => boolean): number | undefined {
    return this.#queue.oldestSinceMs(flow, isOther)
  }

  /**
   * Counts a request that runs on a borrowed slot in this router's own slot usage, because the lending router may have
   * stopped counting it. Call `release` on the returned slot when the request ends.
   */
  adopt(instance: BorrowedInstance): Slot {
    const entry = this.#pool.adopt(instance)
    entry.noteBegin(this.#nowMs)
    return entry
  }

  /**
   * Applies a new assignment. Instances that are missing from it are retired: they get no new requests, and are counted
   * until their slots are released. An assignment with at least one slot clears a failure set by `fail`.
   *
   * @param limit replaces the limit on routes in the same step, so that no request sees only half of the change
   */
  update(assignment: readonly AssignedInstance[], nowMs: number, limit?: GateLimit): void {
    this.#nowMs = nowMs
    this.#setLimit(limit, nowMs)
    const wasCold = this.#pool.entries.size === 0
    this.#pool.assign(assignment, nowMs)
    if (wasCold && assignment.length > 0) this.#queue.order.warmSinceMs = nowMs
    if (this.#pool.slotsAssigned > 0) this.#failure = undefined
    this.#serve()
  }

  /**
   * Restores the slots that were withdrawn while in use, until the next `update`. Call it when there is no leader. This
   * is safe, because no other router can get such a slot before this one has acknowledged that it is free.
   */
  keepInUse(): void {
    this.#pool.keepInUse()
    this.#serve()
  }

  /** Ends the test of an instance (rule E9). Call it when there is no leader, because nobody else would end it. */
  endTest(): void {
    this.#pool.endTest()
  }

  /** Ejects an instance for a while; `suspected` spares the last usable one. Returns false for an unknown instance. */
  eject(instanceId: InstanceId, periodMs: number, nowMs: number, kind: EjectionKind = 'suspected'): boolean {
    const entry = this.#pool.entries.get(instanceId)
    if (entry === undefined) return false
    this.#nowMs = nowMs
    this.#pool.eject(entry, kind, nowMs + periodMs)
    this.#serve()
    return true
  }

  /**
   * Replaces all ejection reports of other routers about this service's instances. A reported instance becomes the last
   * choice, and is ejected if enough routers agree. Advice never ejects most of the instances (rules V1–V5).
   */
  advise(reports: readonly EjectionReport[], nowMs: number): void {
    this.#nowMs = nowMs
    this.#pool.advise(reports, nowMs)
    this.#serve()
  }

  /**
   * Handles the timer: readmits instances, serves requests, then fails those that are past their deadline.
   *
   * @returns the new `wakeAtMs`
   */
  expire(nowMs: number): number {
    this.#nowMs = nowMs
    this.#pool.readmitDue(nowMs)
    this.#serve()
    const due = this.#queue.due(nowMs).concat(this.#gate?.held.due(nowMs) ?? [], this.pinned?.due(nowMs) ?? [])
    const tickets = due.map(request => request.link.ticket)
    due.forEach((request, index) => {
      // Check the ticket, because an earlier callback may have completed this request, or even queued it again.
      if (request.link.ticket === tickets[index] && this.cancel(request)) request.failed(QUEUE_TIMEOUT)
    })
    if (this.#gate !== undefined) this.#serve()
    this.#queue.settleDeadlines()
    this.#gate?.held.settleDeadlines()
    this.pinned?.settleDeadlines()
    return this.wakeAtMs
  }

  /** When `expire` must be called, or `Infinity` if nothing is due. This may be too early, but is never too late. */
  get wakeAtMs(): number {
    let wakeAtMs = Math.min(this.#queue.earliestDeadlineMs, this.#pool.nextReadmitMs)
    if (this.#gate !== undefined) wakeAtMs = Math.min(wakeAtMs, this.#gate.wakeAtMs(this.#nowMs))
    return this.pinned === undefined ? wakeAtMs : Math.min(wakeAtMs, this.pinned.earliestDeadlineMs)
  }

  /** Fails all queued and new requests because no instance can serve, until an `update` assigns a slot. */
  fail(failure: ServiceFailure): void {
    this.#failure = { kind: 'service-failure', failure }
    this.#serve()
  }

  /** Clears the failure that `fail` has set. */
  clearFailure(): void {
    this.#failure = undefined
    this.#serve()
  }

  /**
   * Applies changed settings. Running and queued requests are unaffected, and a new concurrency level takes effect with
   * the next assignment.
   */
  configure(
    settings: Partial<Pick<ReservationMachineOptions, 'loadBalancing' | 'maxQueueLength' | 'concurrencyLevel'>>,
  ): void {
    if (settings.concurrencyLevel !== undefined) this.#pool.setConcurrencyLevel(settings.concurrencyLevel)
    if (settings.loadBalancing !== undefined) this.#pool.setLoadBalancing(settings.loadBalancing)
    if (settings.maxQueueLength !== undefined) this.#maxQueueLength = settings.maxQueueLength
  }

  /** True while each flow serves its newest request first. Pinned requests stay in order (rule Q10). */
  get isNewestFirst(): boolean {
    return this.#queue.order.isNewestFirst
  }

  set isNewestFirst(isNewestFirst: boolean) {
    this.#queue.order.isNewestFirst = isNewestFirst
  }

  /** Sets how many requests for the service are queued at other routers, because the queue limit is cluster-wide. */
  noteWaitingElsewhere(count: number): void {
    this.#waitingElsewhere = count
  }

  /** The number of requests that are queued at other routers, as last reported. */
  get waitingElsewhere(): number {
    return this.#waitingElsewhere
  }

  /** The number of requests at other routers that are waiting to borrow a slot from this one. */
  get waitingForeign(): number {
    return this.#queue.foreignLength
  }

  /** True if the latency passed to `release` is used. Otherwise the caller need not measure it. */
  get wantsLatency(): boolean {
    return this.#pool.wantsLatency
  }

  /** The number of locally queued requests that are not pinned, including the held ones. */
  get waiting(): number {
    return this.#queue.length + this.held
  }

  /** The number of requests that the limit of their route holds. */
  get held(): number {
    return this.#gate === undefined ? 0 : this.#gate.held.length
  }

  /** Requests in flight, including those on retired instances. */
  get slotsInUse(): number {
    return this.#pool.slotsInUse
  }

  /** Slots that a `reserve` could take now. */
  get slotsAvailable(): number {
    return this.#pool.slotsAvailable
  }

  counts(): ReservationCounts {
    const { slotsAssigned, slotsInUse, slotsAvailable, ejected } = this.#pool
    const ejectedInstanceIds = [...ejected].filter(entry => !entry.isRetired).map(entry => entry.instanceId)
    return { slotsAssigned, slotsInUse, slotsAvailable, waiting: this.waiting, ejectedInstanceIds }
  }

  /** Returns the in-flight requests of each busy instance. A router sends these with its acknowledgements. */
  inUseByInstance(): Map<InstanceId, number> {
    const inUse = new Map<InstanceId, number>()
    for (const entry of this.#pool.entries.values()) if (entry.inUse > 0) inUse.set(entry.instanceId, entry.inUse)
    return inUse
  }

  /** Returns true if the instance has refused a connection since its last successful request. */
  hasRefused(instanceId: InstanceId): boolean {
    return (this.#pool.entries.get(instanceId)?.refusalCount ?? 0) > 0
  }

  /** Returns the assigned instances with so many consecutive failures that the leader must know of them. */
  suspectInstances(): readonly InstanceId[] {
    return [...this.#pool.suspects].map(entry => entry.instanceId)
  }

  /**
   * Returns the ejections to share with other routers (rule V6). Those for refused connections are too short to share.
   */
  suspicions(): readonly Suspicion[] {
    const found: Suspicion[] = []
    for (const { instanceId, isRetired, suspectedUntilMs, consecutiveFailures } of this.#pool.ejected)
      if (!isRetired && suspectedUntilMs > 0) found.push({ instanceId, untilMs: suspectedUntilMs, consecutiveFailures })
    return found
  }

  /** A counter that changes whenever the result of `suspicions` changes. */
  get suspicionVersion(): number {
    return this.#pool.suspicionVersion
  }

  /** Returns how long an instance has had requests without responding to any, or undefined if it has none. */
  unansweredMs(instanceId: InstanceId, nowMs: number): number | undefined {
    const entry = this.#pool.entries.get(instanceId)
    if (entry === undefined || entry.inUse === 0 || entry.unansweredSinceMs === Number.POSITIVE_INFINITY)
      return undefined
    return Math.max(0, nowMs - entry.unansweredSinceMs)
  }

  /** Returns the state of each instance, for display only. */
  instanceStates(): readonly InstanceSlotState[] {
    return [...this.#pool.entries.values()].map(entry => ({
      instanceId: entry.instanceId,
      host: entry.host,
      port: entry.port,
      slots: entry.slots,
      inUse: entry.inUse,
      startedAtMs: entry.startedAtMs,
      isExpired: entry.isExpired,
      isRetired: entry.isRetired,
      isUsable: entry.isUsable,
      consecutiveFailures: entry.consecutiveFailures,
      ejectedUntilMs: entry.isEjected ? Math.max(entry.suspectedUntilMs, entry.definiteUntilMs) : null,
      doubtedUntilMs: entry.isDoubted ? entry.doubtedUntilMs : null,
    }))
  }

  #recordStatus(entry: InstanceEntry, status: ReleaseStatus, nowMs: number, latencyMs: number): void {
    switch (status) {
      case 'unused':
        return
      case 'instance-busy':
        this.#pool.observe(entry, Number.POSITIVE_INFINITY)
        this.#pool.recordBusy(entry, nowMs)
        return
      case 'instance-error':
        this.#pool.observe(entry, Number.POSITIVE_INFINITY)
        this.#pool.recordFailure(entry, 'suspected', nowMs)
        return
      case 'connect-failed':
        this.#pool.observe(entry, Number.POSITIVE_INFINITY)
        this.#pool.recordFailure(entry, 'definite', nowMs)
        return
      default:
        this.#pool.observe(entry, latencyMs)
        this.#pool.clearFailures(entry, nowMs)
    }
  }

  #grant(request: QueuedRequest, entry: InstanceEntry): void {
    entry.noteBegin(this.#nowMs)
    request.granted(entry)
  }

  /** Answers one pinned request whose instance has a free slot. Returns false if there is none. */
  #servePinned(pinned: PinnedQueues): boolean {
    for (const instanceId of pinned.instanceIds()) {
      const entry = this.#pool.entries.get(instanceId)
      if (!entry?.hasPinnedSlot) continue
      const request = pinned.shift(instanceId, false)!
      if (request.link.deadlineMs <= this.#nowMs) request.failed(QUEUE_TIMEOUT)
      else {
        this.#pool.takePinned(entry)
        this.#grant(request, entry)
      }
      return true
    }
    return false
  }

  /**
   * Grants or fails queued requests for as long as possible. Callbacks may re-enter any method: the state is consistent
   * before each callback, and only the outermost call serves, so that chains of grants do not grow the stack.
   */
  #serve(): void {
    if (this.#isServing) return
    this.#isServing = true
    this.#queue.order.advance(this.#nowMs)
    try {
      for (;;) {
        if (this.pinned !== undefined && this.#servePinned(this.pinned)) continue
        if (this.#failure !== undefined) {
          // Fail only local requests. Other routers know of the service's failure too, and their requests stay queued
          // in case it ends.
          const request = this.#queue.shiftOwn() ?? this.#gate?.held.shiftOwn()
          if (request === undefined) return
          request.failed(this.#failure)
          continue
        }
        // Only one request passes between two grants, so that the next choice knows what is in flight.
        const hasPassed = this.#gate?.passOne(this.#nowMs)
        if (this.#pool.slotsAvailable === 0) {
          if (hasPassed) continue
          return
        }
        const request = this.#queue.shift()
        if (request === undefined) return
        this.#servedAtMs = this.#nowMs
        if (request.link.deadlineMs <= this.#nowMs) request.failed(QUEUE_TIMEOUT)
        else this.#grant(request, this.#pool.take()!)
      }
    } finally {
      this.#isServing = false
    }
  }
}
