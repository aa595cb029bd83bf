import type { CancelTimer, ServiceId } from '@waiter/base'
import type { Fence, InstanceRecord, ServiceRecord } from '../scheduler.ts'
import type { FleetLimit, FleetLimitOptions } from './fleet-limit.ts'
import type { HostFollower } from './host-follower.ts'
import { countMissing } from './placement.ts'

/** A service that has never become healthy on a host is moved to another after this many consecutive failures. */
const FAILURES_BEFORE_MOVE = 2
/**
 * How long a host that is out of capacity keeps the instances that it cannot start, before they are assigned to the
 * next host. It matches the interval at which such a host retries a launch.
 */
const PASS_ON_MS = 1_000

export interface ServiceMoverOptions extends FleetLimitOptions {
  readonly limit: FleetLimit
}

/** Whether a host cannot start instances that another host may: it has no capacity, or cannot get their code or port. */
export function isRefusing(follower: HostFollower, id: ServiceId): boolean {
  const service = follower.mirror.find(id)
  if (service?.noRoom !== undefined) return true
  const { release, image, 'fixed-port': port } = service?.definition.effective ?? {}
  return (release ?? image ?? port) !== undefined && service?.startTrouble != null && countMissing(follower, id) > 0
}

/** Moves instances that fail to start on one host to another host. The service's requested count stays the same. */
export class ServiceMover {
  readonly #options: ServiceMoverOptions
  /** The services whose missing instances are about to be passed on to other hosts. */
  readonly #passing = new Map<ServiceId, CancelTimer>()
  #isStopped = false

  constructor(options: ServiceMoverOptions) {
    this.#options = options
  }

  /** A service avoids a host after a failed start there, and may use it again after a successful one. */
  noteInstance(follower: HostFollower, record: InstanceRecord): void {
    const { hostId } = follower.host
    const { serviceId } = record
    if (record.state === 'healthy') this.#options.failedPlaces.clear(serviceId, hostId)
    if (record.state !== 'failed' || record.healthyAtMs !== null || this.#options.followers.size < 2) return
    const failures = this.#options.placement.noteFailure(
      follower,
      serviceId,
      record.message ?? 'The host gave no reason',
    )
    if (failures >= FAILURES_BEFORE_MOVE) void this.#inTurn(serviceId, fence => this.#move(follower, serviceId, fence))
  }

  /** Handles a host's report that it cannot start the missing instances of a service ({@link isRefusing}). */
  noteRefusal(id: ServiceId): void {
    if (this.#options.followers.size < 2 || this.#isStopped || this.#passing.has(id)) return
    const step = async (): Promise<void> => {
      await this.#inTurn(id, fence => this.#passOn(id, fence))
      this.#passing.delete(id)
      if (this.#findRefusing(id) !== undefined) this.noteRefusal(id)
    }
    this.#passing.set(
      id,
      this.#options.clock.schedule(PASS_ON_MS, () => void step()),
    )
  }

  stop(): void {
    this.#isStopped = true
    for (const cancelTimer of this.#passing.values()) cancelTimer()
  }

  async #inTurn(id: ServiceId, work: (fence: Fence) => Promise<void>): Promise<void> {
    try {
      await this.#options.inTurn(id, work)
    } catch (error) {
      this.#options.log.warn({ err: error, serviceId: id }, 'cannot move a service to another host')
    }
  }

  /** The service fails to start on this host, so its missing instances are started on other hosts. */
  async #move(from: HostFollower, id: ServiceId, fence: Fence): Promise<void> {
    const service = from.mirror.find(id)
    if (service === undefined || !from.isReachable || !this.#options.placement.hasOther(from, id)) return
    const isUp = from.mirror.running(id).some(record => record.healthyAtMs !== null)
    if (isUp && countMissing(from, id) === 0) return
    this.#options.log.info(
      { serviceId: id, hostId: from.host.hostId },
      'a service fails to start on a host; moving it to another host',
    )
    await this.#options.view.whileCounting(id, async () => {
      const count = isUp
        ? await this.#options.placement.lowerAt(from, id, countMissing(from, id), fence)
        : await this.#clear(from, service, fence)
      if (count > 0) await this.#options.limit.start(service.definition, count, fence)
    })
  }

  /**
   * Moves instances that a host has no capacity for to the next host, round-robin, because the leader does not know
   * which host has capacity. Each call moves them by one host, so that every host has time to try starting them.
   */
  async #passOn(id: ServiceId, fence: Fence): Promise<void> {
    const from = this.#findRefusing(id)
    const to = from && this.#options.placement.findNext(from, id)
    const service = this.#options.view.describe(id)
    if (from === undefined || to === undefined || service === undefined) return
    await this.#options.view.whileCounting(id, async () => {
      const count = await this.#options.placement.lowerAt(from, id, countMissing(from, id), fence)
      if (count === 0) return
      const { limit } = this.#options
      if (limit.countStartable(service.definition, count) < count)
        return await limit.start(service.definition, count, fence)
      await this.#options.placement.startAt(to, service.definition, count, fence).catch(async error => {
        if (to.unconfirmedStarts.has(id)) throw error
        this.#options.placement.noteFailure(to, id, (error as Error).message)
        await limit.start(service.definition, count, fence)
      })
    })
  }

  #findRefusing(id: ServiceId): HostFollower | undefined {
    return [...this.#options.followers.values()].find(follower => follower.isReachable && isRefusing(follower, id))
  }

  /** Deletes the service on one host. @returns how many instances had been requested there */
  async #clear(from: HostFollower, { definition: { id }, requested }: ServiceRecord, fence: Fence): Promise<number> {
    await from.host.scheduler.delete(id, fence, 'The service moves to another host.')
    await this.#options.reports.until(() => !from.isReachable || !from.mirror.has(id))
    return requested
  }
}
