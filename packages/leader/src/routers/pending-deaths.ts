import type { RouterId } from '@waiter/base'

/**
 * Deaths of routers that not all survivors have acknowledged. A dead router may have lent slots, and the borrowers keep
 * using them. So its slots are free only when every survivor has acknowledged the death and reported what it still runs
 * on them.
 */
export class PendingDeaths {
  /** For each dead router, the survivors that have not acknowledged yet. */
  readonly #waitingFor = new Map<RouterId, Set<RouterId>>()

  /**
   * A router died. It no longer has to acknowledge other deaths.
   *
   * @param survivors the routers that must acknowledge the death
   * @returns dead routers whose death needs no more acknowledgements
   */
  begin(deadId: RouterId, survivors: readonly RouterId[]): readonly RouterId[] {
    this.#waitingFor.set(deadId, new Set(survivors))
    const done: RouterId[] = []
    for (const [other, waitingFor] of [...this.#waitingFor]) {
      waitingFor.delete(deadId)
      if (waitingFor.size > 0) continue
      this.#waitingFor.delete(other)
      done.push(other)
    }
    return done
  }

  /** @returns true if this was the last missing acknowledgement */
  acknowledge(deadId: RouterId, survivorId: RouterId): boolean {
    const waitingFor = this.#waitingFor.get(deadId)
    if (!waitingFor?.delete(survivorId) || waitingFor.size > 0) return false
    this.#waitingFor.delete(deadId)
    return true
  }

  /** Returns true while any surviving router has not acknowledged this router's death. */
  isPending(routerId: RouterId): boolean {
    return this.#waitingFor.has(routerId)
  }

  /** Deaths that a router has not acknowledged. They are sent again when it returns. */
  unacknowledgedBy(survivorId: RouterId): readonly RouterId[] {
    return [...this.#waitingFor].filter(([, waitingFor]) => waitingFor.has(survivorId)).map(([deadId]) => deadId)
  }
}
