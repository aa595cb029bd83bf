import type { ServiceId } from '@waiter/base'
import type { Fence } from '../scheduler.ts'
import type { HostFollower } from './host-follower.ts'
import type { PlacementOptions } from './placement.ts'

/** The limit on the deletions that are kept for an unreachable host which is not known to run those services. */
const FORGOTTEN_MAX = 10_000
const DELETE_RETRY_MS = 1_000

interface Parts extends Pick<PlacementOptions, 'followers' | 'clock' | 'log'> {
  fence(): Fence | undefined
  isStopped(): boolean
}

/** Applies the changes that a host has missed, when it reconnects. */
export class MissedChanges {
  readonly #parts: Parts
  /** The services that were deleted while their host was unreachable. */
  readonly #forgotten = new Map<string, Set<ServiceId>>()

  constructor(parts: Parts) {
    this.#parts = parts
  }

  isDeleted(id: ServiceId): boolean {
    return [...this.#forgotten.values()].some(ids => ids.has(id))
  }

  deleteOnReturn({ host, mirror }: HostFollower, id: ServiceId): void {
    const ids = this.#forgotten.get(host.hostId) ?? new Set()
    if (mirror.has(id) || ids.size < FORGOTTEN_MAX) this.#forgotten.set(host.hostId, ids.add(id))
  }

  cancelDeletion(id: ServiceId): void {
    for (const ids of this.#forgotten.values()) ids.delete(id)
  }

  forgetHost(hostId: string): void {
    this.#forgotten.delete(hostId)
  }

  /** Returns the services that must go from a host that has listed its services anew. */
  takeDeletions({ host, mirror, unconfirmedDeletions }: HostFollower): ReadonlySet<ServiceId> {
    const ids = this.#forgotten.get(host.hostId) ?? new Set<ServiceId>()
    this.#forgotten.delete(host.hostId)
    for (const id of unconfirmedDeletions.keys()) if (!ids.has(id) || !mirror.has(id)) unconfirmedDeletions.delete(id)
    return ids
  }

  deleteNow(follower: HostFollower, id: ServiceId): void {
    follower.unconfirmedDeletions.set(id, follower.mirror.find(id)!.definition)
    follower.mirror.forget(id)
    this.#deleteUntilDone(follower, id)
  }

  /** Repeats a failed deletion until the host has applied it. The host's next listing ends the attempts, too. */
  #deleteUntilDone(follower: HostFollower, id: ServiceId): void {
    const { host, mirror, unconfirmedDeletions } = follower
    this.settle(follower, 'delete', async fence => {
      try {
        await host.scheduler.delete(id, fence)
        unconfirmedDeletions.delete(id)
      } catch (error) {
        this.#parts.clock.schedule(DELETE_RETRY_MS, () => {
          // The leader has started the service on this host again.
          if (mirror.has(id)) unconfirmedDeletions.delete(id)
          const isDue =
            !this.#parts.isStopped() && follower.isReachable && this.#parts.followers.get(host.hostId) === follower
          if (isDue && unconfirmedDeletions.has(id)) this.#deleteUntilDone(follower, id)
        })
        throw error
      }
    })
  }

  settle(follower: HostFollower, what: string, work: (fence: Fence) => Promise<void>): void {
    const fence = this.#parts.fence()
    if (fence === undefined) return
    work(fence).catch(error =>
      this.#parts.log.warn(
        { err: error, hostId: follower.host.hostId, what },
        'cannot apply a change that a host missed while it was disconnected',
      ),
    )
  }
}
