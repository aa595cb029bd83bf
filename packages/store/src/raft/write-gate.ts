import { storeUnavailable } from '../errors.ts'
import { WRITES_QUEUED_MAX } from '../limits.ts'

/**
 * The limit on one node's writes in flight. It is below the 1,024 write results that Raft keeps per client session, so
 * that the result of a write is still there when the write is retried.
 */
const WRITES_UNDER_WAY_MAX = 512

/** Limits the writes in flight, admits them in order, and assigns their session sequence numbers. */
export class WriteGate {
  readonly #waiting: (() => void)[] = []
  /** The sequence numbers of the writes in flight. They are in ascending order, because a Set keeps insertion order. */
  readonly #underWay = new Set<number>()
  #last = 0

  /** @throws {WaiterError} `WTR_STORE_UNAVAILABLE` if too many writes are already queued */
  async enter(): Promise<number> {
    if (this.#underWay.size >= WRITES_UNDER_WAY_MAX) {
      if (this.#waiting.length >= WRITES_QUEUED_MAX)
        throw storeUnavailable(`The store takes no more writes now: ${WRITES_QUEUED_MAX} wait already.`)
      await new Promise<void>(resolve => this.#waiting.push(resolve))
    }
    const sequence = ++this.#last
    this.#underWay.add(sequence)
    return sequence
  }

  leave(sequence: number): void {
    this.#underWay.delete(sequence)
    this.#waiting.shift()?.()
  }

  /** The lowest sequence number that may still be retried. All writes with lower numbers have finished. */
  get firstPending(): number {
    const [first] = this.#underWay
    return first ?? this.#last + 1
  }
}
