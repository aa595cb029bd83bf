import { BoundedMap, type ServiceId } from '@waiter/base'
import type { FindSessions } from './session-table.ts'
import { SESSIONS_MAX, type SessionBinding, UPDATE_ROWS_MAX } from './session-types.ts'

/**
 * The sessions that must be sent to one peer. It holds only their keys, and reads the instances from the tables when a
 * message is built. So a slow peer gets the newest state, and costs no more memory than the tables do.
 */
export class SessionOutbox {
  readonly #keys = new Map<ServiceId, BoundedMap<string, true>>()

  get isEmpty(): boolean {
    return this.#keys.size === 0
  }

  add(serviceId: ServiceId, keys: Iterable<string>): void {
    const pending = this.#keys.get(serviceId) ?? new BoundedMap<string, true>(SESSIONS_MAX)
    for (const key of keys) pending.set(key, true)
    if (pending.size > 0) this.#keys.set(serviceId, pending)
  }

  clear(): void {
    this.#keys.clear()
  }

  /** Removes and returns the bindings for one message. Services take turns from one message to the next. */
  take(find: FindSessions): SessionBinding[] {
    const bindings: SessionBinding[] = []
    for (const [serviceId, pending] of this.#keys) {
      this.#keys.delete(serviceId)
      const table = find(serviceId)?.table
      for (const key of pending.keys()) {
        if (bindings.length === UPDATE_ROWS_MAX) {
          this.#keys.set(serviceId, pending)
          return bindings
        }
        pending.delete(key)
        const row = table?.get(key)
        if (row !== undefined) bindings.push({ serviceId, key, instanceId: row.instanceId })
      }
    }
    return bindings
  }
}
