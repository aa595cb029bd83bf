import type { Clock, Millis } from '@waiter/base'
import { DueQueue } from './due-queue.ts'

/** The limits on reviews per event loop turn. The remaining reviews wait, so that messages are handled in between. */
const TURN = { reviews: 128, ms: 4 }
/**
 * The limits on reviews per event loop iteration under overload. Within them, reviews get as much time as the preceding
 * message handling took.
 */
const LONG_TURN = { reviews: 2_048, ms: 200 }
/**
 * A backlog of reviews counts as overload after this long. Reviewing more per event loop iteration during a mere burst
 * would delay new assignments.
 */
const OVERLOAD_AFTER_MS = 1_000
/** Once a backlog has lasted `afterMs`, the leader postpones non-urgent work for `forMs`. */
const STRAIN = { afterMs: 100, forMs: 1_000 }
/** The weighted round-robin order of the review queues, which ensures that none starves. */
const ROTA = [
  'urgent',
  'urgent',
  'urgent',
  'touched',
  'urgent',
  'touched',
  'urgent',
  'touched',
  'overdue',
  'dormant',
] as const

/**
 * Schedules service reviews with a single timer. Changed services are reviewed once at the end of the event loop turn,
 * and the others when they are due.
 */
export class ReviewQueue<Service> {
  readonly #clock: Clock
  readonly #review: (service: Service, nowMs: Millis) => Millis
  readonly #isDormant: (service: Service) => boolean
  #urgent = new Set<Service>()
  #touched = new Set<Service>()
  #overdue = new Set<Service>()
  /** Dormant services that are touched or overdue. However many they are, they are no overload. */
  #dormant = new Set<Service>()
  readonly #due = new DueQueue<Service>()
  #cancelWake: () => void = () => undefined
  #wakeAtMs: Millis = Number.POSITIVE_INFINITY
  #lastTurnEndMs: Millis = 0
  /** The time since which every event loop turn has ended with a backlog of reviews. */
  #behindSinceMs: Millis = Number.POSITIVE_INFINITY
  #strainedUntilMs: Millis = Number.NEGATIVE_INFINITY
  #rotaAt = 0
  #isReviewDue = false
  #isHeld = false
  #isStopped = false

  /** @param review reviews a service, and returns when its next review is due */
  constructor(
    clock: Clock,
    review: (service: Service, nowMs: Millis) => Millis,
    isDormant: (service: Service) => boolean = () => false,
  ) {
    this.#isDormant = isDormant
    this.#clock = clock
    this.#review = review
  }

  /** True if reviews were delayed recently, so that non-urgent work should be postponed. */
  get isStrained(): boolean {
    return this.#clock.nowMs() < this.#strainedUntilMs
  }

  /** Queues a review because the service has changed. */
  touch(service: Service): void {
    this.#enqueue(service, this.#touched)
    this.#reviewSoon()
  }

  /** Queues a review with high priority, because requests may be waiting for the change. */
  touchFirst(service: Service): void {
    this.#urgent.add(service)
    this.#touched.add(service)
    this.#reviewSoon()
  }

  /**
   * Schedules a review no later than `atMs`. If that time has passed, it runs at the end of this event loop iteration.
   */
  touchBy(service: Service, atMs: Millis, nowMs: Millis = this.#clock.nowMs()): void {
    if (atMs <= nowMs) {
      this.#enqueue(service, this.#overdue)
      this.#reviewSoon()
      return
    }
    if (this.#touched.has(service) || (this.#due.at(service) ?? Number.POSITIVE_INFINITY) <= atMs) return
    this.#due.set(service, atMs)
    this.#armWake()
  }

  /** Reviews a service immediately if it is marked as changed. */
  reviewNow(service: Service): void {
    if (this.#isStopped || !(this.#touched.has(service) || this.#dormant.has(service))) return
    this.#reviewOne(service, this.#clock.nowMs())
    this.#armWake()
  }

  /** Cancels the reviews of a deleted service. */
  forget(service: Service): void {
    this.#dequeue(service)
    this.#due.delete(service)
  }

  /** Lets queued reviews wait until `work` has ended. */
  async holdDuring(work: () => Promise<void>): Promise<void> {
    this.#isHeld = true
    try {
      await work()
    } finally {
      this.#isHeld = false
      this.#reviewSoon()
    }
  }

  /** Stops all reviews, including those that are already queued. */
  stop(): void {
    this.#isStopped = true
    this.#cancelWake()
  }

  #enqueue(service: Service, queue: Set<Service>): void {
    if (!this.#isDormant(service) || this.#urgent.has(service)) queue.add(service)
    else {
      queue.delete(service)
      this.#dormant.add(service)
    }
  }

  #dequeue(service: Service): void {
    this.#urgent.delete(service)
    this.#touched.delete(service)
    this.#overdue.delete(service)
    this.#dormant.delete(service)
  }

  #reviewSoon(): void {
    if (this.#isReviewDue) return
    this.#isReviewDue = true
    this.#clock.soon(() => {
      this.#isReviewDue = false
      this.#reviewAll()
    })
  }

  #reviewAll(): void {
    if (this.#isStopped || this.#isHeld) return
    const startMs = this.#clock.nowMs()
    for (const service of this.#due.takeDue(startMs)) this.#enqueue(service, this.#overdue)
    if (startMs >= this.#behindSinceMs + STRAIN.afterMs) this.#strainedUntilMs = startMs + STRAIN.forMs
    const isOverloaded = startMs >= this.#behindSinceMs + OVERLOAD_AFTER_MS
    const owedMs = isOverloaded ? Math.min(LONG_TURN.ms, startMs - this.#lastTurnEndMs) : 0
    const endMs = startMs + Math.max(TURN.ms, owedMs)
    let nowMs = startMs
    // Services that change during this loop wait for the next turn. Services that are deleted during it are skipped.
    for (const service of this.#listNext(owedMs > TURN.ms ? LONG_TURN.reviews : TURN.reviews)) {
      if (this.#touched.has(service) || this.#overdue.has(service) || this.#dormant.has(service))
        this.#reviewOne(service, nowMs)
      nowMs = this.#clock.nowMs()
      if (nowMs >= endMs) break
    }
    const isDone = this.#touched.size + this.#overdue.size === 0
    this.#lastTurnEndMs = nowMs
    this.#behindSinceMs = isDone ? Number.POSITIVE_INFINITY : Math.min(this.#behindSinceMs, nowMs)
    if (isDone && this.#dormant.size === 0) this.#startAfresh()
    else this.#reviewSoon()
    this.#armWake()
  }

  /**
   * Replaces the empty queues. Once a set is in V8's old generation, it allocates a new table there after every few
   * changes, and only a full collection frees those.
   */
  #startAfresh(): void {
    this.#rotaAt = 0
    this.#urgent = new Set()
    this.#touched = new Set()
    this.#overdue = new Set()
    this.#dormant = new Set()
  }

  /** Yields the services to review in this event loop turn, in order. */
  *#listNext(count: number): Generator<Service> {
    const firstOf = (all: ReadonlySet<Service>): Service[] => all.values().take(count).toArray()
    const urgent = firstOf(this.#urgent).reverse()
    const touched = firstOf(this.#touched)
      .filter(service => !this.#urgent.has(service))
      .reverse()
    const overdue = firstOf(this.#overdue).reverse()
    const dormant = firstOf(this.#dormant).reverse()
    const queues = { urgent, touched, overdue, dormant }
    for (let left = Math.min(count, urgent.length + touched.length + overdue.length + dormant.length); left > 0;) {
      const service = queues[ROTA[this.#rotaAt]!].pop()
      this.#rotaAt = (this.#rotaAt + 1) % ROTA.length
      if (service === undefined) continue
      left -= 1
      yield service
    }
  }

  #reviewOne(service: Service, nowMs: Millis): void {
    this.#dequeue(service)
    this.#due.set(service, this.#review(service, nowMs))
  }

  #armWake(): void {
    if (this.#isStopped) return
    const nextAtMs = this.#due.nextAt
    if (nextAtMs === this.#wakeAtMs) return
    this.#cancelWake()
    this.#wakeAtMs = nextAtMs
    if (nextAtMs === Number.POSITIVE_INFINITY) return
    this.#cancelWake = this.#clock.schedule(nextAtMs - this.#clock.nowMs(), () => {
      this.#wakeAtMs = Number.POSITIVE_INFINITY
      if (!this.#isReviewDue) this.#reviewAll()
    })
  }
}
