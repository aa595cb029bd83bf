import type { Millis } from '@waiter/base'
import type { Supply } from '@waiter/status/diagnosis'

/** The status speaks of the requests of this time. */
const RECENT_MS = 60_000

/**
 * Keeps the supply of instances that explains the requests which have lately ended in the queue. That is the last one,
 * unless more requests were lost while no instance was healthy. Some clients of a slow start leave just after its end.
 */
export class RefusalSupply {
  supply: Supply | undefined
  /** By so many requests, the losses without a healthy instance exceed the later ones. */
  #coldLead = 0
  #coldAtMs: Millis = 0

  note(supply: Supply, requests: number, nowMs: Millis): void {
    const isCold = supply.healthy === 0
    const lead = nowMs < this.#coldAtMs + RECENT_MS ? this.#coldLead : 0
    this.#coldLead = Math.max(0, lead + (isCold ? requests : -requests))
    if (isCold) this.#coldAtMs = nowMs
    if (isCold || this.#coldLead === 0) this.supply = supply
  }
}
