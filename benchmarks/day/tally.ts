import { createHistogram, type RecordableHistogram } from 'node:perf_hooks'
import type { Outcome } from './clients.ts'

/** The outcomes of some requests, in constant memory. */
export class Tally {
  readonly #waitsUs: RecordableHistogram = createHistogram()
  readonly failures: Record<string, number> = {}

  add({ waitMs, failure }: Pick<Outcome, 'waitMs' | 'failure'>): void {
    if (failure === undefined) this.#waitsUs.record(Math.ceil(waitMs * 1_000))
    else this.failures[failure] = (this.failures[failure] ?? 0) + 1
  }

  summarize() {
    const at = (percent: number): number => Math.round(this.#waitsUs.percentile(percent) / 100) / 10
    const failed = Object.values(this.failures).reduce((sum, count) => sum + count, 0)
    return { answered: this.#waitsUs.count, failed, p50Ms: at(50), p99Ms: at(99), maxMs: at(100) }
  }
}
