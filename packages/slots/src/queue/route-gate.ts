import type { QueuedRequest } from './queued-request.ts'
import { RequestQueue } from './request-queue.ts'
import type { RouteShare } from './shares.ts'

/** This router's part of one limit on the requests that some routes have in flight together. */
export interface RouteLimit {
  readonly routes: readonly RouteShare[]
  readonly inFlight: number
}

/**
 * Holds the requests of limited routes back from the queue for slots (rules G1 to G4). A request that has passed counts
 * against the limit while it waits there, so neither the queue nor the borrowing of slots needs to know the limit.
 */
export class RouteGate {
  readonly held: RequestQueue
  readonly #queue: RequestQueue
  #routes: readonly RouteShare[] = []
  #limit = 0

  /** @param queue the queue for slots */
  constructor(queue: RequestQueue) {
    this.#queue = queue
    this.held = new RequestQueue(queue.order)
  }

  /** True if a further request of a limited route must wait. */
  get isClosed(): boolean {
    return this.held.length > 0 || this.#room <= 0
  }

  /** Applies a limit, also to the requests that wait already. Call `passOne` afterwards. */
  setLimit(limit: RouteLimit | undefined): void {
    const before = this.#routes
    this.#routes = limit?.routes ?? []
    this.#limit = limit?.inFlight ?? 0
    for (const route of before) route.isLimited = false
    for (const route of this.#routes) route.isLimited = true
    if (before.some(({ isLimited, waiting }) => !isLimited && waiting > 0))
      for (const request of this.held.all())
        if (!mayBeHeld(request, request.link.priority)) this.held.move(request, this.#queue)
    const waiting = this.#routes.reduce((sum, route) => sum + route.waiting, 0)
    if (this.#room < 0 && waiting > this.held.length)
      for (const request of this.#queue.all())
        if (mayBeHeld(request, request.link.priority)) this.#queue.move(request, this.held)
  }

  /** Moves the next held request to the queue for slots. Returns false if there is none, or no room. */
  passOne(): boolean {
    if (this.held.length === 0 || this.#room <= 0) return false
    this.held.moveNext(this.#queue)
    return true
  }

  get #room(): number {
    let room = this.#limit + this.held.length
    for (const { inFlight, waiting } of this.#routes) room -= inFlight + waiting
    return room
  }
}

/** Returns true if the limit applies to a request. One with a raised priority, such as a retry, has passed before. */
export function mayBeHeld(request: QueuedRequest, priority: number): boolean {
  return request.share?.route.isLimited === true && request.pinnedTo === undefined && priority <= 0
}
