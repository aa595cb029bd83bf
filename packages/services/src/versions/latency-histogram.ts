/** The number of histogram buckets per doubling of latency. With two, each bucket ends 41 % above its lower bound. */
const STEPS_PER_OCTAVE = 2
/** The last bucket begins at 2^20 ms, 17 minutes. */
export const LATENCY_BUCKETS: number = 20 * STEPS_PER_OCTAVE + 2

const NARROW_SHARE = 0.9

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
  return locateQuantile(counts, 0.5)?.bucket
}

/**
 * A quantile in ms, interpolated within its bucket and rounded to two digits; null without samples.
 *
 * @param meanMs if nearly all samples lie close to their mean, it is a better median, and no higher quantile is below it
 */
export function estimateQuantileMs(counts: readonly number[], quantile: number, meanMs = Number.NaN): number | null {
  const place = locateQuantile(counts, quantile)
  if (place === undefined) return null
  const { fromMs, toMs } = bucketBounds(place.bucket)
  const spreadMs = Number.isFinite(toMs) ? fromMs + place.share * (toMs - fromMs) : fromMs
  const nearMs = Math.min(toMs, Math.max(fromMs, meanMs, quantile > 0.5 ? spreadMs : 0))
  return Number((isNarrow(counts, meanMs) ? nearMs : spreadMs).toPrecision(2))
}

/** Whether nearly all samples lie in the bucket of their mean and in one of its neighbours. */
function isNarrow(counts: readonly number[], meanMs: number): boolean {
  if (!(meanMs > 0 && Number.isFinite(meanMs))) return false
  const at = latencyBucket(meanMs)
  const near = (counts[at] ?? 0) + Math.max(counts[at - 1] ?? 0, counts[at + 1] ?? 0)
  return (counts[at] ?? 0) > 0 && near >= NARROW_SHARE * counts.reduce((sum, count) => sum + count, 0)
}

/** Returns the bucket of a quantile, and the share of the bucket's samples that lie below it. */
function locateQuantile(counts: readonly number[], quantile: number): { bucket: number; share: number } | undefined {
  let left = quantile * counts.reduce((sum, count) => sum + count, 0)
  for (const [bucket, count] of counts.entries()) {
    if (count > 0 && left <= count) return { bucket, share: left / count }
    left -= count
  }
  return undefined
}
