import type { InstanceId, RouterId, ServiceId } from '@waiter/base'
import { QueuedRequest } from '../queue/queued-request.ts'
import type { Slot } from '../slot.ts'
import {
  type BorrowedUse,
  type FindService,
  NEED_REQUESTS_MAX,
  queueKeyOf,
  type SharedService,
  type SlotGrant,
  type SlotNeed,
  type SlotReturn,
} from './borrow-types.ts'

/** The limit on queues for which one borrower's waiting requests are tracked. Further queues are ignored. */
const NEEDS_MAX = 10_000

export interface SlotLenderOptions {
  readonly find: FindService
  /** Sends a slot grant to a borrower. The implementation batches the grants of one event loop iteration. */
  readonly send: (borrowerId: RouterId, grant: SlotGrant) => void
  readonly nowMs: () => number
}

interface LentSlot {
  readonly serviceId: ServiceId
  readonly queueKey: string
  readonly service: SharedService
  readonly slot: Slot
}

interface Borrower {
  readonly id: RouterId
  isConnected: boolean
  readonly grants: Map<number, LentSlot>
  /** The next two maps are indexed by `queueKeyOf`. */
  readonly needs: Map<string, { readonly need: SlotNeed; readonly receivedAtMs: number }>
  readonly requests: Map<string, RemoteRequest[]>
  /** The keys of the needs that are pinned to an instance. */
  readonly pinnedKeys: Set<string>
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
    const key = queueKeyOf(need.serviceId, need.pinnedTo)
    if (need.waiting.length === 0) forgetNeed(borrower, key)
    else if (borrower.needs.size >= NEEDS_MAX && !borrower.needs.has(key)) return
    else {
      borrower.needs.set(key, { need, receivedAtMs: this.#options.nowMs() })
      if (need.pinnedTo !== undefined) borrower.pinnedKeys.add(key)
      this.#register(borrower, key)
    }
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
    for (const borrower of this.#borrowers.values()) {
      if (borrower.needs.has(serviceId)) this.#register(borrower, serviceId)
      for (const key of borrower.pinnedKeys)
        if (borrower.needs.get(key)?.need.serviceId === serviceId) this.#register(borrower, key)
    }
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
    return this.#borrowers.getOrInsertComputed(id, () => ({
      id,
      isConnected: false,
      grants: new Map(),
      needs: new Map(),
      requests: new Map(),
      pinnedKeys: new Set(),
    }))
  }

  #register(borrower: Borrower, key: string): void {
    cancelRequests(borrower, key)
    const { need, receivedAtMs } = borrower.needs.get(key)!
    const { serviceId, pinnedTo } = need
    const service = this.#options.find(serviceId)
    if (service === undefined) return
    let unseen = 0
    for (const [grantId, lent] of borrower.grants) if (grantId > need.lastGrantId && lent.queueKey === key) unseen += 1
    const requests = need.waiting
      .slice(unseen, NEED_REQUESTS_MAX)
      .map(({ ageMs, leftMs, priority, flow, standing }) => ({
        request: new RemoteRequest(this, borrower, service, { serviceId, pinnedTo, flow }),
        place: {
          priority,
          flow,
          sinceMs: receivedAtMs - ageMs,
          deadlineMs: receivedAtMs + leftMs,
          standing: standing && { ...standing, turnSinceMs: receivedAtMs - standing.turnAgeMs },
        },
      }))
    borrower.requests.set(
      key,
      requests.map(({ request }) => request),
    )
    for (const { request, place } of requests) service.machine.enqueueForeign(request, place)
    if (requests.length === 0 && pinnedTo !== undefined) forgetNeed(borrower, key)
  }

  /** Lends a slot to a remote request that has reached the head of the queue. */
  grant(request: RemoteRequest, slot: Slot): void {
    const { borrower, serviceId, service, pinnedTo } = request
    const queueKey = queueKeyOf(serviceId, pinnedTo)
    const requests = borrower.requests.get(queueKey)
    requests?.splice(requests.indexOf(request), 1)
    // Instances come and go, so a need for one of them is not kept once it is served.
    if (requests?.length === 0 && pinnedTo !== undefined) forgetNeed(borrower, queueKey)
    this.#lastGrantId += 1
    this.lent += 1
    borrower.grants.set(this.#lastGrantId, { serviceId, queueKey, service, slot })
    const nowMs = this.#options.nowMs()
    const isOther = (other: QueuedRequest): boolean => other instanceof RemoteRequest && other.borrower !== borrower
    // With sessions, a borrower reuses no slot: it cannot know whether a pinned request waits for it (rule S7).
    const sinceMs =
      service.sessions === undefined ? service.machine.oldestSinceMs(request.flow, isOther) : Number.NEGATIVE_INFINITY
    this.#options.send(borrower.id, {
      grantId: this.#lastGrantId,
      serviceId,
      instance: service.lend(slot),
      keepAgeMs: sinceMs === undefined ? 0 : Math.max(0, nowMs - sinceMs),
      ...(pinnedTo !== undefined && { isPinned: true }),
    })
  }

  #forgetNeeds(borrower: Borrower): void {
    for (const key of borrower.needs.keys()) forgetNeed(borrower, key)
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

function forgetNeed(borrower: Borrower, key: string): void {
  borrower.needs.delete(key)
  borrower.pinnedKeys.delete(key)
  cancelRequests(borrower, key)
}

function cancelRequests({ requests }: Borrower, key: string): void {
  for (const request of requests.get(key) ?? []) request.service.machine.cancel(request)
  requests.delete(key)
}

/** A request that waits at another router. */
class RemoteRequest extends QueuedRequest {
  readonly #lender: SlotLender
  readonly borrower: Borrower
  readonly serviceId: ServiceId
  readonly service: SharedService
  readonly flow: number

  constructor(
    lender: SlotLender,
    borrower: Borrower,
    service: SharedService,
    { serviceId, pinnedTo, flow }: { serviceId: ServiceId; pinnedTo: InstanceId | undefined; flow: number },
  ) {
    super()
    this.pinnedTo = pinnedTo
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
