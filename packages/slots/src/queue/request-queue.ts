import { assert } from '@waiter/base'
import { DeadlineHeap } from './deadline-heap.ts'
import type { QueueFlow } from './queue-flow.ts'
import { QueueLane } from './queue-lane.ts'
import type { QueuedRequest } from './queued-request.ts'
import type { ClientShare } from './shares.ts'
import type { Standing } from './standing.ts'
import { TurnOrder } from './turn-order.ts'

/** The attributes that determine a request's place in the queue. */
export interface Place {
  /** `Infinity` means that the request has no deadline. */
  readonly deadlineMs: number
  readonly priority: number
  readonly sinceMs: number
  readonly flow: number
  /** Only for a request of another router. */
  readonly standing?: Standing | undefined
}

/** All queues share this counter, because the queue of an instance is dropped whenever it is empty. */
let lastTicket = 0

/**
 * The queue of requests that wait for a slot of one service, at this router (_own_) and at others (_foreign_). Higher
 * priorities are served first, the flows of one priority round-robin, and each flow from its oldest or its newest
 * request (rules Q1 to Q4, Q8, Q10, P3), or by route and client (rules N1 to N6).
 *
 * There is one lane per priority in use (almost always one), with doubly linked lists per flow (usually one). So
 * adding, removing and serving cost O(1) plus a scan of the flows. Deadlines are kept in a heap with lazy removal.
 */
export class RequestQueue {
  /** The lanes, highest priority first. Empty lanes are dropped. */
  readonly #lanes: QueueLane[] = []
  /** An empty queue has no heap, because its stale entries would keep finished requests in memory. */
  #deadlines: DeadlineHeap | undefined
  /** The number of local requests. */
  length = 0
  /** The number of requests that wait at other routers. */
  foreignLength = 0
  readonly order: TurnOrder

  constructor(order: TurnOrder = new TurnOrder()) {
    this.order = order
  }

  /** A lower bound of the earliest deadline; `Infinity` when the queue is empty. */
  get earliestDeadlineMs(): number {
    return this.#deadlines?.earliestMs ?? Number.POSITIVE_INFINITY
  }

  get isEmpty(): boolean {
    return this.length + this.foreignLength === 0
  }

  push(request: QueuedRequest, place: Place): void {
    const lane = this.#laneOf(place.priority)
    const flow = lane.flowOf(place.flow)
    this.#enter(request, place, flow, false)
    lane.settle(flow)
    this.length += 1
  }

  /** Queues a request of another router, ahead of the remote requests that began to wait later. */
  pushForeign(request: QueuedRequest, place: Place): void {
    const lane = this.#laneOf(place.priority)
    const flow = lane.flowOf(place.flow)
    this.#enter(request, place, flow, true)
    lane.settle(flow)
    this.foreignLength += 1
  }

  /** Copies up to `countMax` of this router's own waiting requests, so the caller may dequeue them while it iterates. */
  first(countMax: number): readonly QueuedRequest[] {
    const requests: QueuedRequest[] = []
    for (const lane of this.#lanes) if (requests.length < countMax) lane.listOwn(requests, countMax, this.order)
    return requests
  }

  /** Copies all of this router's own waiting requests, the oldest of a flow first. */
  all(): readonly QueuedRequest[] {
    const requests: QueuedRequest[] = []
    for (const lane of this.#lanes) lane.listOwn(requests, Number.POSITIVE_INFINITY, undefined)
    return requests
  }

  /** Removes and returns the next request. */
  shift(): QueuedRequest | undefined {
    const request = this.#takeTurn(false)
    if (request !== undefined) this.remove(request)
    return request
  }

  /** Removes and returns the next local request. */
  shiftOwn(): QueuedRequest | undefined {
    const request = this.#takeTurn(true)
    if (request !== undefined) this.remove(request)
    return request
  }

  /** Moves a local request to another queue, where it keeps its deadline and its age. */
  move(request: QueuedRequest, to: RequestQueue): void {
    const { deadlineMs, priority, sinceMs, flow } = request.link
    this.remove(request)
    to.push(request, { deadlineMs, priority, sinceMs, flow: flow!.key })
  }

  /** Moves the next local request to another queue. There must be one. */
  moveNext(to: RequestQueue): void {
    this.move(this.#takeTurn(true)!, to)
  }

  /** Removes a request from any position. Returns false if it is not in this queue. */
  remove(request: QueuedRequest): boolean {
    const { link } = request
    if (link.queue !== this) return false
    const index = this.#indexOf(link.priority)
    const lane = this.#lanes[index]
    const { flow } = link
    assert(lane?.priority === link.priority && flow !== undefined, 'a request stands in the lane of its priority')
    flow.remove(request)
    if (link.isForeign) this.foreignLength -= 1
    else this.length -= 1
    lane.settle(flow)
    if (lane.flows.length === 0) this.#lanes.splice(index, 1)
    link.queue = undefined
    link.flow = undefined
    if (this.isEmpty) this.#deadlines = undefined
    else this.#deadlines?.forgetOne(this.length + this.foreignLength)
    return true
  }

  /**
   * Returns the request to evict from a full queue for a new one: the newest of the longest flow, if that flow has more
   * than its share. It never has a higher priority than the new one. Routes and clients are compared likewise.
   */
  surplusFor({ priority, flow: key }: Place, client?: ClientShare): QueuedRequest | undefined {
    const lane = this.#lanes.at(-1)
    if (lane === undefined || lane.priority > priority) return undefined
    let longest: QueueFlow | undefined
    for (const flow of lane.flows) if (longest === undefined || flow.own.length > longest.own.length) longest = flow
    if (longest !== undefined && longest.own.length > lane.ownCount(key) + 1)
      return longest.turns?.heaviest ?? longest.own.tail
    if (client === undefined) return undefined
    // A lower priority may have only a few requests, which must not shield a flood above them.
    const flows = this.#lanes.findLast(other => other.priority === priority)?.flows ?? lane.flows
    return flows.find(flow => flow.key === key)?.turns?.surplusFor(client)
  }

  /**
   * Returns when the oldest request of the highest priority began to wait, among local requests and those of other
   * routers that `isOther` accepts. Returns undefined if there is none, and -Infinity if requests of another token (a
   * flow other than `flowKey`) are waiting and may be served next.
   */
  oldestSinceMs(flowKey: number, isOther: (request: QueuedRequest) => boolean): number | undefined {
    for (const { flows } of this.#lanes) {
      let sinceMs: number | undefined
      for (const { key, own, foreign } of flows) {
        let other = foreign.head
        while (other !== undefined && !isOther(other)) other = other.link.next
        if (key !== flowKey && (own.head !== undefined || other !== undefined)) return Number.NEGATIVE_INFINITY
        for (const request of [own.head, other])
          if (request !== undefined) sinceMs = Math.min(request.link.sinceMs, sinceMs ?? Number.POSITIVE_INFINITY)
      }
      if (sinceMs !== undefined) return sinceMs
    }
    return undefined
  }

  /**
   * Returns the requests past their deadline, earliest first. They stay in the queue, but each is returned only once.
   */
  due(nowMs: number): readonly QueuedRequest[] {
    return this.#deadlines?.popDue(nowMs) ?? []
  }

  /** Brings `earliestDeadlineMs` up to date. */
  settleDeadlines(): void {
    this.#deadlines?.dropStale()
  }

  /** Returns the next request and counts its turn, but leaves it in the queue. */
  #takeTurn(isOwn: boolean): QueuedRequest | undefined {
    for (const lane of this.#lanes) {
      const request = lane.next(isOwn, this.order)
      if (request === undefined) continue
      const flow = request.link.flow!
      lane.charge(flow)
      flow.charge(request, this.order.nowMs)
      return request
    }
    return undefined
  }

  #enter(request: QueuedRequest, place: Place, flow: QueueFlow, isForeign: boolean): void {
    const { link } = request
    assert(link.queue === undefined, 'a request stands in one queue only')
    link.queue = this
    link.ticket = ++lastTicket
    link.deadlineMs = place.deadlineMs
    link.priority = place.priority
    link.sinceMs = place.sinceMs
    link.flow = flow
    link.isForeign = isForeign
    link.standing = place.standing
    flow.add(request)
    this.#deadlines ??= new DeadlineHeap(this)
    this.#deadlines.push(request)
  }

  #laneOf(priority: number): QueueLane {
    const first = this.#lanes[0]
    if (first !== undefined && first.priority === priority) return first
    const index = this.#indexOf(priority)
    const found = this.#lanes[index]
    if (found !== undefined && found.priority === priority) return found
    const lane = new QueueLane(priority)
    this.#lanes.splice(index, 0, lane)
    return lane
  }

  /** Returns the index of the lane with this priority, or the index at which to insert it. */
  #indexOf(priority: number): number {
    let low = 0
    let high = this.#lanes.length
    while (low < high) {
      const middle = (low + high) >>> 1
      if (this.#lanes[middle]!.priority > priority) low = middle + 1
      else high = middle
    }
    return low
  }
}
