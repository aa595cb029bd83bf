/** The number of histogram buckets per doubling of latency. With two, each bucket ends 41 % above its lower bound. */
const STEPS_PER_OCTAVE = 2
/** The last bucket begins at 2^20 ms, 17 minutes. */
export const LATENCY_BUCKETS: number = 20 * STEPS_PER_OCTAVE + 2

/** Returns a latency's bucket: 0 below 1 ms, then two per doubling. It runs for every request, so it must be cheap. */
export function latencyBucket(latencyMs: number): number {
  if (!(latencyMs >= 1)) return 0
  const octave = 31 - Math.clz32(latencyMs)
  const bucket = octave * STEPS_PER_OCTAVE + (latencyMs >= 2 ** octave * Math.SQRT2 ? 2 : 1)
  return Math.min(LATENCY_BUCKETS - 1, bucket)
}

/** The bounds of a bucket in ms. */
export function bucketBounds(bucket: number): { readonly fromMs: number; readonly toMs: number } {
  if (bucket === 0) return { fromMs: 0, toMs: 1 }
  const toMs = bucket === LATENCY_BUCKETS - 1 ? Number.POSITIVE_INFINITY : 2 ** (bucket / STEPS_PER_OCTAVE)
  return { fromMs: 2 ** ((bucket - 1) / STEPS_PER_OCTAVE), toMs }
}

/** The bucket in which the median lies; undefined without samples. */
export function medianBucket(counts: readonly number[]): number | undefined {
  const total = counts.reduce((sum, count) => sum + count, 0)
  if (total === 0) return undefined
  let seen = 0
  return counts.findIndex(count => {
    seen += count
    return seen * 2 >= total
  })
}

/** The median in ms, interpolated within its bucket and rounded to two digits; null without samples. */
export function estimateMedianMs(counts: readonly number[]): number | null {
  const bucket = medianBucket(counts)
  if (bucket === undefined) return null
  const sum = (some: readonly number[]): number => some.reduce((total, count) => total + count, 0)
  const share = (sum(counts) / 2 - sum(counts.slice(0, bucket))) / counts[bucket]!
  const { fromMs, toMs } = bucketBounds(bucket)
  return Number((Number.isFinite(toMs) ? fromMs + share * (toMs - fromMs) : fromMs).toPrecision(2))
}
