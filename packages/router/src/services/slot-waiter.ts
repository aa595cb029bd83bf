import { QueuedRequest, type QueueFailure, type Slot } from '@waiter/slots'

/** A request of Waiter's own, such as a ping, that waits in a service's queue for a slot. */
export class SlotWaiter extends QueuedRequest {
  readonly outcome: Promise<{ slot: Slot } | { failure: QueueFailure }>
  #resolve: (outcome: { slot: Slot } | { failure: QueueFailure }) => void = () => undefined

  constructor() {
    super()
    this.outcome = new Promise(resolve => {
      this.#resolve = resolve
    })
  }

  granted(slot: Slot): void {
    this.#resolve({ slot })
  }

  failed(failure: QueueFailure): void {
    this.#resolve({ failure })
  }
}
