import type { InstanceId, Millis, RouterId, ServiceId } from '@waiter/base'
import type { BorrowedInstance } from '../reservation/borrowed-instance.ts'
import type { Slot } from '../slot.ts'
import type { SlotGrant } from './borrow-types.ts'

/** A slot that is borrowed from another router, for one request at a time. */
export class BorrowedSlot implements Slot {
  readonly lenderId: RouterId
  readonly grantId: number
  readonly serviceId: ServiceId
  readonly instance: BorrowedInstance
  readonly instanceId: InstanceId
  readonly host: string
  readonly port: number
  readonly startedAtMs: Millis
  readonly isExpired: boolean
  /** Set if the slot is for a request that is pinned to its instance. */
  readonly pinnedTo: InstanceId | undefined
  readonly slots = 1
  readonly inUse = 1
  readonly isRetired = false
  /** The slot may be reused for requests that began to wait before this time. */
  readonly keepBeforeMs: number
  readonly borrowedAtMs: number
  /**
   * Set once the lending router may have stopped counting this request, for example after a disconnect: the local slot
   * that counts the request as well (see `ReservationMachine.adopt`).
   */
  adopted: Slot | undefined
  /** How many times the slot was reused for another request. */
  keeps = 0
  /** True once the slot has been returned to its lender. */
  isOver = false

  constructor(lenderId: RouterId, grant: SlotGrant, nowMs: number) {
    const { instance } = grant
    this.lenderId = lenderId
    this.grantId = grant.grantId
    this.serviceId = grant.serviceId
    this.instance = instance
    this.instanceId = instance.instanceId
    this.host = instance.host
    this.port = instance.port
    this.startedAtMs = instance.startedAtMs
    this.isExpired = instance.expired === true
    this.pinnedTo = grant.isPinned ? instance.instanceId : undefined
    this.borrowedAtMs = nowMs
    this.keepBeforeMs = nowMs - grant.keepAgeMs
  }
}
