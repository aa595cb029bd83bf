import type { InstanceId, Millis } from '@waiter/base'
import type { EventKind } from '@waiter/status'

/** Beyond this number, the oldest event of a service is dropped. */
export const EVENTS_MAX = 100

export interface LoggedEvent {
  readonly atMs: Millis
  readonly kind: EventKind
  readonly instanceId: InstanceId | null
  readonly cause: string
  /** The change in the number of healthy instances that the event caused. */
  readonly gain: number
}

type Details = [kind: EventKind, instanceId: InstanceId | null, cause: string, gain: number]
const DETAILS: Details['length'] = 4
/** Up to this many events, the arrays are copied to grow, because `push` would reserve more room than they use. */
const FEW_EVENTS = 16

/**
 * The recent events of one service. They are stored in two flat arrays rather than as objects, which gives the garbage
 * collector two objects fewer per event.
 */
export class EventLog {
  #times: Millis[] = []
  #details: Details[number][] = []

  add({ atMs, kind, instanceId, cause, gain }: LoggedEvent): void {
    if (this.#times.length < FEW_EVENTS) {
      this.#times = this.#times.concat([atMs])
      this.#details = this.#details.concat([kind, instanceId, cause, gain])
      return
    }
    this.#details.push(kind, instanceId, cause, gain)
    if (this.#times.push(atMs) <= EVENTS_MAX) return
    this.#times.shift()
    this.#details.splice(0, DETAILS)
  }

  mentions(instanceId: InstanceId): boolean {
    return this.#details.includes(instanceId)
  }

  /** Returns the events in the order in which they were added. */
  list(): LoggedEvent[] {
    return this.#times.map((atMs, at) => {
      const [kind, instanceId, cause, gain] = this.#details.slice(at * DETAILS, (at + 1) * DETAILS) as Details
      return { atMs, kind, instanceId, cause, gain }
    })
  }
}
