import type { LogIndex, RawNode } from '../index.ts'
import { RaftNodeError } from './errors.ts'
import type { Request } from './requests.ts'

/**
 * The pending linearizable reads. Reads that arrive in the same event loop iteration share one ReadIndex request, which
 * is sent after the last of them has arrived.
 */
export class SharedReads {
  readonly #idPrefix: string
  #counter = 0
  #queue: Request<LogIndex>[] = []
  /** The reads that wait for confirmation, by the id of their round. */
  readonly #asked = new Map<string, Request<LogIndex>[]>()
  /** The confirmed reads that wait for their index to be applied. */
  #confirmed: { readonly index: LogIndex; readonly requests: readonly Request<LogIndex>[] }[] = []
  rounds = 0

  /** @param idPrefix must never be reused, not even after a restart of the node (rule R2) */
  constructor(idPrefix: string) {
    this.#idPrefix = idPrefix
  }

  add(request: Request<LogIndex>): void {
    this.#queue.push(request)
  }

  flush(raw: RawNode): void {
    const requests = this.#queue.filter(request => !request.isSettled)
    this.#queue = []
    if (requests.length === 0) return
    const readId = `${this.#idPrefix}.${++this.#counter}`
    this.rounds++
    if (raw.readIndex(readId) === 'dropped') rejectAll(requests)
    else this.#asked.set(readId, requests)
  }

  onConfirmed(readId: string, index: LogIndex): void {
    const requests = this.#asked.get(readId)
    this.#asked.delete(readId)
    if (requests !== undefined) this.#confirmed.push({ index, requests })
  }

  onDropped(readId: string): void {
    rejectAll(this.#asked.get(readId) ?? [])
    this.#asked.delete(readId)
  }

  /** Resolves the reads whose index has been applied, and returns their number. */
  serve(applied: LogIndex): number {
    if (this.#confirmed.length === 0) return 0
    let served = 0
    this.#confirmed = this.#confirmed.filter(({ index, requests }) => {
      if (index > applied) return true
      for (const request of requests) request.resolve(applied)
      served += requests.length
      return false
    })
    return served
  }

  /**
   * Forgets the ReadIndex requests whose reads have all been cancelled. The leader's response may never arrive, so they
   * could otherwise stay forever.
   */
  sweep(): void {
    for (const [readId, requests] of this.#asked) {
      if (requests.every(request => request.isSettled)) this.#asked.delete(readId)
    }
  }
}

function rejectAll(requests: readonly Request<LogIndex>[]): void {
  const message = 'No leader could be confirmed for this read; try again.'
  for (const request of requests) request.reject(new RaftNodeError(message, { code: 'RAFT_NOT_LEADER' }))
}
