import type { Millis, RouterId } from '@waiter/base'
import type { ServiceSlotsRow } from '@waiter/protocol'
import { chooseHomes, EVERYBODY_MAX, ExpectedRouters, type HashedRouter, hashText, preferenceOf } from '@waiter/slots'
import type { ManagedService } from '../services/managed-service.ts'
import { ClientSessions } from '../state/client-sessions.ts'
import type { LeaderState } from '../state/leader-state.ts'
import type { RouterSession } from '../state/router-session.ts'

/**
 * Tracks which routers subscribe to which services. A subscriber gets the service's state and a share of its slots
 * (rules H1, H2 and L10 to L12). In a small cluster, every router subscribes to every service. In a large one, the cost
 * of a service must not grow with the number of routers.
 */
export class Subscriptions {
  /** Routers of an earlier leader that have not attached yet. */
  readonly expected: ExpectedRouters = new ExpectedRouters()
  /** The sessions of clients, which are copied to the subscribers of their service. */
  readonly clientSessions: ClientSessions
  readonly #state: LeaderState
  /** Routers that have attached, or are expected to, and are not dead. */
  readonly #routers: HashedRouter[] = []

  constructor(state: LeaderState) {
    this.#state = state
    this.clientSessions = new ClientSessions({
      services: state.services,
      routers: state.sessions,
      clock: state.clock,
      isAnyMissing: () => this.expected.isWaiting,
      follow: (service, router) => this.followIfAttached(service, router),
    })
  }

  /** Registers a router that has not attached yet but may be using running instances. */
  expect(routerId: RouterId): void {
    this.expected.expect(routerId)
    this.#join(routerId)
  }

  /** Sets up the subscriptions of a newly added service. */
  admit(service: ManagedService): void {
    this.#settle(service)
  }

  /** Handles a router that has attached or reconnected, using its report of the slots that it holds. */
  attached(session: RouterSession, slotRows: readonly ServiceSlotsRow[]): void {
    const { services } = this.#state
    const { routerId } = session
    const reportedByService = new Map(slotRows.map(row => [row.serviceId, row.instances]))
    this.#join(routerId)
    for (const service of services.values()) {
      const reported = reportedByService.get(service.id)
      const { subscribers } = service
      if (reported === undefined && !subscribers.has(routerId) && !subscribers.homes.includes(routerId)) continue
      subscribers.note(routerId, this.#state.clock.nowMs())
      service.ledger.routerJoined(routerId, {
        slotsByInstance: new Map(reported?.map(row => [row.instanceId, row.slots])),
        inUseByInstance: new Map(reported?.map(row => [row.instanceId, row.inUse])),
      })
      this.#leaveOutIfDraining(service, routerId)
      this.#state.touch(service)
      if (!reported?.length) session.defer(service.id)
      else session.markDirty(service.id)
    }
    this.#stopExpecting(routerId)
  }

  /** Handles a router whose connection has ended. It keeps its slots, and gets no further ones (rule L17). */
  lost(routerId: RouterId): void {
    for (const service of this.#state.services.values()) {
      if (!service.ledger.has(routerId)) continue
      service.ledger.routerSilent(routerId)
      if (service.loads.outstanding > 0) this.#state.touch(service)
    }
  }

  /**
   * Replaces a dead router as a home router (a permanent subscriber) of its services. Its slots stay reserved until
   * `slotsFree` is called.
   */
  died(routerId: RouterId): void {
    const at = this.#routers.findIndex(router => router.routerId === routerId)
    if (at < 0) return
    this.#routers.splice(at, 1)
    const isFew = this.#routers.length <= EVERYBODY_MAX
    for (const service of this.#state.services.values())
      if (isFew || service.subscribers.homes.includes(routerId)) this.#settle(service)
  }

  /** Frees the slots of a dead router after all other routers have acknowledged its death. */
  slotsFree(routerId: RouterId): void {
    for (const service of this.#state.services.values()) {
      if (!service.ledger.has(routerId) && !service.subscribers.has(routerId)) continue
      service.ledger.routerDead(routerId)
      service.subscribers.remove(routerId)
      this.#state.touch(service)
    }
    this.#stopExpecting(routerId)
  }

  /** Subscribes a router that has a request for the service or has asked for its state. */
  follow(service: ManagedService, routerId: RouterId): void {
    if (!service.subscribers.note(routerId, this.#state.clock.nowMs())) {
      service.ledger.routerStays(routerId)
      return
    }
    this.#welcome(service, routerId)
  }

  /** Like `follow`, but ignores a session that has ended or was replaced. */
  followIfAttached(service: ManagedService, session: RouterSession | undefined): void {
    if (session === undefined || this.#state.sessions.get(session.routerId) !== session) return
    this.follow(service, session.routerId)
    session.catchUp(service.id)
  }

  /** Ends expired subscriptions. @returns when the next check is due */
  review(service: ManagedService, nowMs: Millis): Millis {
    const { subscribers, ledger, loads } = service
    const { sessions } = this.#state
    // A disconnected router cannot confirm that it has released its slots, so its expired subscription is renewed until
    // it reconnects or is declared dead.
    for (const routerId of subscribers.lapsed(nowMs, id => (loads.of(id)?.outstanding ?? 0) > 0))
      if (sessions.has(routerId)) ledger.routerLeaving(routerId)
      else subscribers.note(routerId, nowMs)
    for (const routerId of ledger.takeUnsubscribed()) {
      subscribers.remove(routerId)
      loads.drop(routerId, nowMs)
      sessions.get(routerId)?.markDirty(service.id)
    }
    return subscribers.dueAtMs
  }

  #stopExpecting(routerId: RouterId): void {
    if (!this.expected.settle(routerId)) return
    for (const service of this.#state.services.values()) this.#state.touch(service)
  }

  #join(routerId: RouterId): void {
    if (this.#routers.some(router => router.routerId === routerId)) return
    const router = { routerId, hash: hashText(routerId) }
    this.#routers.push(router)
    const isOften = this.#routers.length > EVERYBODY_MAX + 1
    for (const service of this.#state.services.values())
      if (!isOften || this.#isPreferred(service, router.hash)) this.#settle(service)
  }

  /**
   * Returns true if rendezvous hashing ranks the router high enough to be a home (permanent subscriber) of the service.
   */
  #isPreferred(service: ManagedService, routerHash: number): boolean {
    const preference = preferenceOf(service.hash, routerHash)
    return service.subscribers.homes.some(home => preference >= preferenceOf(service.hash, hashText(home)))
  }

  #settle(service: ManagedService): void {
    const { sessions, clock } = this.#state
    const homes = chooseHomes(service.hash, this.#routers)
    const isHere = (routerId: RouterId): boolean => sessions.has(routerId)
    for (const routerId of service.subscribers.setHomes(homes, isHere, clock.nowMs())) this.#welcome(service, routerId)
  }

  #leaveOutIfDraining({ ledger }: ManagedService, routerId: RouterId): void {
    if (this.#state.sessions.get(routerId)?.isDraining) ledger.routerDraining(routerId)
  }

  #welcome(service: ManagedService, routerId: RouterId): void {
    // A newly subscribed router gets its first assignment from the next review (rule L6).
    if (service.ledger.has(routerId)) this.#state.sessions.get(routerId)?.markDirty(service.id)
    else service.ledger.routerJoined(routerId)
    if (!this.#state.sessions.has(routerId)) service.ledger.routerSilent(routerId)
    this.#leaveOutIfDraining(service, routerId)
    this.#state.touch(service)
  }
}
