import type { InstanceId, Millis, RouterId, ServiceId } from '@waiter/base'
import type { ReservationMachine } from '../reservation/reservation-machine.ts'
import type { ReleaseStatus, Slot } from '../slot.ts'

/** An instance as a lender tells a borrower of it. */
export interface BorrowedInstance {
  readonly instanceId: InstanceId
  readonly host: string
  readonly port: number
  readonly startedAtMs: Millis
  readonly expired?: boolean
  readonly extraPorts: readonly number[]
  readonly logDirectory: string | null
}

/** A borrower's requests that wait for a slot of one service. Replaces its previous need. */
export interface SlotNeed {
  readonly serviceId: ServiceId
  /** The last grant that the borrower had seen when it wrote this; later ones have served the first of `waiting`. */
  readonly lastGrantId: number
  /** The next ones to be served there, at most `NEED_REQUESTS_MAX`; empty: none waits any more. */
  readonly waiting: readonly NeedingRequest[]
}

/** A request that waits, as its router tells others of it. */
export interface NeedingRequest {
  readonly ageMs: number
  readonly priority: number
  /** The request's flow. 0 is the default flow. */
  readonly flow: number
  /** Until it gives up; `Infinity`: never. */
  readonly leftMs: number
}

/** A slot, lent for one request. */
export interface SlotGrant {
  /** Grows; never used twice by one lender. */
  readonly grantId: number
  readonly serviceId: ServiceId
  readonly instance: BorrowedInstance
  /**
   * Requests that have waited longer than this may have the slot next, without going back: no other request waits
   * longer.
   */
  readonly keepAgeMs: number
}

/** A lent slot comes back. */
export interface SlotReturn {
  readonly grantId: number
  readonly status: ReleaseStatus
  /** As `ReservationMachine.release` takes it. */
  readonly latencyMs: number
}

/** A service of this router, as lending and borrowing need it. */
export interface SharedService {
  readonly machine: ReservationMachine
  /** Requests for it came here: others that have slots are worth a stream before a request waits. */
  readonly isAskedFor: boolean
  /** A slot of the machine goes to another router; says what that must know of its instance. */
  lend(slot: Slot): BorrowedInstance
  /** A lent slot, or one that was adopted, comes back to the machine. */
  giveBack(slot: Slot, status: ReleaseStatus, latencyMs?: number): void
  /** Counts a borrowed slot's request in the machine as well, and lets the leader know. */
  adopt(instance: BorrowedInstance): Slot
}

/** Finds a service; undefined: this router does not know it (any more). */
export type FindService = (serviceId: ServiceId) => SharedService | undefined

/** Requests that one router tells another of, for one service: more could not be served before it tells again. */
export const NEED_REQUESTS_MAX = 8
/** How many requests one grant may serve in a row. It is limited because others may wait by then. */
export const KEEPS_MAX = 8
/** How many lenders a router asks for one service. More would mostly cause unused loans. */
export const LENDERS_MAX = 8

/** One lent or borrowed slot, for people. */
export interface BorrowedUse {
  readonly routerId: RouterId
  readonly serviceId: ServiceId
  readonly instanceId: InstanceId
}
