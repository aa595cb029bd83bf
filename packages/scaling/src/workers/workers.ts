/** Tells the workers of one instance from those of a dependency that all instances share (rule WC6). */
import type { Passage } from './timeline.ts'
import { WorkerCount } from './worker-count.ts'

/** The count over all instances needs this support at first. */
const SHARED_SUPPORT = 6
/** Two counts that differ by less than this factor may be those of the same workers. */
export const SHARED_FACTOR = 1.5
/** The workers add up if all instances together have at least this multiple of the likeliest count. */
const ADDED_FACTOR = 3
/** Times have ceased if none has come for this long, plus the time of so many requests. */
const CEASED = { seconds: 5, requests: 2 }

export class Workers {
  readonly each: WorkerCount = new WorkerCount()
  /** False while routers report no times, as when all requests are quick. Nothing can then rule a count out. */
  isTimed = false
  readonly #inAll = new WorkerCount()
  #timedUntil = 0
  /** A limit near the count shortens the queue, and so weakens the support. That must not start instances again. */
  #wasShared = false

  /**
   * The requests that all instances together work on at once, if further instances have not raised that number. While one
   * instance runs, a queue in a database looks like one in that instance.
   */
  get shared(): number | undefined {
    const { workers, support } = this.#inAll.best
    const isSure = this.isTimed && support > (this.#wasShared ? 0 : SHARED_SUPPORT)
    return isSure && workers < SHARED_FACTOR * this.each.least ? workers : undefined
  }

  /**
   * True if requests at other instances have overtaken the queue of a full one. A queue in a shared dependency keeps its order
   * whichever instance a request comes from.
   */
  get doAddUp(): boolean {
    return this.isTimed && this.#inAll.least >= ADDED_FACTOR * this.each.best.workers
  }

  observe(passages: readonly Passage[], now: number): void {
    for (const passage of passages) {
      const { ahead, aheadInAll, seconds } = passage
      // A stream that merely stays open at another instance shows nothing about that instance.
      const isTelling = this.shared !== undefined || countEnded(aheadInAll) > countEnded(ahead)
      this.each.add(passage)
      this.#inAll.add({ ...passage, ahead: aheadInAll }, isTelling)
      this.#timedUntil = Math.max(this.#timedUntil, now + CEASED.seconds + CEASED.requests * seconds)
    }
    this.isTimed = now < this.#timedUntil
    this.#wasShared = this.shared !== undefined
  }
}

function countEnded(times: readonly number[]): number {
  return times.filter(Number.isFinite).length
}
