import type { Millis, RouterId } from '@waiter/base'
import { Subscriber } from './subscriber.ts'

/** A router stays subscribed to a service for about this long after its last request for the service. */
export const INTEREST_MS = 300_000

const RENEWAL_MS = 20_000

/**
 * Returns true if a load report should renew the router's subscription. Routers report several times a second, so only
 * the first report of each renewal period does.
 */
export function isRenewalDue(lastReportMs: Millis, nowMs: Millis): boolean {
  return Math.floor(lastReportMs / RENEWAL_MS) !== Math.floor(nowMs / RENEWAL_MS)
}

/**
 * The routers that subscribe to one service: its home routers (permanent subscribers, see `chooseHomes`), and routers
 * with recent requests for it. This class only holds state; `Subscriptions` acts on it.
 */
export class Subscribers {
  /** A counter that is incremented for each new subscriber. */
  arrivals = 0
  #homes: readonly RouterId[] = []
  readonly #byRouter = new Map<RouterId, Subscriber>()
  #dueAtMs: Millis = Number.POSITIVE_INFINITY

  get size(): number {
    return this.#byRouter.size
  }

  get homes(): readonly RouterId[] {
    return this.#homes
  }

  /** When the next subscription may expire. */
  get dueAtMs(): Millis {
    return this.#dueAtMs
  }

  has(routerId: RouterId): boolean {
    return this.#byRouter.has(routerId)
  }

  find(routerId: RouterId): Subscriber | undefined {
    return this.#byRouter.get(routerId)
  }

  all(): IterableIterator<Subscriber> {
    return this.#byRouter.values()
  }

  ids(): IterableIterator<RouterId> {
    return this.#byRouter.keys()
  }

  /** Records a request for the service at this router. @returns true if the router is a new subscriber */
  note(routerId: RouterId, nowMs: Millis): boolean {
    const known = this.#byRouter.get(routerId)
    if (known === undefined) this.#byRouter.set(routerId, new Subscriber(routerId, nowMs))
    else known.interestedAtMs = nowMs
    if (!this.#homes.includes(routerId)) this.#dueAtMs = Math.min(this.#dueAtMs, nowMs + INTEREST_MS)
    if (known === undefined) this.arrivals += 1
    return known === undefined
  }

  /**
   * Replaces the service's home routers (permanent subscribers). The subscriptions of former homes expire normally.
   *
   * @param isHere returns whether a router is attached; an unattached home subscribes when it attaches
   * @returns the homes that are new subscribers
   */
  setHomes(homes: readonly RouterId[], isHere: (routerId: RouterId) => boolean, nowMs: Millis): readonly RouterId[] {
    const former = this.#homes
    this.#homes = homes
    for (const routerId of former) if (this.#byRouter.has(routerId)) this.note(routerId, nowMs)
    return homes.filter(routerId => isHere(routerId) && this.note(routerId, nowMs))
  }

  remove(routerId: RouterId): void {
    this.#byRouter.delete(routerId)
  }

  /**
   * Returns the routers whose subscription has expired. They stay subscribed until they are removed.
   *
   * @param isBusy returns whether a router has requests for the service now
   */
  lapsed(nowMs: Millis, isBusy: (routerId: RouterId) => boolean): readonly RouterId[] {
    if (nowMs < this.#dueAtMs) return []
    this.#dueAtMs = Number.POSITIVE_INFINITY
    const lapsed: RouterId[] = []
    const homes = new Set(this.#homes)
    for (const { routerId, interestedAtMs } of this.all()) {
      if (homes.has(routerId)) continue
      const untilMs = (isBusy(routerId) ? nowMs : interestedAtMs) + INTEREST_MS
      if (untilMs <= nowMs) lapsed.push(routerId)
      else this.#dueAtMs = Math.min(this.#dueAtMs, untilMs)
    }
    return lapsed
  }
}
