import type { ServiceLoadRow } from '@waiter/protocol'
import { FAILURE_KINDS, type FailureKind, LATENCY_BUCKETS, latencyBucket } from '@waiter/services'

type ResultsRow = Pick<ServiceLoadRow, 'finished' | 'failed' | 'failureCounts' | 'latencyCounts' | 'delayCounts'>

/** Counts how one service's requests have ended on this router, and how long they took. All counts are running totals. */
export class RequestResults {
  /** Both lists end with the highest bucket that has a count. */
  #latencyCounts: number[] | undefined
  #delayCounts: number[] | undefined
  #failureCounts: number[] | undefined
  #finished = 0
  #failed = 0

  get failed(): number {
    return this.#failed
  }

  record(isFailed: boolean, tookMs: number): void {
    this.#finished += 1
    if (isFailed) this.#failed += 1
    this.#latencyCounts = withCount(this.#latencyCounts, latencyBucket(tookMs))
  }

  recordDelay(delayMs: number): void {
    this.#delayCounts = withCount(this.#delayCounts, latencyBucket(delayMs))
  }

  noteFailure(kind: FailureKind): void {
    this.#failureCounts ??= FAILURE_KINDS.map(() => 0)
    this.#failureCounts[FAILURE_KINDS.indexOf(kind)]! += 1
  }

  read(): ResultsRow {
    return {
      finished: this.#finished,
      failed: this.#failed,
      ...(this.#failureCounts && { failureCounts: [...this.#failureCounts] }),
      latencyCounts: this.#latencyCounts === undefined ? [] : padded(this.#latencyCounts, LATENCY_BUCKETS),
      ...(this.#delayCounts && { delayCounts: [...this.#delayCounts] }),
    }
  }
}

/** Adds one to a bucket. A list that is too short is replaced, because `push` would reserve room for 16 more. */
function withCount(counts: number[] | undefined, bucket: number): number[] {
  const longEnough = counts !== undefined && bucket < counts.length ? counts : padded(counts ?? [], bucket + 1)
  longEnough[bucket]! += 1
  return longEnough
}

function padded(counts: readonly number[], length: number): number[] {
  const copy = new Array<number>(length)
  for (let at = 0; at < length; at++) copy[at] = at < counts.length ? counts[at]! : 0
  return copy
}
