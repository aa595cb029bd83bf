import { type InstanceId, NO_MEMBERS, type RouterId, withMember, withoutMember } from '@waiter/base'
import type { ExpectedRouters } from './expected-routers.ts'
import type { LedgerInstance } from './ledger-types.ts'
import type { RouterLease } from './router-lease.ts'
import type { Shares } from './shares.ts'

/** What a new leader knows of the slots that earlier leaders have assigned, while it waits for routers. */
interface Inheritance {
  readonly expected: ExpectedRouters
  /** The level of each instance when this leader first saw it. No more slots can have been assigned. */
  readonly levels: Map<InstanceId, number>
  /** The slots that expected routers have reported as their own. The missing routers cannot have these. */
  readonly reported: Map<InstanceId, number>
  readonly reporters: Set<RouterId>
}

/**
 * Knows which slots of one service may be with routers that the leader cannot reach, and so how many are left for the
 * others (rules L5 and L17). A _silent_ router has no connection to the leader. A _missing_ one has not even reported
 * the slots that it got from an earlier leader.
 */
export class AbsentRouters {
  #silent: ReadonlySet<RouterLease> = NO_MEMBERS
  #inheritance: Inheritance | undefined

  /** @param expected the routers that may have slots from an earlier leader */
  constructor(expected: ExpectedRouters | undefined) {
    if (expected !== undefined)
      this.#inheritance = { expected, levels: new Map(), reported: new Map(), reporters: new Set() }
  }

  get isAnyMissing(): boolean {
    return this.#inheritance?.expected.isWaiting === true
  }

  get isEmpty(): boolean {
    return this.#silent.size === 0 && !this.isAnyMissing
  }

  isMissing(routerId: RouterId): boolean {
    return this.#inheritance?.expected.has(routerId) === true && !this.#inheritance.reporters.has(routerId)
  }

  isSilent(lease: RouterLease): boolean {
    return this.#silent.has(lease)
  }

  setSilent(lease: RouterLease, isSilent: boolean): void {
    this.#silent = isSilent ? withMember(this.#silent, lease) : withoutMember(this.#silent, lease)
  }

  /** Records the first report of a missing router. */
  noteReport(routerId: RouterId, shares: Shares): void {
    if (this.#inheritance === undefined) return
    const { reported, reporters } = this.#inheritance
    reporters.add(routerId)
    for (const [instanceId, slots] of shares) reported.set(instanceId, (reported.get(instanceId) ?? 0) + slots)
  }

  noteInstance({ instanceId, slots, level = slots, isFresh = false }: LedgerInstance): void {
    const levels = this.#inheritance?.levels
    if (levels?.has(instanceId) === false) levels.set(instanceId, isFresh ? 0 : level)
  }

  /** Ends the wait for good if no router is missing any more. @returns true if it has ended with this call */
  endWait(): boolean {
    if (this.#inheritance === undefined || this.isAnyMissing) return false
    this.#inheritance = undefined
    return true
  }

  /** Returns the slots of an instance that silent routers are known to hold. */
  heldOf(instanceId: InstanceId): number {
    let held = 0
    for (const lease of this.#silent) held += lease.held.get(instanceId) ?? 0
    return held
  }

  /**
   * Returns how many slots of an instance the other routers may have together. Absent routers count against the
   * instance's level, and not against a lower number of `slots`, because most of them have ended.
   */
  leftOf({ instanceId, slots, level = slots }: LedgerInstance): number {
    const { levels, reported } = this.#inheritance ?? {}
    const unreported = Math.max(0, (levels?.get(instanceId) ?? 0) - (reported?.get(instanceId) ?? 0))
    return Math.max(0, Math.min(slots, level - unreported - this.heldOf(instanceId)))
  }
}
