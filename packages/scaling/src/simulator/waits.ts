/** Statistics of waiting times, in seconds. */
export interface Waits {
  readonly mean: number
  readonly p50: number
  readonly p95: number
  readonly p99: number
  readonly max: number
}

/** Computes nearest-rank percentiles of the waiting times. Most are 0, so only the others are sorted. */
export function summarizeWaits(waits: Float64Array): Waits {
  const sorted = waits.filter(wait => wait > 0).sort()
  const zeros = waits.length - sorted.length
  const at = (percent: number): number => sorted[Math.ceil((percent * waits.length) / 100) - 1 - zeros] ?? 0
  const mean = sorted.reduce((sum, wait) => sum + wait, 0) / Math.max(1, waits.length)
  return { mean, p50: at(50), p95: at(95), p99: at(99), max: at(100) }
}
