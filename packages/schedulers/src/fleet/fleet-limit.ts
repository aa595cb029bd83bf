import type { CancelTimer, ServiceId } from '@waiter/base'
import type { ServiceDefinition } from '@waiter/services'
import { countAllowed } from '../instance-limit.ts'
import type { Fence } from '../scheduler.ts'
import { hasData } from './data-placement.ts'
import type { FleetView } from './fleet-view.ts'
import { isUnfit, type Placement, type PlacementOptions } from './placement.ts'

/** The delay before postponed instances are requested again after all hosts have refused them. */
const RETRY_MS = 1_000

export interface FleetLimitOptions extends PlacementOptions {
  readonly view: FleetView
  readonly placement: Placement
  /**
   * Runs `work` once the pending changes to the service have finished. It skips `work` until the leader has issued its
   * first command, because the leader's term (`fence`) is unknown before that.
   */
  inTurn(id: ServiceId, work: (fence: Fence) => Promise<void>): Promise<void>
}

/**
 * Keeps each service within `max-instances` over all hosts. Instances that would exceed it are postponed until stopping
 * ones have ended, or until their host is declared dead. Instances that cannot get their data directory are postponed too.
 */
export class FleetLimit {
  readonly #options: FleetLimitOptions
  readonly #retries = new Map<ServiceId, CancelTimer>()
  #isStopped = false

  constructor(options: FleetLimitOptions) {
    this.#options = options
  }

  /** Requests `count` more instances, now or when there is room. The caller must have the service's turn. */
  async start(definition: ServiceDefinition, count: number, fence: Fence): Promise<void> {
    // A data directory that does not exist yet is planned on another host after each refusal.
    for (let hostsLeft = hasData(definition) ? this.#options.followers.size : 1; ; hostsLeft--) {
      try {
        return await this.#tryStart(definition, count, fence)
      } catch (error) {
        if (hostsLeft <= 1 || !isUnfit(error)) throw error
      }
    }
  }

  async #tryStart(definition: ServiceDefinition, count: number, fence: Fence): Promise<void> {
    const { view, placement, data } = this.#options
    if (placement.deleting.has(definition.id)) return
    const isBlocked =
      hasData(definition) && !(await data.admit(definition, planned => placement.chooseDataHost(definition, planned)))
    const wanted = view.postponed(definition.id) + count
    if (isBlocked) {
      view.keep(definition, wanted)
      if (wanted > 0) this.#retryLater(definition.id)
      return
    }
    const startable = this.countStartable(definition, wanted)
    // A service without instances must still be stored on a host.
    if (startable > 0 || wanted === 0) await placement.start(definition, startable, fence)
    view.setPostponed(definition, wanted - startable)
    // An instance may have ended while the hosts were being called.
    if (startable > 0) this.noteChange(definition.id)
  }

  /** Returns how many of `count` further instances fit within the limit now. */
  countStartable(definition: ServiceDefinition, count: number): number {
    let given = 0
    let stopping = 0
    for (const { contact, mirror } of this.#options.followers.values()) {
      if (contact === 'given-up') continue
      given += mirror.requested(definition.id)
      stopping += mirror.stopping(definition.id)
    }
    const requested = given + count
    // Stopping instances still use their memory, too.
    const fitting = Math.max(requested, this.#options.placement.countFitting(definition)) - stopping
    const allowed = countAllowed({ definition, requested, stopping })
    const hasOwnLimit = definition.core['max-instances'] !== undefined
    return Math.max(0, (hasOwnLimit ? allowed : Math.min(allowed, fitting)) - given)
  }

  /** Starts the postponed instances of a service if a change has made room for them. */
  noteChange(id: ServiceId): void {
    const { view, inTurn, log } = this.#options
    if (view.postponed(id) === 0 || this.#retries.has(id) || this.#isStopped) return
    inTurn(id, async fence => {
      const definition = view.definedAs(id)
      if (definition === undefined || this.countStartable(definition, view.postponed(id)) === 0) return
      await view.whileCounting(id, () => this.start(definition, 0, fence))
    }).catch(error => {
      if (this.#isStopped || this.#retries.has(id)) return
      log.warn({ err: error, serviceId: id }, 'cannot start instances that waited for max-instances; retrying')
      this.#retryLater(id)
    })
  }

  #retryLater(id: ServiceId): void {
    if (this.#isStopped || this.#retries.has(id)) return
    const retry = (): void => {
      this.#retries.delete(id)
      this.noteChange(id)
    }
    this.#retries.set(id, this.#options.clock.schedule(RETRY_MS, retry))
  }

  stop(): void {
    this.#isStopped = true
    for (const cancel of this.#retries.values()) cancel()
  }
}
