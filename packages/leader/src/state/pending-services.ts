import {
  NO_ENTRIES,
  NO_MEMBERS,
  type ServiceId,
  withEntry,
  withMember,
  withoutEntry,
  withoutMember,
} from '@waiter/base'

/** The kind of a postponed change: `counts` affects only instance counts, and `routing` affects requests. */
export type PostponedChange = 'counts' | 'routing'

/**
 * The services whose changes have not been sent to one router yet. Each is either due, which means that it is sent as
 * soon as possible, or postponed because it is not urgent.
 */
export class PendingServices {
  #due: ReadonlySet<ServiceId> = NO_MEMBERS
  /** The postponed changes, oldest first. */
  #postponed: ReadonlyMap<ServiceId, PostponedChange> = NO_ENTRIES

  get due(): ReadonlySet<ServiceId> {
    return this.#due
  }

  get hasPostponed(): boolean {
    return this.#postponed.size > 0
  }

  add(serviceId: ServiceId): void {
    this.#due = withMember(this.#due, serviceId)
    this.#postponed = withoutEntry(this.#postponed, serviceId)
  }

  postpone(serviceId: ServiceId, change: PostponedChange): void {
    if (!this.#due.has(serviceId) && !this.isRoutingPostponed(serviceId))
      this.#postponed = withEntry(this.#postponed, serviceId, change)
  }

  isRoutingPostponed(serviceId: ServiceId): boolean {
    return this.#postponed.get(serviceId) === 'routing'
  }

  /** Marks up to `count` postponed services as ready to be sent to the router, oldest first. */
  release(count: number): void {
    for (const serviceId of this.#postponed.keys().take(count)) this.add(serviceId)
  }

  remove(serviceId: ServiceId): void {
    this.#due = withoutMember(this.#due, serviceId)
  }
}
