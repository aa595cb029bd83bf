import { type RouterId, type ServiceId, WaiterError } from '@waiter/base'
import { type LeaderQuestions, notLeader } from '@waiter/protocol'
import type { InstanceRef, PlatformStatus } from '@waiter/schedulers'
import { leasesOf } from '../services/service-leases.ts'
import type { LeaderState } from '../state/leader-state.ts'
import { RouterSession, type SessionSource, type SessionStream } from '../state/router-session.ts'
import { checkEarlierInstances } from './earlier-instances.ts'
import { LostInquiry } from './lost-inquiry.ts'
import { LostRouters, OPINION_MS_MAX } from './lost-routers.ts'
import { PendingDeaths } from './pending-deaths.ts'
import type { RouterQuestions } from './router-questions.ts'
import { isSameWorker, type RouterIntroduction, RouterRegistry } from './router-registry.ts'
import type { Subscriptions } from './subscriptions.ts'
import { adoptUnknownInstances, findUnknownInstances } from './unknown-instances.ts'

/** Tracks routers as they attach, drain, get lost, return, and are declared dead. */
export class RouterLifecycle implements SessionSource {
  readonly #state: LeaderState
  readonly #subscriptions: Subscriptions
  readonly #questions: RouterQuestions
  readonly #lost: LostRouters
  readonly #inquiry: LostInquiry
  readonly #deaths = new PendingDeaths()
  readonly #registry: RouterRegistry
  /**
   * The routers that disconnected after draining. This is an orderly shutdown, so no warning is logged when they are
   * declared dead.
   */
  readonly #departed = new Set<RouterId>()
  /** The sessions that are welcomed once the leader knows their routers' instances. */
  readonly #entering = new Map<RouterId, RouterSession>()
  #platforms: readonly PlatformStatus[] = []

  constructor(state: LeaderState, subscriptions: Subscriptions, questions: RouterQuestions) {
    this.#state = state
    this.#subscriptions = subscriptions
    this.#questions = questions
    const { clock, settings, sessions, log, options } = state
    const { host, term } = options
    const store = options.ownStore ?? options.store
    this.#lost = new LostRouters({
      clock,
      deadAfterMs: settings.routerDeadAfterMs,
      isReachable: routerId => this.#isReachableByOthers(routerId).catch(() => false),
      // Only the current leader may declare a router dead, and a successful store write proves leadership. The router
      // can still reconnect until the write succeeds.
      onDead: routerId => this.#registry.markDead(routerId, () => this.#timeOut(routerId)),
    })
    this.#inquiry = new LostInquiry({
      clock,
      askControls: options.findEndedProcesses ?? (() => []),
      askRouters: (question, timeoutMs) => questions.ask(sessions.values(), question, timeoutMs),
      onEnded: routerId => this.ended(routerId),
    })
    this.#registry = new RouterRegistry({ store, own: host ?? { hostId: '', startId: '' }, term, clock, log })
  }

  /** Routers that may be serving although they are not attached. */
  get lostIds(): Iterable<RouterId> {
    return this.#lost.ids
  }

  /** Routers that may hold slots but must not be asked to lend: lost routers and those not yet announced to peers. */
  get awaitedRouterIds(): readonly RouterId[] {
    const newcomers = [...this.#state.sessions.values()].filter(({ isIntroduced }) => !isIntroduced)
    const lostIds = [...this.#lost.ids].filter(routerId => this.#registry.has(routerId))
    return [...lostIds, ...newcomers.map(({ routerId }) => routerId)]
  }

  peersOf(routerId: RouterId): ReturnType<SessionSource['peersOf']> {
    const others = [...this.#state.sessions.values()].filter(
      other => other.routerId !== routerId && other.peerAddress !== '' && other.isIntroduced,
    )
    return others.map(({ routerId: id, peerAddress: address, gossipAddress }) => ({
      routerId: id,
      address,
      gossipAddress,
    }))
  }

  leasesFor(serviceId: ServiceId, routerId: RouterId): ReturnType<SessionSource['leasesFor']> {
    const service = this.#state.services.get(serviceId)
    // The router has just subscribed. Review the service first, or the router would get an empty assignment.
    if (service?.subscribers.has(routerId) && service.ledger.assignmentOf(routerId) === undefined)
      this.#state.reviews.reviewNow(service)
    const subscriber = service?.subscribers.find(routerId)
    if (service === undefined || subscriber === undefined) return undefined
    const assignment = service.ledger.assignmentOf(routerId)
    const leases = leasesOf(service, subscriber, assignment?.instances ?? [])
    return { leases, version: assignment?.version ?? 0, subscriber }
  }

  mayDefer(serviceId: ServiceId): boolean {
    const service = this.#state.services.get(serviceId)
    // A router asks for the sessions of a service only when a full assignment lists it, or it is new there.
    return (
      service !== undefined && service.definition.effective.affinity === undefined && this.#state.isDormant(service)
    )
  }

  get routerCount(): number {
    return this.#state.sessions.size
  }

  get isStrained(): boolean {
    return this.#state.reviews.isStrained
  }

  /**
   * Waits for the previous leader's routers to attach or be declared dead, because they may still use its assignments.
   */
  async expectEarlier(signal: AbortSignal): Promise<void> {
    for (const router of await this.#registry.takeOver(signal)) {
      const isHere = [...this.#state.sessions.values()].some(session => isSameWorker(session, router))
      if (isHere || this.#lost.has(router.routerId) || signal.aborted) continue
      this.#lost.add(router.routerId, router)
      this.#inquiry.open(router.routerId, router.processMark ?? '')
    }
  }

  /** Drains a router, so that its slots move to the other routers. Or ends that, so that it gets slots again. */
  setDraining(session: RouterSession, isDraining: boolean): void {
    if (session.isDraining === isDraining) return
    session.isDraining = isDraining
    const message = isDraining ? 'router is draining; reassigning its slots' : 'router stopped draining'
    this.#state.log.info({ routerId: session.routerId }, message)
    for (const service of this.#state.services.values()) {
      if (isDraining) service.ledger.routerDraining(session.routerId)
      else service.ledger.routerServing(session.routerId)
      this.#state.touch(service)
    }
  }

  attach(router: RouterIntroduction, stream: SessionStream): RouterSession {
    // This leader has stepped down, so nothing would ever close a new session.
    if (this.#state.isStopped) throw notLeader('')
    const { routerId } = router
    // Until all routers have acknowledged this router's death, they disagree about which of the slots lent to it are
    // free. No assignment would be safe, so the router keeps its current slots and retries.
    if (this.#deaths.isPending(routerId)) throw deathIsPending(routerId)
    const { term, clock } = this.#state.options
    const isUnregistered = !this.#registry.has(routerId)
    const session = new RouterSession({ ...router, stream, source: this, term, isUnregistered, turns: clock })
    const former = this.#entering.get(routerId)
    this.#entering.delete(routerId)
    if (former !== undefined) this.#close(former)
    // Only a router that was never declared dead has slots that no leader has taken back.
    const isTrusted = !isUnregistered && this.#lost.isMissing(routerId)
    const unknown = isTrusted ? findUnknownInstances(this.#state, router.beliefs) : []
    if (unknown.length === 0) this.#admit(session, router)
    else void this.#admitAfterAdopting(session, router, unknown)
    return session
  }

  /** The router's first assignment would take away the instances that this leader does not know. */
  async #admitAfterAdopting(
    session: RouterSession,
    router: RouterIntroduction,
    unknown: readonly InstanceRef[],
  ): Promise<void> {
    const { routerId } = router
    this.#entering.set(routerId, session)
    await adoptUnknownInstances(this.#state, session, unknown).catch(error =>
      this.#state.log.warn({ err: error, routerId }, 'could not adopt the instances that a router uses'),
    )
    if (this.#entering.get(routerId) === session) this.#entering.delete(routerId)
    if (session.isClosed) return
    const isStillAwaited = this.#lost.has(routerId) && this.#registry.has(routerId) && !this.#state.isStopped
    if (isStillAwaited) this.#admit(session, router)
    else session.close()
  }

  #admit(session: RouterSession, router: RouterIntroduction): void {
    const { routerId, httpUrl, relatedRouterIds = [], beliefs: slotRows } = router
    const former = this.#state.sessions.get(routerId)
    if (former !== undefined) this.#close(former)
    this.#lost.remove(routerId)
    this.#inquiry.close(routerId)
    this.#departed.delete(routerId)
    this.#endPredecessors(router)
    if (session.isIntroduced) this.#introduceToOthers(session)
    this.#state.sessions.set(routerId, session)
    for (const deadId of this.#deaths.unacknowledgedBy(routerId)) session.markDead(deadId)
    for (const relatedId of relatedRouterIds) if (!this.#isKnown(relatedId)) this.#lost.add(relatedId)
    this.#subscriptions.attached(session, slotRows)
    checkEarlierInstances(this.#state, slotRows)
    session.begin(this.#state.options.leaderId)
    session.reportPlatforms(this.#platforms)
    // The router may hold slots only after the store has recorded it, so that a later leader waits for it.
    this.#registry.register(router, () => session.allow())
    this.#state.log.info({ routerId, httpUrl }, 'a router attached')
  }

  detach(session: RouterSession): void {
    session.abandon()
    this.#questions.left(session)
    const { routerId } = session
    if (this.#state.sessions.get(routerId) !== session || this.#state.isStopped) return
    this.#state.sessions.delete(routerId)
    const { settings, log } = this.#state
    if (session.isDraining) {
      this.#departed.add(routerId)
      log.info({ routerId }, 'drained router disconnected')
    } else
      log.warn(
        { routerId, deadAfterMs: settings.routerDeadAfterMs },
        'lost a router; its slots stay reserved until it is declared dead',
      )
    this.#lost.add(routerId, session, true)
    this.#inquiry.open(routerId, session.processMark)
    this.#subscriptions.lost(routerId)
    for (const deadId of this.#deaths.excuse(routerId)) this.#freeSlots(deadId)
  }

  /** Handles a report that the router has ended, from the router itself or from a process on its machine. */
  ended(routerId: RouterId): void {
    const session = this.#state.sessions.get(routerId)
    if (session === undefined && !this.#lost.has(routerId)) return
    this.#state.log.info({ routerId }, 'a router has exited')
    this.#end(routerId, session)
  }

  /** Handles a router's acknowledgement of a stream version, which also confirms the deaths sent up to that version. */
  acknowledged(session: RouterSession, streamVersion: number): void {
    if (!session.isIntroduced) {
      session.introduce()
      this.#introduceToOthers(session)
    }
    for (const deadId of session.acknowledgedDeaths(streamVersion))
      if (this.#deaths.acknowledge(deadId, session.routerId)) this.#freeSlots(deadId)
  }

  /**
   * Sends the status of the platforms that run instances (such as Kubernetes) to all routers, including those that
   * connect later.
   */
  reportPlatforms(platforms: readonly PlatformStatus[]): void {
    this.#platforms = platforms
    for (const session of this.#state.sessions.values()) session.reportPlatforms(platforms)
  }

  stop(): void {
    this.#lost.stop()
    this.#inquiry.stop()
    this.#registry.stop()
    for (const session of this.#state.sessions.values()) session.close()
  }

  /** Announces a router to its peers, so that they can borrow slots from it and lend slots to it. */
  #introduceToOthers({ routerId }: RouterSession): void {
    for (const other of this.#state.sessions.values()) if (other.routerId !== routerId) other.markPeer(routerId)
  }

  #close(session: RouterSession): void {
    session.close()
    this.#questions.left(session)
  }

  /** Returns true if the router is attached, lost, or already declared dead. */
  #isKnown(routerId: RouterId): boolean {
    return this.#state.sessions.has(routerId) || this.#lost.has(routerId) || this.#deaths.isPending(routerId)
  }

  /** Returns true if any attached router answers in time that it can reach this router by gossip. */
  async #isReachableByOthers(routerId: RouterId): Promise<boolean> {
    const topic: keyof LeaderQuestions = 'hears-router'
    const question = { topic, argumentJson: JSON.stringify({ routerId }) }
    const { answers } = await this.#questions.ask(this.#state.sessions.values(), question, OPINION_MS_MAX)
    return answers.some(({ answerJson }) => answerJson === 'true')
  }

  /** A new router with the same worker id proves that the previous one has exited, so its slots can be freed without waiting. */
  #endPredecessors(router: RouterIntroduction): void {
    for (const session of [...this.#state.sessions.values()]) {
      if (!isSameWorker(session, router) || session.routerId === router.routerId) continue
      this.#end(session.routerId, session)
    }
    for (const lostId of this.#lost.at(router)) this.#end(lostId, undefined)
  }

  /** Declares a router dead immediately, because its process has exited. */
  #end(routerId: RouterId, session: RouterSession | undefined): void {
    if (session !== undefined) {
      if (session.isDraining) this.#departed.add(routerId)
      this.#state.sessions.delete(routerId)
      this.#close(session)
      this.#subscriptions.lost(routerId)
    }
    this.#declareDead(routerId)
  }

  /** Declares a silent router dead. Other silent routers delay that only if they may be using its slots. */
  #timeOut(routerId: RouterId): void {
    if (!this.#lost.has(routerId)) return
    this.#declareDead(routerId, this.#inquiry.nonBorrowersOf(routerId))
    for (const lostId of this.#lost.ids) for (const deadId of this.#deaths.excuse(lostId)) this.#freeSlots(deadId)
  }

  #declareDead(routerId: RouterId, nonBorrowers?: ReadonlySet<RouterId>): void {
    this.#lost.remove(routerId)
    this.#inquiry.close(routerId)
    const isExpected = this.#departed.delete(routerId)
    this.#state.log[isExpected ? 'info' : 'warn'](
      { routerId, event: 'router-dead' },
      'declared a router dead; its slots go to others',
    )
    for (const session of this.#state.sessions.values()) session.markDead(routerId)
    this.#subscriptions.died(routerId)
    for (const service of this.#state.services.values()) {
      if (!service.subscribers.has(routerId)) continue
      service.dropDeadLoad(routerId, this.#state.clock.nowMs())
      this.#state.publishWaiting(service)
      this.#state.touch(service)
    }
    const survivors = [...this.#state.sessions.keys(), ...this.#lost.ids].filter(id => id !== routerId)
    for (const deadId of this.#deaths.begin(routerId, survivors, nonBorrowers)) this.#freeSlots(deadId)
  }

  /**
   * Frees a dead router's slots after all other routers have acknowledged its death. The router is first removed from
   * the stored registry, so that if it turns out to be alive, no later leader believes its claim to those slots.
   */
  #freeSlots(deadId: RouterId): void {
    this.#registry.remove(deadId, () => this.#subscriptions.slotsFree(deadId))
  }
}

function deathIsPending(routerId: RouterId): WaiterError {
  const message = `router ${routerId} was given up, and not all routers have acknowledged that: it may attach when they have`
  return new WaiterError(message, { code: 'WTR_ROUTER_GIVEN_UP', status: 503, retryable: true })
}
