import type { Millis, RouterId } from '@waiter/base'
import { chooseLenders, LENDERS_MAX, type SlotLedger } from '@waiter/slots'
import type { Subscribers } from './subscribers.ts'

/** With many routers, the list of slot holders that borrowers may ask is recomputed at most this often. */
const HOLDERS_FLOOR_MS = 1_000
const NOBODY: readonly RouterId[] = []

/** Tracks which routers each subscriber of a service may borrow slots from (rules L10, P12). */
export class LenderLists {
  readonly #ledger: SlotLedger
  readonly #subscribers: Subscribers
  #arrivals = 0
  /** The routers that hold slots or are about to, and when that list was computed. */
  #holders: readonly RouterId[] = []
  #holdersRevision = -1
  #holdersAtMs: Millis = 0

  constructor(ledger: SlotLedger, subscribers: Subscribers) {
    this.#ledger = ledger
    this.#subscribers = subscribers
  }

  of(routerId: RouterId): readonly RouterId[] {
    return this.#subscribers.find(routerId)?.lenderIds ?? NOBODY
  }

  isHolder(routerId: RouterId): boolean {
    return this.#holders.includes(routerId)
  }

  /** When the slot holders must be recomputed, or `Infinity` if nothing has changed. */
  get dueMs(): Millis {
    if (this.#ledger.holdersRevision === this.#holdersRevision) return Number.POSITIVE_INFINITY
    return this.#holders.length > LENDERS_MAX + 1 ? this.#holdersAtMs + HOLDERS_FLOOR_MS : 0
  }

  /**
   * Updates the lender lists from the routers that hold slots or soon will. With many such routers, the update runs
   * only once a second, because each borrower asks only a few of them.
   *
   * @returns the routers whose list has changed
   */
  observe(nowMs: Millis): readonly RouterId[] {
    const isDue = nowMs >= this.dueMs
    const isAnyNew = this.#arrivals !== this.#subscribers.arrivals
    if (!isDue && !isAnyNew) return NOBODY
    this.#arrivals = this.#subscribers.arrivals
    const holders = isDue ? this.#ledger.holderIds : this.#holders
    const isSame = keepsLists(this.#holders, holders)
    if (isDue) {
      this.#holdersRevision = this.#ledger.holdersRevision
      this.#holdersAtMs = nowMs
      this.#holders = holders
    }
    return isSame && !isAnyNew ? NOBODY : this.#choose(holders, isSame)
  }

  #choose(holders: readonly RouterId[], isSame: boolean): readonly RouterId[] {
    const changed: RouterId[] = []
    const known = new Set(holders)
    for (const subscriber of this.#subscribers.all()) {
      const { routerId, lenderIds: before } = subscriber
      if (isSame && before !== undefined) continue
      const lenders = chooseLenders(holders, routerId, before, known)
      if (lenders === before) continue
      subscriber.lenderIds = lenders.length === 0 ? NOBODY : lenders
      if (before !== undefined || lenders.length > 0) changed.push(routerId)
    }
    return changed
  }
}

/**
 * Returns true if the lists of routers to borrow slots from need no update: every router that held slots still does,
 * and either no other router has gained slots or the lists are already full. Both arguments must be sorted.
 */
function keepsLists(before: readonly RouterId[], now: readonly RouterId[]): boolean {
  if (before.length <= LENDERS_MAX + 1 && now.length !== before.length) return false
  let found = 0
  for (const routerId of now) if (routerId === before[found]) found += 1
  return found === before.length
}
