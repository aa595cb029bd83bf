/** The leader keeps many histograms, so it leaves out their empty buckets at the end. Readers count those as zero. */

/** Returns the number of buckets up to the last one that is not empty. */
export function countUsedBuckets(counts: readonly number[]): number {
  let length = counts.length
  while (length > 0 && counts[length - 1] === 0) length -= 1
  return length
}

/** Returns the histogram if it has this many buckets, and otherwise a longer copy without spare capacity. */
export function withBuckets(counts: number[], length: number): number[] {
  return counts.length >= length ? counts : counts.concat(new Array<number>(length - counts.length).fill(0))
}
