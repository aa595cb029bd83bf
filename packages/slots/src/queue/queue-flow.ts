import type { QueuedRequest } from './queued-request.ts'
import { RequestList } from './request-list.ts'
import { RouteTurns } from './route-turns.ts'
import { compareCrowds, type Standing, standingOf } from './standing.ts'
import { PASSED_OVER_MS, type TurnOrder } from './turn-order.ts'

/**
 * A request at this router is served first unless one at another router has waited at least this much longer, because
 * using a slot locally saves the two messages that lend and return it. This also bounds how far a request can be
 * overtaken.
 */
export const AGE_SLACK_MS = 20

const NOBODY: readonly QueuedRequest[] = []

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
    const ownStanding = own && standingOf(own, NOBODY, order)
    const overdue = this.#served % 2 === 0 ? this.#findOverdue(own, ownStanding, order.nowMs) : undefined
    return overdue ?? this.#findLightest(byAge, own, ownStanding, isNewestFirst)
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

  #findOverdue(own: QueuedRequest | undefined, standing: Standing | undefined, nowMs: number) {
    let overdue = own
    let sinceMs = standing?.turnSinceMs ?? own?.link.sinceMs ?? nowMs
    for (let other = this.foreign.head; other !== undefined; other = other.link.next) {
      const otherMs = other.link.standing?.turnSinceMs ?? other.link.sinceMs
      if (otherMs >= sinceMs) continue
      overdue = other
      sinceMs = otherMs
    }
    return nowMs - sinceMs >= PASSED_OVER_MS ? overdue : undefined
  }

  /** Lets the sorted requests of all routers compete for a turn that one of them has by its age (rule N6). */
  #findLightest(
    byAge: QueuedRequest,
    own: QueuedRequest | undefined,
    ownStanding: Standing | undefined,
    isNewestFirst: boolean,
  ): QueuedRequest {
    let best = byAge
    let standing = byAge === own ? ownStanding : byAge.link.standing
    if (standing === undefined) return byAge
    const beats = (a: Standing, b: Standing, slackMs: number): boolean =>
      (compareCrowds(a, b) || (isNewestFirst ? 0 : a.turnSinceMs + slackMs - b.turnSinceMs)) < 0
    let other = isNewestFirst ? this.foreign.tail : this.foreign.head
    for (; other !== undefined; other = isNewestFirst ? other.link.previous : other.link.next) {
      const rival = other.link.standing
      if (rival === undefined || !beats(rival, standing, best === own ? AGE_SLACK_MS : 0)) continue
      best = other
      standing = rival
    }
    return own !== undefined && ownStanding !== undefined && beats(ownStanding, standing, -AGE_SLACK_MS) ? own : best
  }
}

function isForeignFirst(foreign: QueuedRequest, own: QueuedRequest, isNewestFirst: boolean): boolean {
  // Here a slack would starve the others, because a busy router always has a request that is nearly new.
  if (isNewestFirst) return foreign.link.sinceMs > own.link.sinceMs
  return foreign.link.sinceMs + AGE_SLACK_MS < own.link.sinceMs
}
