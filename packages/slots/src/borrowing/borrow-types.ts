import type { InstanceId, RouterId, ServiceId } from '@waiter/base'
import type { Standing } from '../queue/standing.ts'
import type { BorrowedInstance } from '../reservation/borrowed-instance.ts'
import type { ReservationMachine } from '../reservation/reservation-machine.ts'
import type { ReleaseStatus, Slot } from '../slot.ts'

/** Lists a borrower's requests that wait for a slot of one service. It replaces the previous list for that service. */
export interface SlotNeed {
  readonly serviceId: ServiceId
  /**
   * The id of the last lent slot (grant) that the borrower had received when it sent this list. Grants with later ids
   * were still in transit, and will serve the first entries of `waiting`.
   */
  readonly lastGrantId: number
  /** The borrower's next waiting requests, at most `NEED_REQUESTS_MAX`. Empty if none are waiting. */
  readonly waiting: readonly NeedingRequest[]
  /** Set if the requests are pinned to this instance. They then replace only the previous list for that instance. */
  readonly pinnedTo?: InstanceId | undefined
  /** True if the borrower only guesses who lends, and wants to be told (rule P18). */
  readonly isGuess?: boolean | undefined
}

/** A waiting request, as its router describes it to lenders. */
export interface NeedingRequest {
  readonly ageMs: number
  readonly priority: number
  /** The request's fair-queuing key (see `flowOf`). 0 is the default flow. */
  readonly flow: number
  /** The time left until the request's queue timeout, or `Infinity` if it has none. */
  readonly leftMs: number
  /** Absent unless the request takes turns by route and client. */
  readonly standing?: (Omit<Standing, 'turnSinceMs'> & { readonly turnAgeMs: number }) | undefined
}

/** A slot, lent for one request. */
export interface SlotGrant {
  /** The grant's id, which increases with each grant. A lender never reuses an id. */
  readonly grantId: number
  readonly serviceId: ServiceId
  readonly instance: BorrowedInstance
  /**
   * Instead of returning the slot after one request, the borrower may reuse it for its requests that have waited longer
   * than this. That is fair, because no request at another router has waited as long.
   */
  readonly keepAgeMs: number
  /** True if the slot is for a request that is pinned to its instance. */
  readonly isPinned?: boolean
}

/** The message that returns a borrowed slot to its lender. */
export interface SlotReturn {
  readonly grantId: number
  readonly status: ReleaseStatus
  /** The latency to pass to `ReservationMachine.release`. */
  readonly latencyMs: number
}

/** The operations that lenders and borrowers need on one of this router's services. */
export interface SharedService {
  readonly machine: ReservationMachine
  /**
   * True if this router has had requests for the service. It then connects in advance to the routers from which it may
   * borrow slots.
   */
  readonly isAskedFor: boolean
  /** Undefined for a service without sessions. */
  readonly sessions?: { lendersOf(instanceId: InstanceId): readonly RouterId[] } | undefined
  /** Lends a slot to another router, and returns what the borrower must know about the instance. */
  lend(slot: Slot): BorrowedInstance
  /**
   * Releases a slot in this router's `ReservationMachine`: either one that was lent to another router, or one that
   * `adopt` returned.
   */
  giveBack(slot: Slot, status: ReleaseStatus, latencyMs?: number): void
  /** Counts a borrowed slot's request in the local reservation machine as well, and notifies the leader. */
  adopt(instance: BorrowedInstance): Slot
}

/** Returns a service, or undefined if this router does not know it. */
export type FindService = (serviceId: ServiceId) => SharedService | undefined

/** Identifies a queue for which a borrower needs slots: that of a service, or that of one of its instances. */
export function queueKeyOf(serviceId: ServiceId, pinnedTo: InstanceId | undefined): string {
  return pinnedTo === undefined ? serviceId : `${serviceId} ${pinnedTo}`
}

/** The limit on waiting requests in one message to a lender. More could not be served before the next message. */
export const NEED_REQUESTS_MAX = 8
/** The limit on consecutive reuses of a borrowed slot, because requests at other routers may be waiting by then. */
export const KEEPS_MAX = 8
/**
 * The maximum number of other routers that a router asks for slots of one service. Asking more would mostly bring in
 * slots that go unused.
 */
export const LENDERS_MAX = 8

/** One lent or borrowed slot, for display. */
export interface BorrowedUse {
  readonly routerId: RouterId
  readonly serviceId: ServiceId
  readonly instanceId: InstanceId
}
