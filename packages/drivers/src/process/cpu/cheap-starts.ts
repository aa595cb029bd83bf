import type { Millis } from '@waiter/base'

/** A start is cheap while it has used less CPU time than this. */
const CHEAP_CPU_MS = 50
const PER_CORE_MAX = 8
const REMEMBERED_MS = 1_000

/**
 * Learns how many starts may share a core. Hundreds of cheap starts finish sooner in batches than one by one. So each
 * cheap start that finishes lets one more share a core, until a start proves expensive or the burst is over.
 */
export class CheapStarts<Service> {
  #perCore = 1
  #last: { readonly service: Service; readonly atMs: Millis } | undefined

  /** @param cpuMs the CPU time that the start has used so far */
  noteProgress(cpuMs: number): void {
    if (cpuMs >= CHEAP_CPU_MS) this.#perCore = 1
  }

  /** Returns true if the start was cheap. @param cpuMsMax the most CPU time that it can have used */
  noteEnd(service: Service, cpuMsMax: number, nowMs: Millis): boolean {
    if (cpuMsMax >= CHEAP_CPU_MS) return false
    this.#perCore = Math.min(PER_CORE_MAX, this.countPerCore(nowMs) + 1)
    this.#last = { service, atMs: nowMs }
    return true
  }

  countPerCore(nowMs: Millis): number {
    return this.#last !== undefined && nowMs - this.#last.atMs < REMEMBERED_MS ? this.#perCore : 1
  }

  /** Returns the part of its load with which a start counts. Further instances are judged by their own service only. */
  weigh(service: Service, isFirst: boolean, nowMs: Millis): number {
    return isFirst || service === this.#last?.service ? 1 / this.countPerCore(nowMs) : 1
  }
}
