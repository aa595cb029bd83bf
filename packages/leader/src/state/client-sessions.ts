import type { Clock, RouterId, ServiceId } from '@waiter/base'
import { type HeldSessions, SessionKeeper, SessionTable, type SessionUpdate } from '@waiter/slots'
import type { ManagedService } from '../services/managed-service.ts'
import { keepsSessions, listSessionInstanceIds } from '../services/session-instances.ts'
import type { RouterSession } from './router-session.ts'

/** While a router's query waits for other routers, it is checked at this interval. */
const RECHECK_MS = 100

export interface ClientSessionsOptions {
  readonly services: ReadonlyMap<ServiceId, ManagedService>
  readonly routers: ReadonlyMap<RouterId, RouterSession>
  readonly clock: Clock
  /** Returns true while routers of an earlier leader have not attached. */
  readonly isAnyMissing: () => boolean
  /** Subscribes a router to a service. */
  readonly follow: (service: ManagedService, router: RouterSession) => void
}

interface Held extends HeldSessions {
  /** The instances that keep their sessions and the holders of their slots, as routers were last told. */
  published: string
}

/** Keeps the sessions of the services that have `affinity`. `SessionKeeper` makes the decisions. */
export class ClientSessions {
  readonly #options: ClientSessionsOptions
  readonly #held = new WeakMap<ManagedService, Held>()
  readonly #keeper: SessionKeeper<RouterSession>
  #isFlushDue = false
  #isRecheckDue = false

  constructor(options: ClientSessionsOptions) {
    this.#options = options
    const { services, routers, clock, isAnyMissing, follow } = options
    this.#keeper = new SessionKeeper({
      find: serviceId => this.#heldBy(services.get(serviceId)),
      listTables: () => [...services.values()].flatMap(service => this.#held.get(service)?.table ?? []),
      routers: () => routers.values(),
      followersOf: serviceId => [...services.get(serviceId)!.subscribers.ids()].flatMap(id => routers.get(id) ?? []),
      isAnyMissing,
      onFound: (router, serviceId) => follow(services.get(serviceId)!, router),
      nowMs: () => clock.nowMs(),
    })
  }

  receive(router: RouterSession, update: SessionUpdate): void {
    this.#keeper.receive(router, update)
    if (this.#isFlushDue) return
    this.#isFlushDue = true
    this.#options.clock.soon(() => {
      this.#isFlushDue = false
      this.#flush()
    })
  }

  /** Tells the routers if the instances that keep sessions, or the holders of their slots, have changed. */
  review(service: ManagedService): void {
    const held = this.#heldBy(service)
    if (held === undefined) return
    const instances = JSON.stringify(listSessionInstanceIds(service).map(id => [id, service.ledger.holdersOf(id)]))
    if (instances === held.published) return
    held.published = instances
    held.table.dropInstances(instanceId => !held.keeps(instanceId))
    for (const routerId of service.subscribers.ids()) this.#options.routers.get(routerId)?.markDirty(service.id)
  }

  #flush(): void {
    for (const [router, update] of this.#keeper.collect()) router.tellSessions(update)
    if (!this.#keeper.isWaiting || this.#isRecheckDue) return
    this.#isRecheckDue = true
    this.#options.clock.schedule(RECHECK_MS, () => {
      this.#isRecheckDue = false
      this.#flush()
    })
  }

  #heldBy(service: ManagedService | undefined): Held | undefined {
    if (service?.definition.effective.affinity === undefined) return undefined
    const known = this.#held.get(service)
    if (known !== undefined) return known
    const held: Held = { table: new SessionTable(), keeps: id => keepsSessions(service, id), published: '' }
    this.#held.set(service, held)
    return held
  }
}
