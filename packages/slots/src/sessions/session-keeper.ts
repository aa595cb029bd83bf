import type { ServiceId } from '@waiter/base'
import { SessionBudget } from './session-budget.ts'
import { SessionOutbox } from './session-outbox.ts'
import { type FindSessions, findPlace, type SessionTable } from './session-table.ts'
import {
  type SessionAnswer,
  type SessionBinding,
  type SessionPlace,
  type SessionQuery,
  type SessionUpdate,
  UPDATE_ROWS_MAX,
} from './session-types.ts'

/** How long the leader waits for a router that may know a session, before it answers that the session is new. */
const SESSION_PATIENCE_MS = 3_000

/** `Router` stands for one connection of a router. A router that reconnects is another object. */
export interface SessionKeeperOptions<Router> {
  readonly find: FindSessions
  /** Lists the tables of all services. */
  readonly listTables: () => readonly SessionTable[]
  /** Returns the attached routers. */
  readonly routers: () => Iterable<Router>
  /** Returns the attached routers that get the state of a service. */
  readonly followersOf: (serviceId: ServiceId) => Iterable<Router>
  /** Returns true while routers of an earlier leader have not attached. */
  readonly isAnyMissing: () => boolean
  /** Called before a router is told that a service has its session. */
  readonly onFound: (router: Router, serviceId: ServiceId) => void
  readonly nowMs: () => number
}

interface Peer {
  readonly outbox: SessionOutbox
  readonly answers: SessionAnswer[]
  sentRound: number
  confirmedRound: number
  /** When the unconfirmed round was sent, or when the router last sent anything, whichever is later. */
  awaitedSinceMs: number
}

/** A query about an unknown session. It waits until every router has confirmed a round after `lastRound`. */
interface Doubt<Router> {
  readonly router: Router
  readonly query: SessionQuery
  readonly lastRound: number
  readonly untilMs: number
}

/**
 * The leader's table of the sessions that are identified by a header (rules T1 to T6). The first instance that is named
 * for a session gets it, and all routers of the service get a copy. Nothing is stored: a new leader gets the table back
 * from the routers.
 *
 * A client may use a value from a response before the leader has heard of it. So the leader calls a session new only
 * after every router has confirmed that it has nothing left to send.
 */
export class SessionKeeper<Router extends object> {
  readonly #options: SessionKeeperOptions<Router>
  readonly #peers = new WeakMap<Router, Peer>()
  readonly #budget: SessionBudget
  #doubts: Doubt<Router>[] = []
  #round = 0
  /** Until this time, the routers of an earlier leader are waited for. It counts from the first message. */
  #awaitsMissingUntilMs: number | undefined

  constructor(options: SessionKeeperOptions<Router>) {
    this.#options = options
    this.#budget = new SessionBudget(options.listTables)
  }

  /** True while a query waits. `collect` must then be called again soon, even if no message arrives. */
  get isWaiting(): boolean {
    return this.#doubts.length > 0
  }

  /** Handles a router's message. Call `collect` afterwards. */
  receive(router: Router, { round, bindings, wantedServiceIds, queries }: SessionUpdate): void {
    const { find } = this.#options
    const nowMs = this.#options.nowMs()
    const peer = this.#peerOf(router)
    this.#awaitsMissingUntilMs ??= nowMs + SESSION_PATIENCE_MS
    peer.awaitedSinceMs = nowMs
    peer.confirmedRound = Math.max(peer.confirmedRound, round)
    for (const serviceId of wantedServiceIds) peer.outbox.add(serviceId, find(serviceId)?.table.keys() ?? [])
    for (const binding of bindings) {
      const known = findPlace(find, [binding.serviceId], binding.key)
      if (known === undefined) this.#bind(binding)
      else if (known.instanceId !== binding.instanceId) peer.outbox.add(binding.serviceId, [binding.key])
    }
    for (const query of queries) {
      const isCertain = query.key === '' || findPlace(find, query.serviceIds, query.key) !== undefined
      if (isCertain) this.#answer(router, query)
      else this.#doubts.push({ router, query, lastRound: this.#round, untilMs: nowMs + SESSION_PATIENCE_MS })
    }
  }

  /** Answers the queries that need not wait any longer, and returns the messages to send. */
  collect(): readonly (readonly [Router, SessionUpdate])[] {
    const nowMs = this.#options.nowMs()
    const routers = [...this.#options.routers()]
    const confirmedRound = this.#confirmedByAll(routers, nowMs)
    const waiting = this.#doubts.findIndex(({ lastRound, untilMs }) => lastRound >= confirmedRound && nowMs < untilMs)
    for (const { router, query } of this.#doubts.splice(0, waiting < 0 ? this.#doubts.length : waiting))
      this.#answer(router, query)
    const awaitedRound = this.#doubts.at(-1)?.lastRound ?? -1
    const messages: (readonly [Router, SessionUpdate])[] = []
    const nothing = { round: 0, bindings: [], wantedServiceIds: [], queries: [], answers: [] }
    for (const router of routers) {
      const peer = this.#peerOf(router)
      while (peer.answers.length > 0)
        messages.push([router, { ...nothing, answers: peer.answers.splice(0, UPDATE_ROWS_MAX) }])
      // One round at a time is unconfirmed, so a router that does not read gets no backlog.
      if (peer.confirmedRound < peer.sentRound || (peer.outbox.isEmpty && peer.sentRound > awaitedRound)) continue
      peer.sentRound = ++this.#round
      peer.awaitedSinceMs = nowMs
      messages.push([router, { ...nothing, round: peer.sentRound, bindings: peer.outbox.take(this.#options.find) }])
    }
    return messages
  }

  /** Returns the latest round that all routers have confirmed, except for those that have been silent for too long. */
  #confirmedByAll(routers: readonly Router[], nowMs: number): number {
    if (this.#options.isAnyMissing() && nowMs < (this.#awaitsMissingUntilMs ?? 0)) return 0
    let round = Number.POSITIVE_INFINITY
    for (const router of routers) {
      const { sentRound, confirmedRound, awaitedSinceMs } = this.#peerOf(router)
      const isSilent = confirmedRound < sentRound && nowMs - awaitedSinceMs >= SESSION_PATIENCE_MS
      if (!isSilent) round = Math.min(round, confirmedRound)
    }
    return round
  }

  #answer(router: Router, query: SessionQuery): void {
    const place = this.#decide(query)
    if (place !== undefined) this.#options.onFound(router, place.serviceId)
    this.#peerOf(router).answers.push({ queryId: query.queryId, place })
  }

  #decide({ serviceIds, key, proposal }: SessionQuery): SessionPlace | undefined {
    const { find } = this.#options
    const known = key === '' ? undefined : findPlace(find, serviceIds, key)
    if (known !== undefined || proposal === undefined) return known
    if (!find(proposal.serviceId)?.keeps(proposal.instanceId)) return undefined
    if (key !== '') this.#bind({ ...proposal, key })
    return proposal
  }

  #bind({ serviceId, key, instanceId }: SessionBinding): void {
    const { find, followersOf, nowMs } = this.#options
    const sessions = find(serviceId)
    if (!sessions?.keeps(instanceId)) return
    sessions.table.set(key, instanceId, nowMs())
    this.#budget.noteWrite()
    for (const router of followersOf(serviceId)) this.#peerOf(router).outbox.add(serviceId, [key])
  }

  #peerOf(router: Router): Peer {
    const known = this.#peers.get(router)
    if (known !== undefined) return known
    const peer = { outbox: new SessionOutbox(), answers: [], sentRound: 0, confirmedRound: 0, awaitedSinceMs: 0 }
    this.#peers.set(router, peer)
    return peer
  }
}
