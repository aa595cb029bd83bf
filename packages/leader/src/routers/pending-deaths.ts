import type { RouterId } from '@waiter/base'

/**
 * Tracks router deaths that some survivors have not acknowledged yet. A dead router may have lent slots that the
 * borrowers still use. So its slots are freed only when every survivor has acknowledged the death and reported the
 * requests that it still runs on them.
 */
export class PendingDeaths {
  /** For each dead router, the survivors that have not acknowledged yet. */
  readonly #waitingFor = new Map<RouterId, Set<RouterId>>()

  /**
   * Records a router's death, and stops waiting for that router to acknowledge other deaths.
   *
   * @param survivors the routers that must acknowledge the death
   * @returns the dead routers whose death needs no more acknowledgements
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

  /** Returns the deaths that a router has not acknowledged, so that they can be resent when it reconnects. */
  unacknowledgedBy(survivorId: RouterId): readonly RouterId[] {
    return [...this.#waitingFor].filter(([, waitingFor]) => waitingFor.has(survivorId)).map(([deadId]) => deadId)
  }
}
