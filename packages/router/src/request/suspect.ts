import type { InstanceId } from '@waiter/base'
import type { Slot } from '@waiter/slots'
import type { ServiceRuntime } from '../services/service-runtime.ts'
import type { RequestEnvironment } from './request-environment.ts'

/** A busy service always has other requests, so a suspect lets them go first for this long at most. */
export const ASIDE_MS_MAX = 1_000
const LOOK_EVERY_MS = 25

/**
 * A request that is retried because its instance broke it off, and that may have ended the process. If it went first, it
 * would end the replacement too, before any request that has waited for the restart is answered. So it steps aside once for
 * each new instance. Several suspects then return one by one, so that the guilty one does not take the others with it.
 */
export class Suspect {
  readonly #runtime: ServiceRuntime
  readonly #environment: Pick<RequestEnvironment, 'schedule'>
  readonly #comeBack: () => void
  /** The last instance that has offered a slot. */
  #instanceId: InstanceId
  #cancelTimer: (() => void) | undefined

  /** @param comeBack puts the request into the queue again */
  constructor(
    runtime: ServiceRuntime,
    environment: Pick<RequestEnvironment, 'schedule'>,
    broken: Slot,
    comeBack: () => void,
  ) {
    this.#runtime = runtime
    this.#environment = environment
    this.#instanceId = broken.instanceId
    this.#comeBack = comeBack
  }

  /**
   * Gives the slot back if other requests should go first, and then returns true.
   * @param leftMs how much longer the request may wait
   */
  stepsAside(slot: Slot, leftMs: number): boolean {
    const isNewInstance = slot.instanceId !== this.#instanceId
    this.#instanceId = slot.instanceId
    if (!isNewInstance || leftMs <= 2 * ASIDE_MS_MAX || this.#countRequests() <= 1) return false
    this.#lookLater(ASIDE_MS_MAX)
    this.#runtime.release(slot, 'unused')
    return true
  }

  /** Ends the wait. Returns false if the request has not stepped aside. */
  cancel(): boolean {
    if (this.#cancelTimer === undefined) return false
    this.#cancelTimer()
    this.#cancelTimer = undefined
    return true
  }

  #lookLater(leftMs: number): void {
    this.#cancelTimer = this.#environment.schedule(LOOK_EVERY_MS, () => {
      this.#cancelTimer = undefined
      if (leftMs > LOOK_EVERY_MS && this.#countRequests() > 0) this.#lookLater(leftMs - LOOK_EVERY_MS)
      else this.#comeBack()
    })
  }

  /** Counts the requests that have a slot here, or wait for one at any router. */
  #countRequests(): number {
    const { slotsInUse, waiting, waitingForeign, waitingElsewhere } = this.#runtime.machine
    return slotsInUse + waiting + Math.max(waitingForeign, waitingElsewhere)
  }
}
