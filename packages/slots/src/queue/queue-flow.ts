import type { QueuedRequest } from './queued-request.ts'

/**
 * A request at this router is served first unless one at another router has waited at least this much longer, because
 * using a slot locally saves the two messages that lend and return it. This also bounds how far a request can be
 * overtaken.
 */
export const AGE_SLACK_MS = 20

/** An intrusive doubly linked list of requests. */
export class RequestList {
  head: QueuedRequest | undefined
  tail: QueuedRequest | undefined
  length = 0

  insertAfter(previous: QueuedRequest | undefined, request: QueuedRequest): void {
    const { link } = request
    link.previous = previous
    link.next = previous === undefined ? this.head : previous.link.next
    if (link.next === undefined) this.tail = request
    else link.next.link.previous = request
    if (previous === undefined) this.head = request
    else previous.link.next = request
    this.length += 1
  }

  remove({ link }: QueuedRequest): void {
    if (link.previous === undefined) this.head = link.next
    else link.previous.link.next = link.next
    if (link.next === undefined) this.tail = link.previous
    else link.next.link.previous = link.previous
    link.previous = undefined
    link.next = undefined
    this.length -= 1
  }
}

/** The waiting requests of one token at one priority. They are served from one end, usually the oldest first. */
export class QueueFlow {
  readonly key: number
  readonly own: RequestList = new RequestList()
  /** Requests of other routers, ordered by when they began to wait. */
  readonly foreign: RequestList = new RequestList()
  /** The round-robin round in which this flow may be served next. */
  round: number
  /** The flow's index among the non-empty flows of its priority, or -1 if it is empty. */
  position = -1

  constructor(key: number, round: number) {
    this.key = key
    this.round = round
  }

  get isEmpty(): boolean {
    return this.own.head === undefined && this.foreign.head === undefined
  }

  /** Returns the next request. @param isOwn skips the requests of other routers */
  next(isOwn: boolean, isNewestFirst: boolean): QueuedRequest | undefined {
    const own = isNewestFirst ? this.own.tail : this.own.head
    if (isOwn) return own
    const foreign = isNewestFirst ? this.foreign.tail : this.foreign.head
    if (own === undefined || foreign === undefined) return own ?? foreign
    // Here a slack would starve the others, because a busy router always has a request that is nearly new.
    if (isNewestFirst) return foreign.link.sinceMs > own.link.sinceMs ? foreign : own
    return foreign.link.sinceMs + AGE_SLACK_MS < own.link.sinceMs ? foreign : own
  }
}
