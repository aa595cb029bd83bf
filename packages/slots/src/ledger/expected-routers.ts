import type { RouterId } from '@waiter/base'

/**
 * The live routers that have not connected to this leader yet, and so may hold any slot (rule L5). The slot ledgers of
 * all services share one object of this class, so that no state is needed per service and router.
 */
export class ExpectedRouters {
  readonly #ids: Set<RouterId> = new Set()

  /** True while an expected router is missing. */
  get isWaiting(): boolean {
    return this.#ids.size > 0
  }

  /** Adds a live router that has not reported its slots yet. */
  expect(routerId: RouterId): void {
    this.#ids.add(routerId)
  }

  has(routerId: RouterId): boolean {
    return this.#ids.has(routerId)
  }

  /** Removes a router that has reported its slots to every ledger, or is dead. @returns true if it was the last one */
  settle(routerId: RouterId): boolean {
    return this.#ids.delete(routerId) && this.#ids.size === 0
  }
}
