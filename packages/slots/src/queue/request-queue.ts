import { assert } from '@waiter/base'
import { DeadlineHeap } from './deadline-heap.ts'
import type { QueueFlow } from './queue-flow.ts'
import { QueueLane } from './queue-lane.ts'
import type { QueuedRequest } from './queued-request.ts'

/** The attributes that determine a request's place in the queue. */
export interface Place {
  /** `Infinity` means that the request has no deadline. */
  readonly deadlineMs: number
  readonly priority: number
  readonly sinceMs: number
  readonly flow: number
}

/** All queues share this counter, because the queue of an instance is dropped whenever it is empty. */
let lastTicket = 0

/**
 * The queue of requests that wait for a slot of one service, at this router (_own_) and at others (_foreign_). Higher
 * priorities are served first, the flows of one priority round-robin, and each flow from its oldest or its newest
 * request (rules Q1 to Q4, Q8, Q10, P3).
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
  isNewestFirst = false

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
    flow.own.insertAfter(flow.own.tail, request)
    lane.settle(flow)
    this.length += 1
  }

  /** Queues a request of another router, ahead of the remote requests that began to wait later. */
  pushForeign(request: QueuedRequest, place: Place): void {
    const lane = this.#laneOf(place.priority)
    const flow = lane.flowOf(place.flow)
    this.#enter(request, place, flow, true)
    let previous = flow.foreign.tail
    while (previous !== undefined && previous.link.sinceMs > place.sinceMs) previous = previous.link.previous
    flow.foreign.insertAfter(previous, request)
    lane.settle(flow)
    this.foreignLength += 1
  }

  /** Copies up to `countMax` of this router's own waiting requests, so the caller may dequeue them while it iterates. */
  first(countMax: number, isNewestFirst: boolean = this.isNewestFirst): readonly QueuedRequest[] {
    const requests: QueuedRequest[] = []
    for (const lane of this.#lanes) if (requests.length < countMax) lane.listOwn(requests, countMax, isNewestFirst)
    return requests
  }

  /** Removes and returns the next request. */
  shift(): QueuedRequest | undefined {
    const lane = this.#lanes[0]
    const flow = lane?.nextFlow(false, this.isNewestFirst)
    return this.#serve(lane, flow, flow?.next(false, this.isNewestFirst))
  }

  /** Removes and returns the next local request. */
  shiftOwn(): QueuedRequest | undefined {
    for (const lane of this.#lanes) {
      const flow = lane.nextFlow(true, this.isNewestFirst)
      if (flow !== undefined) return this.#serve(lane, flow, flow.next(true, this.isNewestFirst))
    }
    return undefined
  }

  /** Removes a request from any position. Returns false if it is not in this queue. */
  remove(request: QueuedRequest): boolean {
    const { link } = request
    if (link.queue !== this) return false
    const index = this.#indexOf(link.priority)
    const lane = this.#lanes[index]
    const { flow } = link
    assert(lane?.priority === link.priority && flow !== undefined, 'a request stands in the lane of its priority')
    const list = link.isForeign ? flow.foreign : flow.own
    list.remove(request)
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
   * than its share. It never has a higher priority than the new one.
   */
  surplusFor({ priority, flow: key }: Place): QueuedRequest | undefined {
    const lane = this.#lanes.at(-1)
    if (lane === undefined || lane.priority > priority) return undefined
    let longest: QueueFlow | undefined
    for (const flow of lane.flows) if (longest === undefined || flow.own.length > longest.own.length) longest = flow
    if (longest === undefined || longest.key === key || longest.own.length <= lane.ownCount(key) + 1) return undefined
    return longest.own.tail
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

  #serve(
    lane: QueueLane | undefined,
    flow: QueueFlow | undefined,
    request: QueuedRequest | undefined,
  ): QueuedRequest | undefined {
    if (lane === undefined || flow === undefined || request === undefined) return undefined
    lane.charge(flow)
    this.remove(request)
    return request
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
