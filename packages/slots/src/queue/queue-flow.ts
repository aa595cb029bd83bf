import type { QueuedRequest } from './queued-request.ts'
import { RequestList } from './request-list.ts'
import { findLightest, findOverdue, isForeignFirst, listRivals } from './rivals.ts'
import { RouteTurns } from './route-turns.ts'
import type { TurnOrder } from './turn-order.ts'

/** The limit on this router's waiting requests that compete with those of other routers for one slot. */
const OWN_RIVALS_MAX = 4

/**
 * The waiting requests of one token at one priority. They are served from one end, usually the oldest first, unless
 * they are sorted by route and client.
 */
export class QueueFlow {
  readonly key: number
  readonly own: RequestList = new RequestList()
  /** Requests of other routers, ordered by when they began to wait. */
  readonly foreign: RequestList = new RequestList()
  /** Holds all of `own` too, from the first sorted request until `own` is empty. */
  turns: RouteTurns | undefined
  /** The round-robin round in which this flow may be served next. */
  round: number
  /** The flow's index among the non-empty flows of its priority, or -1 if it is empty. */
  position = -1
  /** The requests in `foreign` that have a standing. */
  #sortedForeign = 0
  #served = 0

  constructor(key: number, round: number) {
    this.key = key
    this.round = round
  }

  get isEmpty(): boolean {
    return this.own.head === undefined && this.foreign.head === undefined
  }

  add(request: QueuedRequest): void {
    if (request.link.isForeign) {
      this.foreign.insertByAge(request)
      if (request.link.standing !== undefined) this.#sortedForeign += 1
      return
    }
    const isSorted = request.share !== undefined && request.pinnedTo === undefined
    if (isSorted && this.turns === undefined) {
      this.turns = new RouteTurns()
      for (let other = this.own.head; other !== undefined; other = other.link.next) this.turns.add(other)
    }
    if (isSorted) this.own.insertByAge(request)
    else this.own.insertAfter(this.own.tail, request)
    this.turns?.add(request)
  }

  remove(request: QueuedRequest): void {
    if (request.link.isForeign) {
      this.foreign.remove(request)
      if (request.link.standing !== undefined) this.#sortedForeign -= 1
      return
    }
    this.own.remove(request)
    this.turns?.remove(request)
    if (this.own.length === 0) this.turns = undefined
  }

  /** Counts the turn of a request that is about to be served. */
  charge(request: QueuedRequest, nowMs: number): void {
    this.#served += 1
    if (!request.link.isForeign) this.turns?.charge(request, nowMs)
  }

  /** Returns the next request. @param isOwn skips the requests of other routers */
  next(isOwn: boolean, order: TurnOrder): QueuedRequest | undefined {
    const { isNewestFirst } = order
    const end = isNewestFirst ? this.own.tail : this.own.head
    const own = this.turns?.next(order) ?? end
    const foreign = isNewestFirst ? this.foreign.tail : this.foreign.head
    if (isOwn || foreign === undefined) return own
    const byAge = own === undefined || isForeignFirst(foreign, end!, isNewestFirst) ? foreign : own
    if (this.turns === undefined && this.#sortedForeign === 0) return byAge
    const rivals = listRivals(this.listOwn(OWN_RIVALS_MAX, order), this.foreign, order)
    const overdue = this.#served % 2 === 0 ? findOverdue(rivals, order.nowMs) : undefined
    const winner = overdue ?? findLightest(byAge, rivals, isNewestFirst)
    return winner.link.isForeign ? winner : own
  }

  /** Lists the next requests of this router, at most `countMax`. */
  listOwn(countMax: number, order: TurnOrder | undefined): QueuedRequest[] {
    if (order !== undefined && this.turns !== undefined) return this.turns.forecast(countMax, order)
    const requests: QueuedRequest[] = []
    let request = order?.isNewestFirst ? this.own.tail : this.own.head
    while (request !== undefined && requests.length < countMax) {
      requests.push(request)
      request = order?.isNewestFirst ? request.link.previous : request.link.next
    }
    return requests
  }
}
