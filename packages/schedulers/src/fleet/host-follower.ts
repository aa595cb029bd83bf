import { type CancelTimer, type Clock, type Logger, type Millis, type ServiceId, sleep } from '@waiter/base'
import type { ServiceDefinition } from '@waiter/services'
import type { Scheduler, SchedulerEvent, SilentHost } from '../scheduler.ts'
import { SchedulerMirror } from '../scheduler-mirror.ts'
import type { HostCapacity } from './choose-hosts.ts'
import { type ContactLimits, type HostContact, judgeContact } from './host-contact.ts'

/** The delay before a lost watch is reopened. It doubles up to the maximum. */
const RETRY_MS_FIRST = 20
const RETRY_MS_MAX = 500

/** A host of the cluster, as the leader controls it. */
export interface FleetHost {
  /** The permanent id of the host. */
  readonly hostId: string
  /** The scheduler of that host. Its watch ends or throws when the host becomes unreachable. */
  readonly scheduler: Scheduler
  /** The capacity that the host has reported. */
  capacity(): HostCapacity
}

/** A host, as the leader sees it. */
export interface HostReport {
  readonly hostId: string
  readonly contact: HostContact
  readonly drains: boolean
  /** True if the host is draining and other hosts can take its instances. False once only those with data are left. */
  readonly isEvacuating: boolean
  /** The number of instances known to run on the host. */
  readonly instances: number
}

export interface HostFollowerOptions {
  readonly host: FleetHost
  readonly clock: Clock
  readonly limits: ContactLimits
  readonly log: Logger
  /** Called after an event from the host has been applied to the leader's copy of that host's state (`mirror`). */
  readonly onEvent: (follower: HostFollower, event: SchedulerEvent) => void
  /** Called when the host becomes reachable or unreachable, or is declared dead. */
  readonly onContact: (follower: HostFollower) => void
}

/** Watches one host's scheduler while the host belongs to the cluster, and reconnects after every failure. */
export class HostFollower {
  readonly host: FleetHost
  readonly mirror: SchedulerMirror = new SchedulerMirror()
  /**
   * The CPU and memory of instances that the leader has assigned to this host, but that the host has not reported yet.
   */
  readonly pending: { cpus: number; memMb: number } = { cpus: 0, memMb: 0 }
  /** The services that this host was asked to start, without a known outcome. */
  readonly unconfirmedStarts: Map<ServiceId, ServiceDefinition> = new Map()
  /** The services that were deleted while this host was unreachable, until the host has deleted them too. */
  readonly unconfirmedDeletions: Map<ServiceId, ServiceDefinition> = new Map()
  /** True while the host is draining. It then gets new instances only if no other host can take them. */
  drains = false
  /** True if the host's running instances should move too, because another host can take them. */
  isEvacuating = false
  /** The services whose move away from this host is prepared, with the host that gets their code. */
  readonly preparedMoves: Map<ServiceId, { readonly to: HostFollower; isReady: boolean }> = new Map()
  readonly #options: HostFollowerOptions
  readonly #abort = new AbortController()
  #silentSinceMs: Millis | undefined
  #contact: HostContact = 'up'
  #cancelTimer: CancelTimer | undefined
  #hasListed = false
  #retryMs = RETRY_MS_FIRST

  constructor(options: HostFollowerOptions) {
    this.#options = options
    this.host = options.host
    this.#silentSinceMs = options.clock.nowMs()
  }

  /** Whether the host is reachable. If so, the leader's copy of its state (`mirror`) is up to date. */
  get isReachable(): boolean {
    return this.#silentSinceMs === undefined
  }

  /** Whether the host has ever told this leader what it runs. */
  get hasListed(): boolean {
    return this.#hasListed
  }

  get contact(): HostContact {
    return this.#contact
  }

  /** Whether the service's instances should move to other hosts. Those with a data directory cannot. */
  mustMove(id: ServiceId): boolean {
    return this.isEvacuating && this.mirror.definition(id)?.core['data-directory'] !== true
  }

  /** Whether that move may begin. */
  isMovingAway(id: ServiceId): boolean {
    return this.mustMove(id) && this.preparedMoves.get(id)?.isReady !== false
  }

  /** Describes the host to operators, and to the host itself while it waits for its instances to move. */
  report(): HostReport {
    const { host, mirror, drains } = this
    const instances = mirror.runningCount
    const canMove = (id: ServiceId): boolean => this.mustMove(id) && mirror.running(id).length > 0
    const isEvacuating = this.isEvacuating && (instances === 0 || [...mirror.serviceIds].some(canMove))
    return { hostId: host.hostId, contact: this.isReachable ? 'up' : this.#contact, drains, isEvacuating, instances }
  }

  /** Describes the host if it is unreachable, or has yet to delete a matching service. */
  describeSilence(matches: (definition: ServiceDefinition) => boolean): SilentHost | undefined {
    const known = { hostId: this.host.hostId, contact: this.#contact }
    if ([...this.unconfirmedDeletions.values()].some(matches)) return { ...known, instances: 'some' }
    if (this.isReachable) return undefined
    if (!this.#hasListed) return { ...known, instances: 'unknown' }
    const mayRun = (id: ServiceId): boolean => {
      const service = this.mirror.find(id)
      const count = this.mirror.requested(id) + this.mirror.running(id).length + this.mirror.stopping(id)
      return service !== undefined && count > 0 && matches(service.definition)
    }
    const hasSome = [...this.unconfirmedStarts.values()].some(matches) || [...this.mirror.serviceIds].some(mayRun)
    return { ...known, instances: hasSome ? 'some' : 'none' }
  }

  start(): void {
    this.#judge()
    void this.#run()
  }

  stop(): void {
    this.#abort.abort()
    this.#cancelTimer?.()
  }

  async #run(): Promise<void> {
    const { signal } = this.#abort
    const { host, log, clock } = this.#options
    while (!signal.aborted) {
      try {
        for await (const event of host.scheduler.watch(signal)) this.#hear(event)
      } catch (error) {
        log.debug({ err: error, hostId: host.hostId }, 'could not watch a host; retrying')
      }
      if (signal.aborted) return
      this.#fallSilent()
      await sleep(clock, this.#retryMs, signal)
      this.#retryMs = Math.min(this.#retryMs * 2, RETRY_MS_MAX)
    }
  }

  #hear(event: SchedulerEvent): void {
    const { host, log, onEvent } = this.#options
    if (this.#abort.signal.aborted) return
    if (!this.isReachable && event.kind === 'listing') {
      if (this.#contact !== 'up') log.info({ hostId: host.hostId }, 'a host is reachable again')
      this.#silentSinceMs = undefined
      this.#hasListed = true
      this.unconfirmedStarts.clear()
      this.#retryMs = RETRY_MS_FIRST
      this.#contact = 'up'
      this.#cancelTimer?.()
    }
    this.mirror.apply(event)
    onEvent(this, event)
  }

  #fallSilent(): void {
    if (!this.isReachable) return
    this.#silentSinceMs = this.#options.clock.nowMs()
    this.#options.onContact(this)
    this.#judge()
  }

  /** Updates the host's state from how long it has been silent, and schedules the next check. */
  #judge(): void {
    const { clock, limits, host, log, onContact } = this.#options
    const nowMs = clock.nowMs()
    const { contact, nextMs } = judgeContact(this.#silentSinceMs, nowMs, limits)
    this.#cancelTimer?.()
    if (nextMs !== Number.POSITIVE_INFINITY) this.#cancelTimer = clock.schedule(nextMs - nowMs, () => this.#judge())
    if (contact === this.#contact) return
    this.#contact = contact
    log.warn(
      { hostId: host.hostId, contact },
      contact === 'lost'
        ? 'a host is unreachable; its instances are used only as a last resort'
        : 'a host is considered dead; its instances will be replaced on demand',
    )
    onContact(this)
  }
}
