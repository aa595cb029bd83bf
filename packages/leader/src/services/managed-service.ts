import {
  type Clocks,
  type InstanceId,
  type Millis,
  NO_ENTRIES,
  NO_MEMBERS,
  type ServiceId,
  withEntry,
  withMember,
  withoutEntry,
  withoutMember,
} from '@waiter/base'
import {
  type ExternalMetricsRow,
  ServiceJournal,
  type ServiceProblem,
  type SuccessionRequest,
  type SuccessionState,
} from '@waiter/protocol'
import {
  type Handover,
  IN_ORDER,
  isAskedFor,
  isOverMemory,
  type Overtaking,
  type QueueOrder,
  type ServiceLearner,
  SickInstances,
} from '@waiter/scaling'
import type { InstanceRecord, ServiceRecord } from '@waiter/schedulers'
import {
  type EffectiveDescription,
  isBypassService,
  type ServiceDefinition,
  type ServiceOverrides,
  type Staleness,
  type StatedWorkers,
  type StatusPage,
} from '@waiter/services'
import { type ExpectedRouters, hashText, SlotLedger } from '@waiter/slots'
import { DecisionLog, type LoggedDecision } from './decision-log.ts'
import type { StartReview } from './examine-starts.ts'
import { findFailing } from './find-failing.ts'
import { type Expired, InstanceExpiry } from './instance-expiry.ts'
import { isSameDescription } from './is-same-description.ts'
import { statedWorkersOf } from './known-work.ts'
import { LenderLists } from './lender-lists.ts'
import { LostInstances } from './lost-instances.ts'
import type { Deletion, Removal } from './service-ending.ts'
import { ServiceLoads } from './service-loads.ts'
import { ServiceNeeds } from './service-needs.ts'
import { ServiceObstacles } from './service-obstacles.ts'
import { ServiceReferences } from './service-references.ts'
import { ServiceScaler } from './service-scaler.ts'
import type { Standby } from './standby.ts'
import { StartWatch } from './start-watch.ts'
import { findStaying, type Lingering, type Staying } from './staying-instances.ts'
import type { StoredHandover } from './stored-handover.ts'
import { Subscribers } from './subscribers.ts'
import { forgetEnded, isEnded, type TrackedInstance, trackInstance } from './tracked-instance.ts'
import { TrafficTotals } from './traffic-totals.ts'

/** How many ended instances are kept per service for display to users. */
const FAILED_MAX = 10
const KILLED_MAX = 12

/** Usage of a service, summed over all routers. */
export interface Usage {
  readonly outstanding: number
  readonly waiting: number
  readonly total: number
  readonly lastRequestMs: Millis
}

/** What all parts may use of a `Succession`, the rollout of one version over another. */
interface SuccessionView {
  readonly request: SuccessionRequest
  readonly predecessor: ManagedService | undefined
  readonly isPending: boolean
  readonly isWithdrawable: boolean
  readonly isWithdrawn: boolean
  describe(): SuccessionState
  takeHandover(): Handover | undefined
}

/** The leader's state of one service, with derived views. This class makes no decisions and has no side effects. */
export class ManagedService {
  readonly id: ServiceId
  #definition: ServiceDefinition
  #isBypass: boolean
  #statedWorkers: StatedWorkers | undefined
  #queueLengthMax: number
  /** The overrides that this leader last applied to the definition, or null before it has applied any. */
  appliedOverrides: ServiceOverrides | undefined | null = null
  /**
   * The number of outstanding requests above which a load report may bring the queued review of this service forward.
   * It is -1 while no load report has queued a review.
   */
  reviewsLoadAbove = -1
  /** Whether the service was dormant at its last review. It is true before the first one. */
  wasDormant = true
  /** `hashText` of the id. */
  readonly hash: number
  readonly ledger: SlotLedger
  /** What the ledger's instances were derived from. Only `shareInstances` uses it. */
  sharedFrom: { readonly expired: Expired; readonly key: string } | undefined
  /** The only instance that gets requests, if it has only one slot. */
  soleInstanceId: InstanceId | undefined
  readonly subscribers: Subscribers = new Subscribers()
  readonly loads: ServiceLoads = new ServiceLoads()
  readonly lost: LostInstances = new LostInstances()
  readonly sick: SickInstances = new SickInstances()
  /** The routers from which each subscriber may borrow slots. */
  readonly lenders: LenderLists
  #instances = new Map<InstanceId, TrackedInstance>()
  #removals: ReadonlyMap<InstanceId, Removal> = NO_ENTRIES
  /** Instances that started under this leader, so no earlier leader has assigned them. */
  #fresh: ReadonlySet<InstanceId> = NO_MEMBERS
  readonly #expiry = new InstanceExpiry()
  /** The load reported by each instance of a service whose clients bypass the routers. */
  externalMetrics: ReadonlyMap<InstanceId, ExternalMetricsRow & { readonly receivedAtMs: Millis }> = NO_ENTRIES
  readonly references: ServiceReferences = new ServiceReferences()
  readonly journal: ServiceJournal = new ServiceJournal()
  /** Set by the leader when no token refers to the service any more. */
  staleness: Staleness | undefined
  isWithdrawn = false
  /** True if all tokens of the service are deleted. It then gets no further instance. */
  hasOnlyDeletedTokens = false
  /** True from a request, or a start by its own policy or keys, until nothing but a hold or standby would keep it. */
  isInUse = true
  readonly traffic: TrafficTotals = new TrafficTotals()
  /** The rollouts in which this service replaces an older version. Only `SuccessionController` changes it. */
  successions: ReadonlyMap<string, SuccessionView> = NO_ENTRIES
  #requested = 0
  /** Only `updateQueueOrder` changes these two. Routers get the second, which includes `overtaking`. */
  queueOrder: QueueOrder = IN_ORDER
  isNewestFirst = false
  /** Each scaling decision renews it. */
  overtaking: Overtaking | undefined = undefined
  /** True while routers are told to spread the requests. Only `updateSpread` changes it. */
  isSpread = false
  readonly needs: ServiceNeeds = new ServiceNeeds()
  readonly scaler: ServiceScaler
  /** The learned limits on the service's slots and instances. Only `feedLearner` changes them. */
  learner: ServiceLearner | undefined
  /**
   * The level that the store has or is about to get. Under a new leader, it applies until there is a `learner`. Only
   * `StoredLevels` changes it.
   */
  storedLevel: StoredHandover | undefined
  /** True from a kill for memory until `feedLearner` has told the learner. */
  wasOutOfMemory = false
  /** True once upgraded connections or event streams were seen to occupy workers. Only `followSockets` changes it. */
  hasBlockingSockets = false
  /** Set while the last instance is on standby. Only `StandbyKeeper` changes it. */
  standby: Standby | undefined
  readonly decisions: DecisionLog = new DecisionLog()
  readonly obstacles: ServiceObstacles = new ServiceObstacles()
  lastModifiedMs: Millis
  /** When this leader last learned that a request began or ended. 0 if none has. */
  lastUsedMs: Millis = 0
  readonly startWatch: StartWatch = new StartWatch(this)
  /** True once the scheduler has listed or created the service. The service cannot be scaled before that. */
  isCreated = false
  /**
   * The number of instances for which the platform has found a node, including those that are not running yet. It
   * matters only if it exceeds the number of running instances.
   */
  placed = 0
  /** The number of instances that may still have processes although they have failed or were told to stop. */
  stopping = 0
  /** True while a scheduler call that changes the requested count is in flight. The next decision waits for it. */
  isScaling = false
  /** The pending deletion. It is set from the decision to delete until the scheduler has deleted the service. */
  #deletion: Deletion | undefined
  #isQueueNearlyFull = false
  /** Revision counters that invalidate caches: one for the instances, and one for all data that is sent to routers. */
  #instancesRevision = 0
  #revision = 0
  #stayingNow: Staying | undefined
  #expiredNow: (Expired & { readonly revision: number; readonly failingRevision: number }) | undefined
  #gone: PromiseWithResolvers<void> | undefined

  /** @param expected unattached routers that may still use the service; absent for a new service */
  constructor(definition: ServiceDefinition, nowMs: Millis, expected?: ExpectedRouters) {
    this.id = definition.id
    this.hash = hashText(definition.id)
    this.ledger = new SlotLedger(expected)
    this.lenders = new LenderLists(this.ledger, this.subscribers)
    this.scaler = new ServiceScaler(nowMs)
    this.#definition = definition
    this.#isBypass = isBypassService(definition.effective)
    this.#statedWorkers = statedWorkersOf(definition.effective)
    this.#queueLengthMax = definition.effective['max-queue-length']
    this.lastModifiedMs = nowMs
  }

  get definition(): ServiceDefinition {
    return this.#definition
  }

  /**
   * Applies changed overrides, and the detected presence of the default health check page.
   *
   * @returns false if the definition is unchanged
   */
  redefine(effective: EffectiveDescription, statusPage: StatusPage | undefined): boolean {
    const { id, core, ...known } = this.#definition
    const isSame = isSameDescription(effective, known.effective)
    if (isSame && statusPage === known.statusPage) return false
    // The known description was parsed from JSON, which makes it smaller than a computed one.
    this.#definition = { id, core, effective: isSame ? known.effective : effective, ...(statusPage && { statusPage }) }
    this.#isBypass = isBypassService(effective)
    this.#statedWorkers = statedWorkersOf(effective)
    this.#queueLengthMax = effective['max-queue-length']
    this.#change()
    return true
  }

  /** The workers that the description states, if `auto-tune` applies. */
  get statedWorkers(): StatedWorkers | undefined {
    return this.scaler.isChosen && this.scaler.policyName !== 'adaptive' ? undefined : this.#statedWorkers
  }

  /** The slots of one instance to plan with: `concurrency-level`, or fewer if `auto-tune` knows that. */
  get level(): number {
    const most = this.#definition.effective['concurrency-level']
    return Math.min(most, this.learner?.level ?? this.#firstLevel ?? most)
  }

  /** The learner, if it may hold requests back. The requests of a session can use only one instance, and need all its slots. */
  get limitingLearner(): ServiceLearner | undefined {
    return this.#definition.effective.affinity === undefined ? this.learner : undefined
  }

  /** The most slots that one instance gets now. This exceeds `level` for sessions, and while a higher level is tested. */
  get slotsEach(): number {
    const { affinity, 'concurrency-level': most } = this.#definition.effective
    return affinity === undefined ? Math.min(most, this.learner?.slotsEach ?? this.#firstLevel ?? most) : most
  }

  /** The level that applies until there is a `learner`. */
  get #firstLevel(): number | undefined {
    return this.storedLevel?.level ?? (this.storedLevel?.isOutgrown ? undefined : this.statedWorkers?.count)
  }

  get instances(): ReadonlyMap<InstanceId, TrackedInstance> {
    return this.#instances
  }

  get removals(): ReadonlyMap<InstanceId, Removal> {
    return this.#removals
  }

  isFresh(instanceId: InstanceId): boolean {
    return this.#fresh.has(instanceId)
  }

  /** Instances that a user wants replaced. */
  get expireRequests(): ReadonlySet<InstanceId> {
    return this.#expiry.requests
  }

  /** The current revision of the service's secrets, if it is known. Instances with another one expire. */
  get secretsRevision(): number | undefined {
    return this.#expiry.secretsRevision
  }

  set secretsRevision(revision: number | undefined) {
    this.#expiry.secretsRevision = revision
    this.#change()
  }

  get requested(): number {
    return this.#requested
  }

  set requested(requested: number) {
    if (requested === this.#requested) return
    this.#requested = requested
    if (requested === 0) this.startWatch.startingSinceMs = 0
    this.#changeFigures()
  }

  /** True if fewer instances run than are wanted, also if the scheduler has not taken the order yet. */
  get lacksInstances(): boolean {
    return this.staying().length < Math.max(this.#requested, this.lastDecision?.to ?? 0)
  }

  get lastDecision(): LoggedDecision | undefined {
    return this.decisions.last
  }

  get deletion(): Deletion | undefined {
    return this.#deletion
  }

  set deletion(deletion: Deletion | undefined) {
    this.#deletion = deletion
    this.#change()
  }

  /** Cancels the pending deletion of an idle service. @returns false if the deletion cannot be cancelled */
  revokeDeletion(): boolean {
    if (this.deletion?.isRevocable && !this.deletion.isStarted) this.deletion = undefined
    return this.deletion === undefined
  }

  /** Starts removing an instance: it is withdrawn from the routers, then stopped. */
  beginRemoval(instanceId: InstanceId, removal: Removal): void {
    // Record that the service was healthy until now, so that earlier failures of other instances do not make it look
    // broken once it has scaled to zero.
    if (this.#instances.get(instanceId)?.state === 'healthy') this.startWatch.noteHealthy(removal.sinceMs)
    this.#removals = withEntry(this.#removals, instanceId, removal)
    this.#change()
  }

  changeRemoval(removal: Removal, changes: Pick<Removal, 'stay' | 'isHurried'>): void {
    const { stay, isHurried } = removal
    Object.assign(removal, changes)
    if (removal.stay !== stay || removal.isHurried !== isHurried) this.#change()
  }

  /** Ends a removal because the instance is needed again or has already stopped. */
  endRemoval(instanceId: InstanceId): void {
    this.#removals = withoutEntry(this.#removals, instanceId)
    this.#change()
  }

  requestExpiry(instanceId: InstanceId): void {
    this.#expiry.request(instanceId)
    this.#change()
  }

  /** Lets an instance that has grown near its `mem` expire. @returns the reason if it does so now */
  expireForMemory(record: TrackedInstance, nowMs: Millis): string | undefined {
    const reason = this.#expiry.considerMemory(record, this.#instances.values(), nowMs)
    if (reason !== undefined) this.#change()
    return reason
  }

  /** Returns why Waiter itself has decided to replace an instance, if it has. */
  explainExpiry(instanceId: InstanceId): string | undefined {
    return this.#expiry.reasonOf(instanceId)
  }

  /** Records that a value that is sent to routers has changed. */
  #changeFigures(): void {
    this.#revision += 1
  }

  /** Records a change of the instances or their pending removals. Routers must be notified of it too. */
  #change(): void {
    this.#changeFigures()
    this.#instancesRevision += 1
    this.#stayingNow = undefined
  }

  /** Resolves when the service is deleted. */
  get gone(): Promise<void> {
    this.#gone ??= Promise.withResolvers()
    return this.#gone.promise
  }

  resolveGone(): void {
    this.#gone ??= Promise.withResolvers()
    this.#gone.resolve()
  }

  /** Records that requests have arrived or ended. */
  noteUse(nowMs: Millis): void {
    this.lastModifiedMs = nowMs
    this.lastUsedMs = nowMs
  }

  /** Returns how many requests have been sent to an instance and how many have ended, as reported to this leader. */
  progress(): { readonly begun: number; readonly ended: number } {
    const { total, outstanding, waiting } = this.usage()
    return { begun: total - waiting, ended: total - outstanding }
  }

  /** Replaces all instances with the scheduler's new listing. */
  listInstances(records: readonly InstanceRecord[], clocks: Clocks): void {
    const before = this.#instances
    this.#instances = new Map()
    this.#change()
    for (const record of records) this.journal.observe(record, before.get(record.instanceId)?.reported, this.definition)
    for (const record of records) this.#follow(trackInstance(record, clocks, before.get(record.instanceId)), clocks)
    this.lost.keepOnly(this.#instances)
    for (const instanceId of before.keys()) if (!this.#instances.has(instanceId)) this.sick.forget(instanceId)
  }

  /** Applies an instance's latest record. @param isFresh true if it started under this leader, unknown to any other */
  setInstance(record: InstanceRecord, clocks: Clocks, isFresh = false): void {
    if (isFresh) this.#fresh = withMember(this.#fresh, record.instanceId)
    const before = this.#instances.get(record.instanceId)
    const message = record.state === 'killed' ? this.#expiry.explain(record) : undefined
    this.journal.observe(message === undefined ? record : { ...record, message }, before?.reported, this.definition)
    this.journal.observeNow(record, before?.reported, clocks)
    const tracked = trackInstance(record, clocks, before)
    if (before?.healthyAtMs == null) this.scaler.noteStarted(tracked)
    if (before?.healthyAtMs != null && !isEnded(before) && record.state === 'failed' && isOverMemory(record))
      this.wasOutOfMemory = true
    this.#follow(tracked, clocks)
  }

  #follow(record: TrackedInstance, clocks: Clocks): void {
    this.#change()
    this.startWatch.observe(record, clocks)
    this.#instances.set(record.instanceId, record)
    this.lost.observe(record.reported)
    if (isEnded(record)) {
      this.#removals = withoutEntry(this.#removals, record.instanceId)
      this.#fresh = withoutMember(this.#fresh, record.instanceId)
      this.#expiry.forget(record.instanceId)
      this.sick.forget(record.instanceId)
      this.externalMetrics = withoutEntry(this.externalMetrics, record.instanceId)
      forgetEnded(this.#instances, record.state, record.state === 'failed' ? FAILED_MAX : KILLED_MAX)
    }
  }

  get #staying(): Staying {
    this.#stayingNow ??= findStaying(this.#instances, this.#removals)
    return this.#stayingNow
  }

  staying(): readonly TrackedInstance[] {
    return this.#staying.all
  }

  reachable(): readonly TrackedInstance[] {
    return this.#staying.reachable
  }

  get lingering(): readonly Lingering[] {
    return this.#staying.lingering
  }

  /** The number of healthy instances that users see. */
  get healthyWithLingering(): number {
    return this.#staying.healthyWithLingering
  }

  get isAnyEvacuating(): boolean {
    return this.#staying.isAnyEvacuating
  }

  get healthyCount(): number {
    return this.#staying.healthy
  }

  /** Removals that have not lowered the scheduler's requested count yet. */
  get pendingRemovals(): number {
    let count = 0
    for (const [instanceId, removal] of this.removals)
      if (!removal.isStopping && this.instances.get(instanceId)?.reported.hostContact !== 'given-up') count += 1
    return count
  }

  /** Drops the removals of instances that no longer exist. */
  dropObsoleteRemovals(): void {
    for (const instanceId of this.#removals.keys()) if (!this.#instances.has(instanceId)) this.endRemoval(instanceId)
  }

  /**
   * Returns true if routers must be sent each other's queue lengths to enforce `max-queue-length`. That is the case
   * while the combined queue is at least half full, and for one more call, so that routers learn that it has shrunk.
   */
  observeWaiting(): boolean {
    const wasNearlyFull = this.#isQueueNearlyFull
    this.#isQueueNearlyFull = this.loads.waiting * 2 >= this.#queueLengthMax
    return wasNearlyFull || this.#isQueueNearlyFull
  }

  get isQueueNearlyFull(): boolean {
    return this.#isQueueNearlyFull
  }

  usage(): Usage {
    const { waiting, total } = this.loads
    let { outstanding, lastRequestMs } = this.loads
    if (this.#isBypass) {
      // The clients of this service bypass the routers, which see only the requests that wait for it to start.
      outstanding = waiting
      for (const row of this.externalMetrics.values()) {
        outstanding += row.activeRequests
        lastRequestMs = Math.max(lastRequestMs, row.lastRequestMs)
      }
    }
    return { outstanding, waiting, total, lastRequestMs }
  }

  /** Returns true if a request is in flight, waiting or announced. */
  isAskedFor(nowMs: Millis): boolean {
    const { expectsRequestUntilMs } = this.needs
    return isAskedFor({ outstanding: this.usage().outstanding, expectsRequestUntilMs, nowMs })
  }

  /** Returns the instances that must be replaced, and when the next one expires. */
  expired(nowMs: Millis, suspectAfterFailures: number): Expired {
    const known = this.#expiredNow
    const revision = this.#instancesRevision
    const { failingRevision } = this.loads
    const isKnown = known?.revision === revision && known.failingRevision === failingRevision
    if (isKnown && nowMs < known.nextMs) return known
    const { ids, nextMs } = this.#expiry.find({
      instances: this.reachable(),
      nowMs,
      instanceExpiryMins: this.definition.effective['instance-expiry-mins'],
      failing: findFailing(this, suspectAfterFailures, nowMs),
    })
    this.#expiredNow = { ids, nextMs, revision, failingRevision }
    return this.#expiredNow
  }

  /** Applies the instance counts that the scheduler reports. */
  setRequested(state: Omit<ServiceRecord, 'definition' | 'instances'>): void {
    const { requested, placed = 0, stopping = 0 } = state
    this.requested = requested
    this.obstacles.setReported(state)
    this.placed = placed
    this.stopping = stopping
    this.#changeFigures()
  }

  /** Changes whenever something that is sent to routers does. */
  get revision(): number {
    return this.#revision + this.obstacles.revision
  }

  /** The diagnosis of instance starts from the last review. */
  get starts(): StartReview {
    return this.startWatch.diagnosis
  }

  /** The reason why no instance of the service can start. */
  get problem(): ServiceProblem | null {
    return this.starts.problem
  }

  /** True if some instances are running but all additional ones fail to start. */
  get hasFailingStarts(): boolean {
    return this.starts.failing !== null
  }
}
