import type { QueuedRequest } from './queued-request.ts'

/** The heap is rebuilt when its stale entries outnumber the live ones by more than this. */
const STALE_ENTRIES_SLACK = 64

/**
 * Finds the requests whose deadline has passed.
 *
 * This is a binary heap with lazy removal: the entry of a removed request (recognised by its outdated ticket) stays
 * until it reaches the top or stale entries outnumber live ones. With equal timeouts a push needs no sifting, so adding
 * and removing cost amortised O(1), whereas an exact heap would cost O(log n) for every request served.
 */
export class DeadlineHeap {
  readonly #queue: object
  #requests: QueuedRequest[] = []
  #deadlines: number[] = []
  #tickets: number[] = []

  /** @param queue the queue that owns this heap; the heap only compares it by identity */
  constructor(queue: object) {
    this.#queue = queue
  }

  /** A lower bound of the earliest live deadline; exact after `dropStale`. */
  get earliestMs(): number {
    return this.#deadlines[0] ?? Number.POSITIVE_INFINITY
  }

  push(request: QueuedRequest): void {
    const at = this.#requests.length
    this.#set(at, request, request.link.deadlineMs, request.link.ticket)
    this.#siftUp(at)
  }

  /**
   * Notes that a request has left the queue, so its heap entry is stale. `liveCount` is the number of remaining
   * requests.
   */
  forgetOne(liveCount: number): void {
    if (this.#requests.length > 2 * liveCount + STALE_ENTRIES_SLACK) this.#rebuild()
  }

  /** Removes and lists the live entries with a deadline at or before `nowMs`, earliest first. */
  popDue(nowMs: number): QueuedRequest[] {
    const due: QueuedRequest[] = []
    while (this.earliestMs <= nowMs) {
      if (this.#isLive(0)) due.push(this.#requests[0]!)
      this.#pop()
    }
    return due
  }

  /** Removes stale entries from the top. */
  dropStale(): void {
    while (this.#requests.length > 0 && !this.#isLive(0)) this.#pop()
  }

  #isLive(at: number): boolean {
    const { link } = this.#requests[at]!
    return link.queue === this.#queue && link.ticket === this.#tickets[at]
  }

  #rebuild(): void {
    let kept = 0
    for (let at = 0; at < this.#requests.length; at++) {
      if (!this.#isLive(at)) continue
      this.#set(kept++, this.#requests[at]!, this.#deadlines[at]!, this.#tickets[at]!)
    }
    this.#truncate(kept)
    for (let at = (kept >> 1) - 1; at >= 0; at--) this.#siftDown(at)
  }

  #pop(): void {
    const last = this.#requests.length - 1
    this.#set(0, this.#requests[last]!, this.#deadlines[last]!, this.#tickets[last]!)
    this.#truncate(last)
    this.#siftDown(0)
  }

  #truncate(length: number): void {
    this.#requests.length = length
    this.#deadlines.length = length
    this.#tickets.length = length
  }

  #set(at: number, request: QueuedRequest, deadlineMs: number, ticket: number): void {
    this.#requests[at] = request
    this.#deadlines[at] = deadlineMs
    this.#tickets[at] = ticket
  }

  /** Orders entries by deadline, then by the order in which they were queued. */
  #isBefore(a: number, b: number): boolean {
    const difference = this.#deadlines[a]! - this.#deadlines[b]!
    return difference !== 0 ? difference < 0 : this.#tickets[a]! < this.#tickets[b]!
  }

  #siftUp(from: number): void {
    let at = from
    while (at > 0) {
      const parent = (at - 1) >> 1
      if (!this.#isBefore(at, parent)) return
      this.#swap(at, parent)
      at = parent
    }
  }

  #siftDown(from: number): void {
    let at = from
    const length = this.#requests.length
    for (;;) {
      const left = 2 * at + 1
      if (left >= length) return
      const right = left + 1
      const child = right < length && this.#isBefore(right, left) ? right : left
      if (!this.#isBefore(child, at)) return
      this.#swap(at, child)
      at = child
    }
  }

  #swap(a: number, b: number): void {
    const request = this.#requests[a]!
    const deadlineMs = this.#deadlines[a]!
    const ticket = this.#tickets[a]!
    this.#set(a, this.#requests[b]!, this.#deadlines[b]!, this.#tickets[b]!)
    this.#set(b, request, deadlineMs, ticket)
  }
}
