import { assert, type RouterId, type ServiceId } from '@waiter/base'
import {
  type ClusterView,
  type ExternalMetricsRow,
  type InstanceCounts,
  notLeader,
  type RecordedDemand,
  type ReferenceRow,
  type RouterState,
  type ServiceLoadRow,
  type ServiceUseRow,
  type ServiceView,
  type SourceToken,
  type SuccessionRequest,
} from '@waiter/protocol'
import { limitOfCapacity, type ServiceDefinition } from '@waiter/services'
import type { SessionUpdate } from '@waiter/slots'
import type { HistoryQuery, UsageHistory } from '@waiter/status'
import { History } from '../history/history.ts'
import { RouterLifecycle } from '../routers/router-lifecycle.ts'
import { type GatheredAnswers, RouterQuestions } from '../routers/router-questions.ts'
import type { RouterIntroduction } from '../routers/router-registry.ts'
import { Subscriptions } from '../routers/subscriptions.ts'
import { InstanceCommands } from '../scheduler/instance-commands.ts'
import { viewOf } from '../services/service-view.ts'
import type { InstanceWatcher } from '../state/instance-watchers.ts'
import type { LeaderOptions } from '../state/leader-options.ts'
import { LeaderState } from '../state/leader-state.ts'
import type { RouterSession, SessionStream } from '../state/router-session.ts'
import type { StatusReporter } from '../status/status-reporter.ts'
import type { BrokenVersion } from '../versions/succession-controller.ts'
import type { LeaderApplications, Tasks } from './applications-port.ts'
import { RouterReports } from './router-reports.ts'
import { SchedulerFeed } from './scheduler-feed.ts'
import { ServiceLifecycle } from './service-lifecycle.ts'

/** When a user deletes a service, its in-flight requests get this long to finish. */
const DELETE_DRAIN_MS = 5_000
/** A kill waits at most this long for a new leader to load, so that it also works while Redis is unreachable. */
const LOADING_WAIT_MS = 5_000

/**
 * Makes the decisions for the whole cluster. It takes the reports of the routers and the scheduler, scales every
 * service, and assigns the slots of instances to routers.
 *
 * Events only mark services as touched. At the end of the event loop turn, each touched service is reviewed once
 * (`ServiceReviewer`). Between events, a service is reviewed only when one of its timers is due, so an idle service
 * costs nothing.
 */
export class Leader {
  readonly #state: LeaderState
  readonly #questions: RouterQuestions
  readonly #subscriptions: Subscriptions
  readonly #routers: RouterLifecycle
  #knowsAllRouters = false
  readonly #lifecycle: ServiceLifecycle
  readonly #reports: RouterReports
  readonly #feed: SchedulerFeed
  readonly #history: History | undefined
  readonly #stopped = new AbortController()
  /** Resolves when `stop` is called. */
  readonly #deposed = new Promise<void>(resolve => this.#stopped.signal.addEventListener('abort', () => resolve()))
  /** Resolves when the scheduler has listed the running services. */
  readonly listed: Promise<void>
  /** Stops or replaces an instance at a user's request, and reads its output. */
  readonly instances: InstanceCommands

  constructor(options: LeaderOptions & { readonly applications: LeaderApplications }) {
    const findToken = (name: string) => this.tokens.findLive(name)
    this.#history = options.history && new History({ ...options, hosts: options.history, findToken })
    const state = new LeaderState(
      options,
      (service, nowMs) => this.#lifecycle.review(service, nowMs),
      (...query) => this.#questions.ask(...query),
      this.#history?.recorder,
    )
    this.#state = state
    this.#questions = new RouterQuestions(options.clock)
    this.#subscriptions = new Subscriptions(state)
    this.#routers = new RouterLifecycle(state, this.#subscriptions, this.#questions)
    this.#lifecycle = new ServiceLifecycle(state, this.#subscriptions, this.#routers, options.applications)
    this.#reports = new RouterReports(this.#state, this.#subscriptions, this.#lifecycle.reviewer)
    this.instances = new InstanceCommands(state)
    this.#feed = new SchedulerFeed(state, this.#lifecycle)
    this.listed = this.#lifecycle.listed
  }

  /** Watches the store and the scheduler until `stop`. */
  async run(): Promise<void> {
    const watching = this.#lifecycle.run()
    this.#state.options.scheduler.watchPlatforms?.(platforms => this.#routers.reportPlatforms(platforms))
    const { levels, experience } = this.#lifecycle.autoscaler
    const levelsLoaded = Promise.all([levels.load(), experience.load()])
    await this.#routers.expectEarlier(this.#stopped.signal)
    this.#knowsAllRouters = true
    await Promise.race([levelsLoaded, this.#deposed])
    await this.#feed.run(this.#stopped.signal)
    await watching
  }

  stop(): void {
    this.#stopped.abort()
    this.#state.stop()
    this.#lifecycle.status.stop()
    this.#questions.stop()
    this.#routers.stop()
    void this.saveHistory()
  }

  /** Ends the recording. Resolves when the last seconds are saved and copied, or that has taken too long. */
  async saveHistory(): Promise<void> {
    await this.#history?.stop()
  }

  // -- routers ------------------------------------------------------------------------------------------------------

  attach(router: RouterIntroduction, stream: SessionStream): RouterSession {
    return this.#routers.attach(router, stream)
  }

  detach(session: RouterSession): void {
    this.#routers.detach(session)
  }

  /** Starts or ends the draining of a router. The slots of a draining router go to the other routers. */
  setDraining(session: RouterSession, isDraining: boolean): void {
    this.#routers.setDraining(session, isDraining)
  }

  /** Handles a host's report that a router process has exited. */
  routerEnded(routerId: RouterId): void {
    this.#routers.ended(routerId)
  }

  /** Applies a router's load report. @param isComplete true if the router has no requests for unlisted services */
  report(session: RouterSession, rows: readonly ServiceLoadRow[], isComplete = false): void {
    this.#reports.takeLoads(session, rows)
    if (isComplete) this.#reports.clearOtherLoads(session, rows)
  }

  acknowledge(session: RouterSession, streamVersion: number, rows: readonly ServiceUseRow[]): void {
    this.#reports.takeUse(session, streamVersion, rows)
    // Apply the rows before acknowledging. The acknowledgement may free a dead router's slots, and the rows list the
    // requests that still run on those slots.
    this.#routers.acknowledged(session, streamVersion)
  }

  /** Handles a router's message about the sessions of clients. */
  takeSessions(session: RouterSession, update: SessionUpdate): void {
    this.#subscriptions.clientSessions.receive(session, update)
  }

  need(definition: ServiceDefinition, sourceTokens: readonly SourceToken[], session?: RouterSession): void {
    this.#lifecycle.need(definition, sourceTokens, session)
  }

  /** Returns the definition of a known service, so that the caller need not parse the copy that a router sends. */
  definitionOf(serviceId: ServiceId): ServiceDefinition | undefined {
    return this.#state.services.get(serviceId)?.definition
  }

  reference(rows: readonly ReferenceRow[]): void {
    this.#lifecycle.reference(rows)
  }

  /** Subscribes a router to these services. Unknown ones are reported as removed. */
  follow(session: RouterSession, serviceIds: readonly ServiceId[]): void {
    for (const serviceId of serviceIds) {
      const service = this.#state.services.get(serviceId)
      if (service !== undefined) this.#subscriptions.followIfAttached(service, session)
      session.markDirty(serviceId)
    }
  }

  succeed(request: SuccessionRequest, session?: RouterSession): void {
    this.#lifecycle.succeed(request, session)
  }

  // -- API calls ----------------------------------------------------------------------------------------------------

  view(serviceId?: ServiceId): ClusterView {
    const wanted = serviceId === undefined ? this.serviceIds : [serviceId]
    const services = wanted.filter(id => this.#state.services.has(id)).map(id => this.viewService(id))
    return { ...this.viewLeader(), services }
  }

  /** The leader's view of the tokens and their rollout records. */
  get tokens(): ServiceLifecycle['tokens'] {
    return this.#lifecycle.tokens
  }

  get tasks(): Tasks {
    return this.#lifecycle.tasks
  }

  get status(): StatusReporter {
    return this.#lifecycle.status
  }

  /**
   * Returns the status reporter once this leader has loaded which tokens refer to its services. Before that, every
   * token would appear to have no running service.
   */
  async completeStatus(): Promise<StatusReporter> {
    await this.#lifecycle.restored
    if (this.#stopped.signal.aborted) throw notLeader('')
    return this.status
  }

  get serviceIds(): ServiceId[] {
    return [...this.#state.services.keys()]
  }

  /** Builds the view of one service. Throws if the service is unknown. */
  viewService(serviceId: ServiceId): ServiceView {
    const service = this.#state.services.get(serviceId)
    if (service === undefined) throw new RangeError(`the leader does not know the service ${serviceId}`)
    return viewOf(service, this.#state.clock)
  }

  /** Describes the leader and its routers. */
  viewLeader(): Omit<ClusterView, 'services'> {
    return {
      term: this.#state.options.term,
      leaderId: this.#state.options.leaderId,
      routers: [...this.#state.sessions.values()].map(({ routerId, httpUrl }) => ({ routerId, httpUrl })),
    }
  }

  describeRouters(): readonly RouterState[] {
    return [...this.#state.sessions.values()].map(({ routerId, nodeId, httpUrl, isDraining: drains }) => ({
      routerId,
      nodeId,
      httpUrl,
      drains,
    }))
  }

  /** Drains the service briefly, then stops every instance. Resolves when the service is deleted. */
  async delete(serviceId: ServiceId): Promise<boolean> {
    // The record of a kill names the service's tokens and their latest writes, which a new leader must read first.
    const { loading } = this.#lifecycle.tokens
    if (loading !== undefined) {
      const timeout = new Promise<void>(resolve => this.#state.later(LOADING_WAIT_MS, resolve))
      await Promise.race([loading, timeout, this.#deposed])
      if (this.#stopped.signal.aborted) throw notLeader('')
    }
    const service = this.#state.services.get(serviceId)
    if (service === undefined) return false
    // Replace a pending deletion for idleness with the user's deletion, which a new request cannot cancel.
    if (service.deletion === undefined || (service.deletion.isRevocable && !service.deletion.isStarted))
      service.beginDeletion({
        reason: 'A user stopped the service.',
        drainUntilMs: this.#state.clock.nowMs() + DELETE_DRAIN_MS,
        isRevocable: false,
        isUnconditional: true,
      })
    this.#state.touch(service)
    await Promise.race([this.#lifecycle.kill(service), this.#deposed])
    if (this.#stopped.signal.aborted) throw notLeader('')
    return true
  }

  /** Withdraws a version that a deployment has found broken. @returns why the version stays, if it does */
  withdrawVersion(broken: BrokenVersion): string | undefined {
    return this.#lifecycle.tokens.successions.withdrawBroken(broken)
  }

  /**
   * Sends a query about one topic to every router that is connected to this leader, and collects their JSON responses.
   */
  async askRouters(question: { topic: string; argumentJson: string }, timeoutMs: number): Promise<GatheredAnswers> {
    // A router that has lost the leader still serves, so it matters for this question.
    const isForAll = question.topic === 'guards-internal' || question.topic === 'knows-addresses'
    const absent = !isForAll ? [] : this.#knowsAllRouters ? [...this.#routers.lostIds] : ['of an earlier term']
    const { answers, silentRouterIds } = await this.#questions.ask(this.#state.sessions.values(), question, timeoutMs)
    return { answers, silentRouterIds: [...silentRouterIds, ...absent] }
  }

  answered(session: RouterSession, questionId: number, answerJson: string): void {
    this.#questions.answered(session, questionId, answerJson)
  }

  /**
   * Applies load reports that come from the instances themselves, for services whose clients bypass the routers.
   * @returns true if any report was new
   */
  reportExternalMetrics(rows: readonly ExternalMetricsRow[]): boolean {
    let isUsed = false
    for (const row of rows) {
      const service = this.#state.services.get(row.serviceId)
      if (service === undefined || !service.takeExternalMetrics(row, this.#state.clock)) continue
      this.#state.touch(service)
      isUsed = true
    }
    return isUsed
  }

  async readHistory(query: HistoryQuery): Promise<UsageHistory> {
    assert(this.#history !== undefined, 'this leader keeps no statistics')
    return await this.#history.read(query)
  }

  async readDemand(token: string, seconds: number, user: string): Promise<RecordedDemand> {
    assert(this.#history !== undefined, 'this leader keeps no statistics')
    return await this.#history.readDemand(token, seconds, user)
  }

  /** Streams the healthy instances: a full list, then changes. @returns a function that ends the watch */
  watchInstances(watcher: InstanceWatcher): () => void {
    return this.#state.watchers.add(watcher)
  }

  countInstances(): readonly InstanceCounts[] {
    const { counters, autoscaler } = this.#lifecycle
    const stuck = new Set<ServiceId>()
    for (const { id, loads, learner } of this.#state.services.values())
      if (loads.waiting > 0 && limitOfCapacity(learner?.finding) !== undefined) stuck.add(id)
    return counters.list(autoscaler.standby.sleeps.count(this.#state.clock.nowMs()), stuck)
  }
}
