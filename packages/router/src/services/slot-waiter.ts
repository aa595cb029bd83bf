import { QueuedRequest, type QueueFailure, type Slot } from '@waiter/slots'
import type { ServiceRuntime } from './service-runtime.ts'

type Outcome = { slot: Slot } | { failure: QueueFailure }

/** A request of Waiter's own, such as a ping, that waits in a service's queue for a slot. */
export class SlotWaiter extends QueuedRequest {
  readonly #settled = Promise.withResolvers<Outcome>()
  readonly outcome: Promise<Outcome> = this.#settled.promise

  /** Takes a free slot, or else waits for one until the deadline. It does not ask for the service to start. */
  join(runtime: ServiceRuntime, deadlineMs: number): void {
    const slot = runtime.machine.reserve(performance.now())
    const refusal = slot ? undefined : runtime.machine.enqueue(this, deadlineMs, 0, performance.now())
    if (slot !== undefined) this.granted(slot)
    else if (refusal !== undefined) this.failed(refusal)
    else runtime.armTimer()
  }

  granted(slot: Slot): void {
    this.#settled.resolve({ slot })
  }

  failed(failure: QueueFailure): void {
    this.#settled.resolve({ failure })
  }
}
