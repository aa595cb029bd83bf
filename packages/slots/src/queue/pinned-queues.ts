import type { InstanceId } from '@waiter/base'
import type { QueuedRequest } from './queued-request.ts'
import { type Place, RequestQueue } from './request-queue.ts'

const NO_REQUESTS: readonly QueuedRequest[] = []

/**
 * The requests that wait for one particular instance, because it has their session. Each instance has a queue of its
 * own, so a full instance delays no request that another one could serve (rule S2).
 */
export class PinnedQueues {
  /** Only queues with a request are listed. */
  readonly #queues = new Map<InstanceId, RequestQueue>()
  /** The number of local requests in all queues. */
  length = 0

  /** The instances for which a request waits, here or at another router. */
  instanceIds(): IterableIterator<InstanceId> {
    return this.#queues.keys()
  }

  has(instanceId: InstanceId): boolean {
    return this.#queues.has(instanceId)
  }

  /** Returns the number of local requests that wait for an instance. */
  lengthOf(instanceId: InstanceId): number {
    return this.#queues.get(instanceId)?.length ?? 0
  }

  push(request: QueuedRequest, instanceId: InstanceId, place: Place, isForeign: boolean): void {
    const queue = this.#queues.get(instanceId) ?? new RequestQueue()
    this.#queues.set(instanceId, queue)
    if (isForeign) queue.pushForeign(request, place)
    else {
      queue.push(request, place)
      this.length += 1
    }
  }

  /** Returns false if the request is in none of these queues. */
  remove(request: QueuedRequest): boolean {
    if (request.pinnedTo === undefined || !this.#queues.get(request.pinnedTo)?.remove(request)) return false
    this.#settle(request.pinnedTo, request)
    return true
  }

  /** Removes and returns the next request for an instance. @param isOwn skips the requests of other routers */
  shift(instanceId: InstanceId, isOwn: boolean): QueuedRequest | undefined {
    const queue = this.#queues.get(instanceId)
    const request = isOwn ? queue?.shiftOwn() : queue?.shift()
    if (request !== undefined) this.#settle(instanceId, request)
    return request
  }

  /** Copies the next local requests for an instance, at most `countMax`. */
  first(instanceId: InstanceId, countMax: number): readonly QueuedRequest[] {
    return this.#queues.get(instanceId)?.first(countMax) ?? NO_REQUESTS
  }

  /** Returns the requests past their deadline. They stay queued, but each is returned only once. */
  due(nowMs: number): readonly QueuedRequest[] {
    return [...this.#queues.values()].flatMap(queue => queue.due(nowMs))
  }

  settleDeadlines(): void {
    for (const queue of this.#queues.values()) queue.settleDeadlines()
  }

  /** A lower bound of the earliest deadline; `Infinity` when no request waits. */
  get earliestDeadlineMs(): number {
    let earliestMs = Number.POSITIVE_INFINITY
    for (const queue of this.#queues.values()) earliestMs = Math.min(earliestMs, queue.earliestDeadlineMs)
    return earliestMs
  }

  #settle(instanceId: InstanceId, removed: QueuedRequest): void {
    if (!removed.link.isForeign) this.length -= 1
    if (this.#queues.get(instanceId)?.isEmpty) this.#queues.delete(instanceId)
  }
}
