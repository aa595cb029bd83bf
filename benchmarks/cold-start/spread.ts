import { percentileOf } from '../load/percentile.ts'

/** Median and 99th percentile of a series. */
export interface Spread {
  readonly p50: number
  readonly p99: number
}

/** Percentiles by nearest rank: always a value that was measured. Of fewer than 100 values p99 is the greatest. */
export function computeSpread(values: readonly number[]): Spread {
  return { p50: percentileOf(values, 50), p99: percentileOf(values, 99) }
}
