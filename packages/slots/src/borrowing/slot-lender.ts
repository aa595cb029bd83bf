import type { RouterId, ServiceId } from '@waiter/base'
import {
  type BorrowedUse,
  type FindService,
  NEED_REQUESTS_MAX,
  type SharedService,
  type SlotGrant,
  type SlotNeed,
  type SlotReturn,
} from './borrow-types.ts'
import { QueuedRequest } from '../queue/queued-request.ts'
import type { Slot } from '../slot.ts'

/** The limit on services for which one borrower's waiting requests are tracked. Further services are ignored. */
const NEEDS_MAX = 10_000

export interface SlotLenderOptions {
  readonly find: FindService
  /** Sends a slot grant to a borrower. The implementation batches the grants of one event loop iteration. */
  readonly send: (borrowerId: RouterId, grant: SlotGrant) => void
  readonly nowMs: () => number
}

interface LentSlot {
  readonly serviceId: ServiceId
  readonly service: SharedService
  readonly slot: Slot
}

interface Borrower {
  readonly id: RouterId
  isConnected: boolean
  readonly grants: Map<number, LentSlot>
  readonly needs: Map<ServiceId, { readonly need: SlotNeed; readonly receivedAtMs: number }>
  readonly requests: Map<ServiceId, RemoteRequest[]>
}

/**
 * Lends this router's free slots to other routers (rules P1 to P6). Their requests share the local queue, ordered by
 * age. A lent slot counts as in use until it is returned, or until its borrower is known not to use it.
 */
export class SlotLender {
  readonly #options: SlotLenderOptions
  readonly #borrowers: Map<RouterId, Borrower> = new Map()
  #lastGrantId = 0
  /** The total number of slots that have been lent. */
  lent = 0

  constructor(options: SlotLenderOptions) {
    this.#options = options
  }

  /**
   * Handles a borrower's new or reopened stream. Earlier grants that are not in `heldGrantIds` are freed, because the
   * borrower will never use them.
   */
  connected(borrowerId: RouterId, heldGrantIds: readonly number[]): void {
    const borrower = this.#open(borrowerId)
    this.#forgetNeeds(borrower)
    borrower.isConnected = true
    const held = new Set(heldGrantIds)
    for (const grantId of [...borrower.grants.keys()]) if (!held.has(grantId)) this.#takeBack(borrower, grantId)
  }

  /** Replaces a borrower's waiting requests, and grants free slots immediately. */
  need(borrowerId: RouterId, need: SlotNeed): void {
    const borrower = this.#borrowers.get(borrowerId)
    if (borrower === undefined || !borrower.isConnected) return
    const { serviceId } = need
    if (need.waiting.length === 0) borrower.needs.delete(serviceId)
    else if (borrower.needs.size >= NEEDS_MAX && !borrower.needs.has(serviceId)) return
    else borrower.needs.set(serviceId, { need, receivedAtMs: this.#options.nowMs() })
    this.#register(borrower, serviceId)
  }

  /** Takes a lent slot back. An unknown or already returned grant is ignored. */
  returned(borrowerId: RouterId, { grantId, status, latencyMs }: SlotReturn): void {
    const borrower = this.#borrowers.get(borrowerId)
    const lent = borrower?.grants.get(grantId)
    if (borrower === undefined || lent === undefined) return
    borrower.grants.delete(grantId)
    lent.service.giveBack(lent.slot, status, latencyMs)
    this.#forgetIfDone(borrower)
  }

  /** Handles a broken stream. The borrower's waiting requests are dropped, but its grants stay in use. */
  lost(borrowerId: RouterId): void {
    const borrower = this.#borrowers.get(borrowerId)
    if (borrower === undefined) return
    borrower.isConnected = false
    this.#forgetNeeds(borrower)
    this.#forgetIfDone(borrower)
  }

  /** Frees all grants of a borrower that has said that it uses none, or that is dead. */
  gone(borrowerId: RouterId): void {
    const borrower = this.#borrowers.get(borrowerId)
    if (borrower === undefined) return
    borrower.isConnected = false
    this.#forgetNeeds(borrower)
    for (const grantId of [...borrower.grants.keys()]) this.#takeBack(borrower, grantId)
    this.#borrowers.delete(borrowerId)
  }

  /** Queues the requests that borrowers sent for a service before this router knew it. */
  serviceOpened(serviceId: ServiceId): void {
    for (const borrower of this.#borrowers.values())
      if (borrower.needs.has(serviceId)) this.#register(borrower, serviceId)
  }

  /** The routers that may be using slots lent by this router. */
  get borrowerIds(): readonly RouterId[] {
    return [...this.#borrowers.values()].filter(({ grants }) => grants.size > 0).map(({ id }) => id)
  }

  /** Lists the lent slots. */
  uses(): readonly BorrowedUse[] {
    return [...this.#borrowers.values()].flatMap(({ id, grants }) =>
      [...grants.values()].map(({ serviceId, slot }) => ({ routerId: id, serviceId, instanceId: slot.instanceId })),
    )
  }

  #open(id: RouterId): Borrower {
    const known = this.#borrowers.get(id)
    if (known !== undefined) return known
    const borrower = { id, isConnected: false, grants: new Map(), needs: new Map(), requests: new Map() }
    this.#borrowers.set(id, borrower)
    return borrower
  }

  #register(borrower: Borrower, serviceId: ServiceId): void {
    const service = this.#options.find(serviceId)
    for (const request of borrower.requests.get(serviceId) ?? []) service?.machine.cancelForeign(request)
    borrower.requests.delete(serviceId)
    const received = borrower.needs.get(serviceId)
    if (received === undefined || service === undefined) return
    const { need, receivedAtMs } = received
    let unseen = 0
    for (const [grantId, lent] of borrower.grants)
      if (grantId > need.lastGrantId && lent.serviceId === serviceId) unseen += 1
    const requests = need.waiting.slice(unseen, NEED_REQUESTS_MAX).map(({ ageMs, leftMs, priority, flow }) => ({
      request: new RemoteRequest(this, borrower, serviceId, service, flow),
      place: { priority, flow, sinceMs: receivedAtMs - ageMs, deadlineMs: receivedAtMs + leftMs },
    }))
    borrower.requests.set(
      serviceId,
      requests.map(({ request }) => request),
    )
    for (const { request, place } of requests) service.machine.enqueueForeign(request, place)
  }

  /** Lends a slot to a remote request that has reached the head of the queue. */
  grant(request: RemoteRequest, slot: Slot): void {
    const { borrower, serviceId, service } = request
    const requests = borrower.requests.get(serviceId)
    requests?.splice(requests.indexOf(request), 1)
    this.#lastGrantId += 1
    this.lent += 1
    borrower.grants.set(this.#lastGrantId, { serviceId, service, slot })
    const nowMs = this.#options.nowMs()
    const isOther = (other: QueuedRequest): boolean => other instanceof RemoteRequest && other.borrower !== borrower
    const sinceMs = service.machine.oldestSinceMs(request.flow, isOther)
    this.#options.send(borrower.id, {
      grantId: this.#lastGrantId,
      serviceId,
      instance: service.lend(slot),
      keepAgeMs: sinceMs === undefined ? 0 : Math.max(0, nowMs - sinceMs),
    })
  }

  #forgetNeeds(borrower: Borrower): void {
    borrower.needs.clear()
    for (const [serviceId, requests] of borrower.requests) {
      const machine = this.#options.find(serviceId)?.machine
      for (const request of requests) machine?.cancelForeign(request)
    }
    borrower.requests.clear()
  }

  #takeBack(borrower: Borrower, grantId: number): void {
    const lent = borrower.grants.get(grantId)
    if (lent === undefined) return
    borrower.grants.delete(grantId)
    lent.service.giveBack(lent.slot, 'unused')
  }

  #forgetIfDone(borrower: Borrower): void {
    if (!borrower.isConnected && borrower.grants.size === 0) this.#borrowers.delete(borrower.id)
  }
}

/** A request that waits at another router. */
class RemoteRequest extends QueuedRequest {
  readonly #lender: SlotLender
  readonly borrower: Borrower
  readonly serviceId: ServiceId
  readonly service: SharedService
  readonly flow: number

  constructor(lender: SlotLender, borrower: Borrower, serviceId: ServiceId, service: SharedService, flow: number) {
    super()
    this.flow = flow
    this.#lender = lender
    this.borrower = borrower
    this.serviceId = serviceId
    this.service = service
  }

  granted(slot: Slot): void {
    this.#lender.grant(this, slot)
  }

  /** Does nothing, because the request's own router reports the failure to the client and withdraws the request. */
  failed(): void {}
}
