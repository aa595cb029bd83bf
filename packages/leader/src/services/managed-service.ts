import {
  type Clocks,
  type InstanceId,
  type Millis,
  NO_ENTRIES,
  type RouterId,
  type ServiceId,
  type Writable,
  withEntry,
  withoutEntry,
} from '@waiter/base'
import { type ExternalMetricsRow, ServiceJournal, type ServiceProblem } from '@waiter/protocol'
import { isAskedFor, isOverMemory, type ServiceLearner, SickInstances } from '@waiter/scaling'
import type { InstanceRecord, ServiceRecord } from '@waiter/schedulers'
import {
  computeEffectiveDescription,
  isBypassService,
  type ServiceDefinition,
  type ServiceOverrides,
  type ServicesConfig,
  type Staleness,
  type StatedWorkers,
  type StatusPage,
} from '@waiter/services'
import { type ExpectedRouters, hashText, SlotLedger } from '@waiter/slots'
import { DecisionLog, type LoggedDecision } from './decision-log.ts'
import type { StartReview } from './examine-starts.ts'
import { type ExternalReport, nextReport } from './external-metrics.ts'
import { findFailing } from './find-failing.ts'
import type { Expired } from './instance-expiry.ts'
import { isSameDescription } from './is-same-description.ts'
import { statedWorkersOf } from './known-work.ts'
import { LenderLists } from './lender-lists.ts'
import { LostInstances } from './lost-instances.ts'
import type { Deletion, Removal } from './service-ending.ts'
import { ServiceInstances } from './service-instances.ts'
import { ServiceLoads } from './service-loads.ts'
import { ServiceNeeds } from './service-needs.ts'
import { ServiceObstacles } from './service-obstacles.ts'
import type { ServiceOwners, Standby, SuccessionView } from './service-owners.ts'
import { ServiceReferences } from './service-references.ts'
import { ServiceRouting } from './service-routing.ts'
import { ServiceScaler } from './service-scaler.ts'
import { StartWatch } from './start-watch.ts'
import type { StoredHandover } from './stored-handover.ts'
import { Subscribers } from './subscribers.ts'
import { isEnded, type TrackedInstance, trackInstance } from './tracked-instance.ts'
import { TrafficTotals } from './traffic-totals.ts'

/** Usage of a service, summed over all routers. */
export interface Usage {
  readonly outstanding: number
  readonly waiting: number
  readonly total: number
  readonly lastRequestMs: Millis
}

/**
 * The leader's state of one service, with derived views. It decides no number of instances and has no side effects.
 * State that one part of the leader decides stays in that part, and is only shown here: see `ServiceOwners`.
 */
export class ManagedService extends ServiceInstances {
  readonly id: ServiceId
  readonly definition: ServiceDefinition
  #isBypass: boolean
  #statedWorkers: StatedWorkers | undefined
  #queueLengthMax: number
  /** The overrides that this leader last applied to the definition, or null before it has applied any. */
  readonly appliedOverrides: ServiceOverrides | undefined | null = null
  /**
   * The number of outstanding requests above which a load report may bring the queued review of this service forward.
   * It is -1 while none has queued one. `ServiceReviewer` keeps it here, because every load report needs it.
   */
  reviewsLoadAbove = -1
  /** `hashText` of the id. */
  readonly hash: number
  readonly ledger: SlotLedger
  readonly subscribers: Subscribers = new Subscribers()
  readonly loads: ServiceLoads = new ServiceLoads()
  readonly lost: LostInstances = new LostInstances()
  readonly sick: SickInstances = new SickInstances()
  /** The routers from which each subscriber may borrow slots. */
  readonly lenders: LenderLists
  /** The load reported by each instance of a service whose clients bypass the routers. */
  readonly externalMetrics: ReadonlyMap<InstanceId, ExternalReport> = NO_ENTRIES
  readonly references: ServiceReferences = new ServiceReferences()
  readonly journal: ServiceJournal = new ServiceJournal()
  /** True from a request, or a start by its own policy or keys, until `Autoscaler` finds that only a hold or standby keeps it. */
  isInUse = true
  readonly traffic: TrafficTotals = new TrafficTotals()
  readonly requested: number = 0
  readonly routing: ServiceRouting = new ServiceRouting()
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
  readonly decisions: DecisionLog = new DecisionLog()
  readonly obstacles: ServiceObstacles = new ServiceObstacles()
  /** The time from which the idle timeout counts. */
  readonly lastModifiedMs: Millis
  /** When this leader last learned that a request began or ended. 0 if none has. */
  readonly lastUsedMs: Millis = 0
  readonly startWatch: StartWatch = new StartWatch(this)
  /** True once the scheduler has listed or created the service. The service cannot be scaled before that. */
  readonly isCreated: boolean = false
  /**
   * The number of instances for which the platform has found a node, including those that are not running yet. It
   * matters only if it exceeds the number of running instances.
   */
  readonly placed: number = 0
  /** The number of instances that may still have processes although they have failed or were told to stop. */
  readonly stopping: number = 0
  /** True while a scheduler call that changes the requested count is in flight. The next decision waits for it. */
  isScaling = false
  /** Set from the decision to delete the service until the scheduler has deleted it. */
  readonly deletion: Deletion | undefined
  readonly isQueueNearlyFull: boolean = false
  /** Counts the changes of the figures that are sent to routers. */
  #figuresRevision = 0
  #expiredNow: (Expired & { readonly revision: number; readonly failingRevision: number }) | undefined
  #gone: PromiseWithResolvers<void> | undefined
  readonly #owners: ServiceOwners<ManagedService> | undefined

  /** @param expected unattached routers that may still use the service; absent for a new service */
  constructor(
    definition: ServiceDefinition,
    nowMs: Millis,
    expected?: ExpectedRouters,
    owners?: ServiceOwners<ManagedService>,
  ) {
    super()
    this.#owners = owners
    this.id = definition.id
    this.hash = hashText(definition.id)
    this.ledger = new SlotLedger(expected)
    this.lenders = new LenderLists(this.ledger, this.subscribers)
    this.scaler = new ServiceScaler(nowMs)
    this.definition = definition
    this.#isBypass = isBypassService(definition.effective)
    this.#statedWorkers = statedWorkersOf(definition.effective)
    this.#queueLengthMax = definition.effective['max-queue-length']
    this.lastModifiedMs = nowMs
  }

  get #own(): Writable<ManagedService> {
    return this
  }

  /**
   * Applies changed overrides, and the detected presence of the default health check page.
   *
   * @returns false if the definition is unchanged
   */
  redefine(
    overrides: ServiceOverrides | undefined,
    config: ServicesConfig,
    statusPage: StatusPage | undefined,
  ): boolean {
    const { id, core, ...known } = this.definition
    const effective =
      overrides === this.appliedOverrides ? known.effective : computeEffectiveDescription(core, config, overrides)
    this.#own.appliedOverrides = overrides
    const isSame = isSameDescription(effective, known.effective)
    if (isSame && statusPage === known.statusPage) return false
    // The known description was parsed from JSON, which makes it smaller than a computed one.
    this.#own.definition = {
      id,
      core,
      effective: isSame ? known.effective : effective,
      ...(statusPage && { statusPage }),
    }
    this.#isBypass = isBypassService(effective)
    this.#statedWorkers = statedWorkersOf(effective)
    this.#queueLengthMax = effective['max-queue-length']
    this.change()
    return true
  }

  /** The workers that the description states, if `auto-tune` applies. */
  get statedWorkers(): StatedWorkers | undefined {
    return this.scaler.isChosen && this.scaler.policyName !== 'adaptive' ? undefined : this.#statedWorkers
  }

  /** The slots of one instance to plan with: `concurrency-level`, or fewer if `auto-tune` knows that. */
  get level(): number {
    const most = this.definition.effective['concurrency-level']
    return Math.min(most, this.learner?.level ?? this.#firstLevel ?? most)
  }

  /** The learner, if it may hold requests back. The requests of a session can use only one instance, and need all its slots. */
  get limitingLearner(): ServiceLearner | undefined {
    return this.definition.effective.affinity === undefined ? this.learner : undefined
  }

  /** The most slots that one instance gets now. This exceeds `level` for sessions, and while a higher level is tested. */
  get slotsEach(): number {
    const { affinity, 'concurrency-level': most } = this.definition.effective
    return affinity === undefined ? Math.min(most, this.learner?.slotsEach ?? this.#firstLevel ?? most) : most
  }

  /** The level that applies until there is a `learner`. */
  get #firstLevel(): number | undefined {
    return this.storedLevel?.level ?? (this.storedLevel?.isOutgrown ? undefined : this.statedWorkers?.count)
  }

  get standby(): Standby | undefined {
    return this.#owners?.standbys.get(this)
  }

  get successions(): ReadonlyMap<string, SuccessionView<ManagedService>> {
    return this.#owners?.successions.get(this) ?? NO_ENTRIES
  }

  get staleness(): Staleness | undefined {
    return this.#owners?.standings.get(this)?.staleness
  }

  get isWithdrawn(): boolean {
    return this.#owners?.standings.get(this)?.isWithdrawn === true
  }

  get hasOnlyDeletedTokens(): boolean {
    return this.#owners?.standings.get(this)?.hasOnlyDeletedTokens === true
  }

  noteCreated(): void {
    this.#own.isCreated = true
  }

  /** Applies the instance counts that the scheduler reports. */
  takeCounts(state: Omit<ServiceRecord, 'definition' | 'instances'>): void {
    this.expectRequested(state.requested)
    this.obstacles.setReported(state)
    this.#own.placed = state.placed ?? 0
    this.#own.stopping = state.stopping ?? 0
    this.#figuresRevision += 1
  }

  /** Notes the count that a call to the scheduler leads to. It applies until the scheduler's next report. */
  expectRequested(requested: number): void {
    if (requested === this.requested) return
    this.#own.requested = requested
    if (requested === 0) this.startWatch.startingSinceMs = 0
    this.#figuresRevision += 1
  }

  /** True if fewer instances run than are wanted, also if the scheduler has not taken the order yet. */
  get lacksInstances(): boolean {
    return this.staying().length < Math.max(this.requested, this.lastDecision?.to ?? 0)
  }

  get lastDecision(): LoggedDecision | undefined {
    return this.decisions.last
  }

  beginDeletion(deletion: Omit<Deletion, 'isStarted'>): void {
    this.#own.deletion = { ...deletion, isStarted: false }
    this.change()
  }

  /** Cancels the pending deletion of an idle service. @returns false if the deletion cannot be cancelled */
  revokeDeletion(): boolean {
    if (!this.deletion?.isRevocable || this.deletion.isStarted) return this.deletion === undefined
    this.#own.deletion = undefined
    this.change()
    return true
  }

  override beginRemoval(instanceId: InstanceId, removal: Removal): void {
    // Record that the service was healthy until now, so that earlier failures of other instances do not make it look
    // broken once it has scaled to zero.
    if (this.instances.get(instanceId)?.state === 'healthy') this.startWatch.noteHealthy(removal.sinceMs)
    super.beginRemoval(instanceId, removal)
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

  /** Drops the load of a dead router. Its clients will retry through another one, so the idle timeout starts again. */
  dropDeadLoad(routerId: RouterId, nowMs: Millis): void {
    if ((this.loads.of(routerId)?.outstanding ?? 0) > 0) this.#own.lastModifiedMs = nowMs
    this.loads.drop(routerId, nowMs)
  }

  /** Applies an instance's own load report. @returns false if the report is stale or the instance is not running */
  takeExternalMetrics(row: ExternalMetricsRow, clocks: Clocks): boolean {
    const record = this.instances.get(row.instanceId)
    if (record === undefined || isEnded(record)) return false
    const next = nextReport(this.externalMetrics.get(row.instanceId), row, clocks.wallMs())
    if (next === undefined) return false
    this.#own.externalMetrics = withEntry(this.externalMetrics, row.instanceId, next.report)
    if (next.isNews) this.noteUse(clocks.nowMs())
    return true
  }

  /** Records that requests have arrived or ended. */
  noteUse(nowMs: Millis): void {
    this.#own.lastModifiedMs = nowMs
    this.#own.lastUsedMs = nowMs
  }

  /** Returns how many requests have been sent to an instance and how many have ended, as reported to this leader. */
  progress(): { readonly begun: number; readonly ended: number } {
    const { total, outstanding, waiting } = this.usage()
    return { begun: total - waiting, ended: total - outstanding }
  }

  /** Replaces all instances with the scheduler's new listing. */
  listInstances(records: readonly InstanceRecord[], clocks: Clocks): void {
    const before = this.takeInstances()
    for (const record of records) this.journal.observe(record, before.get(record.instanceId)?.reported, this.definition)
    for (const record of records) this.#follow(trackInstance(record, clocks, before.get(record.instanceId)), clocks)
    this.lost.keepOnly(this.instances)
    for (const instanceId of before.keys()) if (!this.instances.has(instanceId)) this.sick.forget(instanceId)
  }

  /** Applies an instance's latest record. @param isFresh true if it started under this leader, unknown to any other */
  setInstance(record: InstanceRecord, clocks: Clocks, isFresh = false): void {
    const before = this.instances.get(record.instanceId)
    const message = record.state === 'killed' ? this.expiry.explain(record) : undefined
    this.journal.observe(message === undefined ? record : { ...record, message }, before?.reported, this.definition)
    this.journal.observeNow(record, before?.reported, clocks)
    const tracked = trackInstance(record, clocks, before)
    if (before?.healthyAtMs == null) this.scaler.noteStarted(tracked)
    if (before?.healthyAtMs != null && !isEnded(before) && record.state === 'failed' && isOverMemory(record))
      this.wasOutOfMemory = true
    this.#follow(tracked, clocks, isFresh)
  }

  #follow(record: TrackedInstance, clocks: Clocks, isFresh = false): void {
    this.startWatch.observe(record, clocks)
    this.track(record, isFresh)
    this.lost.observe(record.reported)
    if (!isEnded(record)) return
    this.sick.forget(record.instanceId)
    this.#own.externalMetrics = withoutEntry(this.externalMetrics, record.instanceId)
  }

  /**
   * Returns true if routers must be sent each other's queue lengths to enforce `max-queue-length`. That is the case
   * while the combined queue is at least half full, and for one more call, so that routers learn that it has shrunk.
   */
  observeWaiting(): boolean {
    const wasNearlyFull = this.isQueueNearlyFull
    this.#own.isQueueNearlyFull = this.loads.waiting * 2 >= this.#queueLengthMax
    return wasNearlyFull || this.isQueueNearlyFull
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
    const revision = this.instancesRevision
    const { failingRevision } = this.loads
    const isKnown = known?.revision === revision && known.failingRevision === failingRevision
    if (isKnown && nowMs < known.nextMs) return known
    const { ids, nextMs } = this.expiry.find({
      instances: this.reachable(),
      nowMs,
      instanceExpiryMins: this.definition.effective['instance-expiry-mins'],
      failing: findFailing(this, suspectAfterFailures, nowMs),
    })
    this.#expiredNow = { ids, nextMs, revision, failingRevision }
    return this.#expiredNow
  }

  /** Changes whenever something that is sent to routers does. */
  get revision(): number {
    return this.instancesRevision + this.#figuresRevision + this.obstacles.revision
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
