import { NO_MEMBERS, type RouterId } from '@waiter/base'

interface Death {
  /** The survivors that have not acknowledged it yet. */
  readonly waitingFor: Set<RouterId>
  readonly nonBorrowers: ReadonlySet<RouterId>
}

/**
 * Tracks router deaths that some survivors have not acknowledged yet. A dead router may have lent slots that the
 * borrowers still use. So its slots are freed only when every survivor has acknowledged the death and reported the
 * requests that it still runs on them.
 */
export class PendingDeaths {
  readonly #deaths = new Map<RouterId, Death>()

  /**
   * Records a router's death, and stops waiting for that router to acknowledge other deaths.
   *
   * @param survivors the routers that must acknowledge the death
   * @param nonBorrowers the routers that are known to use none of its slots
   * @returns the dead routers whose death needs no more acknowledgements
   */
  begin(
    deadId: RouterId,
    survivors: readonly RouterId[],
    nonBorrowers: ReadonlySet<RouterId> = NO_MEMBERS,
  ): readonly RouterId[] {
    this.#deaths.set(deadId, { waitingFor: new Set(survivors), nonBorrowers })
    for (const { waitingFor } of this.#deaths.values()) waitingFor.delete(deadId)
    return this.#takeDone()
  }

  /**
   * Stops waiting for a lost router wherever it uses no slot of the dead one, so that their time-outs do not add up.
   *
   * @returns the dead routers whose death needs no more acknowledgements
   */
  excuse(lostId: RouterId): readonly RouterId[] {
    for (const { waitingFor, nonBorrowers } of this.#deaths.values())
      if (nonBorrowers.has(lostId)) waitingFor.delete(lostId)
    return this.#takeDone()
  }

  /** @returns true if this was the last missing acknowledgement */
  acknowledge(deadId: RouterId, survivorId: RouterId): boolean {
    const waitingFor = this.#deaths.get(deadId)?.waitingFor
    if (!waitingFor?.delete(survivorId) || waitingFor.size > 0) return false
    this.#deaths.delete(deadId)
    return true
  }

  /** Returns true while any surviving router has not acknowledged this router's death. */
  isPending(routerId: RouterId): boolean {
    return this.#deaths.has(routerId)
  }

  /** Returns the deaths that a router has not acknowledged, so that they can be resent when it reconnects. */
  unacknowledgedBy(survivorId: RouterId): readonly RouterId[] {
    return [...this.#deaths].filter(([, { waitingFor }]) => waitingFor.has(survivorId)).map(([deadId]) => deadId)
  }

  #takeDone(): readonly RouterId[] {
    const done = [...this.#deaths].filter(([, { waitingFor }]) => waitingFor.size === 0).map(([deadId]) => deadId)
    for (const deadId of done) this.#deaths.delete(deadId)
    return done
  }
}
