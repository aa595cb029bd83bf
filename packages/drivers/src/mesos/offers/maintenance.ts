import type { CancelTimer, Clock, Millis } from '@waiter/base'
import type { InverseOffer, Unavailability } from '../api/messages.ts'
import type { Subscription } from '../api/subscription.ts'

/** Instances are moved off an agent this long before its maintenance, so that slow replacements have time to start. */
const LEAD_MS = 15 * 60_000
/**
 * The interval at which the master repeats its request to vacate an agent (an inverse offer), as long as maintenance is
 * scheduled and the agent still has tasks.
 */
const REPEAT_SECS = 30
/**
 * An inverse offer expires after this time. When maintenance is cancelled, the master just stops repeating the offer.
 */
const EXPIRY_MS = 3 * REPEAT_SECS * 1000

/** Whether a maintenance window is near or has begun. */
export function isMaintenanceDue(window: Unavailability | undefined, wallMs: Millis): boolean {
  if (window === undefined) return false
  const startMs = window.start.nanoseconds / 1e6
  const endMs = startMs + (window.duration?.nanoseconds ?? Number.POSITIVE_INFINITY) / 1e6
  return wallMs >= startMs - LEAD_MS && wallMs < endMs
}

/** Tracks inverse offers, which the master sends to request that agents be drained. */
export class Maintenance {
  readonly #expiries = new Map<string, CancelTimer>()
  readonly #clock: Clock
  readonly #setDraining: (agentId: string, isDraining: boolean) => void

  constructor(clock: Clock, setDraining: (agentId: string, isDraining: boolean) => void) {
    this.#clock = clock
    this.#setDraining = setDraining
  }

  receive({ id, agent_id, unavailability }: InverseOffer, subscription: Subscription): void {
    if (agent_id !== undefined) this.#set(agent_id.value, isMaintenanceDue(unavailability, this.#clock.wallMs()))
    const accept_inverse_offers = { inverse_offer_ids: [id], filters: { refuse_seconds: REPEAT_SECS } }
    void subscription.send({ type: 'ACCEPT_INVERSE_OFFERS', accept_inverse_offers })
  }

  close(): void {
    for (const cancelTimer of this.#expiries.values()) cancelTimer()
  }

  #set(agentId: string, isDraining: boolean): void {
    this.#expiries.get(agentId)?.()
    const wasDraining = this.#expiries.delete(agentId)
    if (isDraining)
      this.#expiries.set(
        agentId,
        this.#clock.schedule(EXPIRY_MS, () => this.#set(agentId, false)),
      )
    if (isDraining || wasDraining) this.#setDraining(agentId, isDraining)
  }
}
