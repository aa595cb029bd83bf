import { BoundedMap, type InstanceId, type ServiceId } from '@waiter/base'
import { SESSIONS_MAX, type SessionPlace } from './session-types.ts'

interface Row {
  readonly instanceId: InstanceId
  /** When a router last sent the row to the leader, or got it from there. */
  sharedAtMs: number
}

/** Says which instance has which session of one service. When it is full, it forgets the least recently used one. */
export class SessionTable {
  readonly #rows: BoundedMap<string, Row>
  /** All rows of an instance share one copy of its id. */
  readonly #instanceIds = new Map<InstanceId, InstanceId>()

  constructor(sizeMax: number = SESSIONS_MAX) {
    this.#rows = new BoundedMap(sizeMax)
  }

  get size(): number {
    return this.#rows.size
  }

  get(key: string): Row | undefined {
    return this.#rows.get(key)
  }

  /** Returns a session's row, and makes it the last to be forgotten. */
  use(key: string): Row | undefined {
    const row = this.#rows.get(key)
    if (row !== undefined) this.#rows.setNewest(key, row)
    return row
  }

  set(key: string, instanceId: InstanceId, nowMs: number): void {
    if (!this.#instanceIds.has(instanceId)) this.#instanceIds.set(instanceId, instanceId)
    this.#rows.setNewest(key, { instanceId: this.#instanceIds.get(instanceId)!, sharedAtMs: nowMs })
  }

  /** Returns the keys, starting with the least recently used. */
  keys(): IterableIterator<string> {
    return this.#rows.keys()
  }

  /** Forgets the least recently used sessions, until at most `size` are left. */
  shrinkTo(size: number): void {
    for (const key of this.#rows.keys()) {
      if (this.#rows.size <= size) return
      this.#rows.delete(key)
    }
  }

  /** Forgets the sessions of the instances that are gone. */
  dropInstances(isGone: (instanceId: InstanceId) => boolean): void {
    const gone = new Set([...this.#instanceIds.keys()].filter(isGone))
    if (gone.size === 0) return
    for (const instanceId of gone) this.#instanceIds.delete(instanceId)
    for (const [key, { instanceId }] of this.#rows) if (gone.has(instanceId)) this.#rows.delete(key)
  }
}

/** The sessions of one service, at a router or at the leader. */
export interface HeldSessions {
  readonly table: SessionTable
  /** Returns true if requests of sessions may wait for this instance. */
  keeps(instanceId: InstanceId): boolean
}

/** Returns the sessions of a service, or undefined if it is unknown or has no `affinity`. */
export type FindSessions = (serviceId: ServiceId) => HeldSessions | undefined

/** Returns the first of these services in which an instance keeps the session. This counts as a use of the session. */
export function findPlace(find: FindSessions, serviceIds: readonly ServiceId[], key: string): SessionPlace | undefined {
  for (const serviceId of serviceIds) {
    const sessions = find(serviceId)
    const row = sessions?.table.use(key)
    if (row !== undefined && sessions?.keeps(row.instanceId)) return { serviceId, instanceId: row.instanceId }
  }
  return undefined
}
