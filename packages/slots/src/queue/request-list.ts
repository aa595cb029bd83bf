import type { QueuedRequest } from './queued-request.ts'

/** An intrusive doubly linked list of requests. */
export class RequestList {
  head: QueuedRequest | undefined
  tail: QueuedRequest | undefined
  length = 0
  /** Where `insertByAge` last had to search. Requests that change queues come in order, so the next belongs near it. */
  #finger: QueuedRequest | undefined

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

  /** Inserts a request ahead of those that began to wait later. */
  insertByAge(request: QueuedRequest): void {
    const { sinceMs } = request.link
    let previous = this.tail
    if (previous !== undefined && previous.link.sinceMs > sinceMs) {
      previous = this.#finger ?? this.head!
      while (previous.link.next !== undefined && previous.link.sinceMs <= sinceMs) previous = previous.link.next
      while (previous !== undefined && previous.link.sinceMs > sinceMs) previous = previous.link.previous
      this.#finger = request
    }
    this.insertAfter(previous, request)
  }

  remove(request: QueuedRequest): void {
    const { link } = request
    if (request === this.#finger) this.#finger = link.previous
    if (link.previous === undefined) this.head = link.next
    else link.previous.link.next = link.next
    if (link.next === undefined) this.tail = link.previous
    else link.next.link.previous = link.previous
    link.previous = undefined
    link.next = undefined
    this.length -= 1
  }
}
