import type { ServiceLoadRow } from '@waiter/protocol'
import { FAILURE_KINDS, type FailureKind, LATENCY_BUCKETS, latencyBucket } from '@waiter/services'

type ResultsRow = Pick<ServiceLoadRow, 'finished' | 'failed' | 'failureCounts' | 'latencyCounts' | 'delayCounts'>

/** Counts how one service's requests have ended on this router, and how long they took. All counts are running totals. */
export class RequestResults {
  readonly #latencyCounts = new Array<number>(LATENCY_BUCKETS).fill(0)
  readonly #delayCounts: number[] = []
  #failureCounts: number[] | undefined
  #finished = 0
  #failed = 0

  get failed(): number {
    return this.#failed
  }

  record(isFailed: boolean, tookMs: number): void {
    this.#finished += 1
    if (isFailed) this.#failed += 1
    this.#latencyCounts[latencyBucket(tookMs)]! += 1
  }

  recordDelay(delayMs: number): void {
    const bucket = latencyBucket(delayMs)
    while (this.#delayCounts.length <= bucket) this.#delayCounts.push(0)
    this.#delayCounts[bucket]! += 1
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
      latencyCounts: this.#finished === 0 ? [] : [...this.#latencyCounts],
      ...(this.#delayCounts.length > 0 && { delayCounts: [...this.#delayCounts] }),
    }
  }
}
