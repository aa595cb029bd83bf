import type { CancelTimer, ServiceId } from '@waiter/base'
import type { Fence } from '../scheduler.ts'
import { type DataRecordSource, hasData } from './data-placement.ts'
import type { FleetLimitOptions } from './fleet-limit.ts'
import type { HostFollower } from './host-follower.ts'

/** The delay before a misplaced service is deleted again after a failure. */
const RETRY_MS = 1_000
const REASON = 'Its data directory was removed, replaced, or assigned to another host.'

/**
 * Deletes a service on a host that does not have its data directory any more. Otherwise a host that returns after an
 * outage would serve an outdated copy. The leader starts the service again if it is still needed.
 */
export class DataReconciler {
  readonly #options: FleetLimitOptions
  readonly #deleting = new Set<string>()
  readonly #unsubscribe: () => void
  #cancelRetry: CancelTimer | undefined
  #isStopped = false

  constructor(options: FleetLimitOptions, records: DataRecordSource) {
    this.#options = options
    this.#unsubscribe = records.onChange(() => {
      this.#review()
      this.republish()
    })
  }

  /** Handles a host that has (re)connected. Call it before its listing is published. */
  noteListing(follower: HostFollower): void {
    const { view, data } = this.#options
    for (const id of follower.mirror.serviceIds) {
      const definition = view.definedAs(id)
      if (definition === undefined || data.hostOf(definition) !== follower.host.hostId) continue
      // The leader has requested replacements while the host was away, but the original instances still run.
      view.setPostponed(definition, Math.max(0, view.postponed(id) - follower.mirror.requested(id)))
    }
    this.#review()
  }

  /** Republishes the services that have a data directory, because the reason why they cannot start may have changed. */
  republish(): void {
    const { view } = this.#options
    for (const id of view.findIds(hasData)) view.publishService(id)
  }

  stop(): void {
    this.#isStopped = true
    this.#unsubscribe()
    this.#cancelRetry?.()
  }

  #review(): void {
    for (const follower of this.#options.followers.values())
      for (const id of follower.mirror.serviceIds) if (this.#isMisplaced(follower, id)) void this.#evict(follower, id)
  }

  #isMisplaced(follower: HostFollower, id: ServiceId): boolean {
    const definition = follower.mirror.definition(id)
    return follower.isReachable && definition !== undefined && this.#options.data.isMisplaced(follower, definition)
  }

  async #evict(follower: HostFollower, id: ServiceId): Promise<void> {
    const { inTurn, log, clock } = this.#options
    const { hostId } = follower.host
    const key = `${hostId} ${id}`
    if (this.#deleting.has(key)) return
    this.#deleting.add(key)
    try {
      await inTurn(id, fence => this.#delete(follower, id, fence))
    } catch (error) {
      log.warn({ err: error, serviceId: id, hostId }, 'cannot stop a service whose data directory is gone; retrying')
    }
    this.#deleting.delete(key)
    if (this.#isStopped || !this.#isMisplaced(follower, id)) return
    this.#cancelRetry?.()
    this.#cancelRetry = clock.schedule(RETRY_MS, () => this.#review())
  }

  async #delete(follower: HostFollower, id: ServiceId, fence: Fence): Promise<void> {
    const { host, mirror } = follower
    const { view, reports, log } = this.#options
    const definition = mirror.definition(id)
    if (definition === undefined) return
    log.warn({ serviceId: id, hostId: host.hostId }, 'stopping a service whose data directory is not on its host')
    // A defined service stays listed when no host has it, so the leader can scale it up again.
    if (view.definedAs(id) === undefined) view.define(definition)
    await host.scheduler.delete(id, fence, REASON)
    await reports.until(() => !follower.isReachable || !mirror.has(id))
  }
}
