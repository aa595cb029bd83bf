import type { MesosEvent, TaskName } from './api/messages.ts'
import type { Subscription } from './api/subscription.ts'
import type { Maintenance } from './offers/maintenance.ts'
import { OfferLoop, type OfferLoopOptions } from './offers/offer-loop.ts'
import { Acknowledger } from './tasks/acknowledger.ts'
import { Reconciler, type ReconcilerOptions } from './tasks/reconciler.ts'

export interface EventHandlerOptions extends OfferLoopOptions, ReconcilerOptions {
  readonly maintenance: Maintenance
}

/**
 * Handles the events of one subscription to the Mesos master. Held offers, pending reconciliations and the record of
 * acknowledged updates are discarded when the subscription ends.
 */
export class EventHandler {
  readonly #subscription: Subscription
  readonly #options: EventHandlerOptions
  readonly #acknowledger: Acknowledger
  readonly #reconciler: Reconciler
  readonly #offers: OfferLoop

  constructor(subscription: Subscription, options: EventHandlerOptions) {
    this.#subscription = subscription
    this.#options = options
    this.#acknowledger = new Acknowledger(subscription, options.clock)
    this.#reconciler = new Reconciler(subscription, options)
    this.#offers = new OfferLoop(subscription, this.#reconciler, options)
    this.#reconciler.start()
    this.#offers.wake()
  }

  receive(event: MesosEvent): void {
    switch (event.type) {
      case 'OFFERS':
        this.#offers.add(event.offers.offers ?? [])
        break
      case 'RESCIND':
        this.#offers.rescind(event.rescind.offer_id.value)
        break
      case 'INVERSE_OFFERS':
        for (const offer of event.inverse_offers.inverse_offers ?? [])
          this.#options.maintenance.receive(offer, this.#subscription)
        break
      case 'UPDATE':
        this.#options.tracker.apply(event.update.status)
        this.#reconciler.review(event.update.status.task_id.value)
        this.#acknowledger.acknowledge(event.update.status)
        break
      default:
      // FAILURE events need no action, because each task on the agent gets its own status update.
    }
  }

  noteDemand(): void {
    this.#offers.wake()
  }

  kill(name: TaskName): void {
    void this.#subscription.send({ type: 'KILL', kill: name })
  }
}
