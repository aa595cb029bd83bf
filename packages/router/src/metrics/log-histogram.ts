/** Sets the number of buckets per power of two. Quantiles are at most 1/8 too high. */
const SUBBUCKETS_LOG2 = 3
const SUBBUCKETS = 1 << SUBBUCKETS_LOG2
const VALUE_MAX = 2 ** 31 - 1
const BUCKETS = (31 - SUBBUCKETS_LOG2) * SUBBUCKETS + SUBBUCKETS

/** The quantiles that `/metrics` reports. */
export const QUANTILES = ['0.0', '0.25', '0.5', '0.75', '0.95', '0.99', '0.999', '1.0'] as const

/**
 * A histogram of integers (microseconds, bytes) with logarithmic buckets. It keeps only the buckets from its
 * smallest value to its largest, so recording allocates only when that range grows.
 */
export class LogHistogram {
  count = 0
  sum = 0
  #min = VALUE_MAX
  #max = 0
  /** The counts, beginning with that of the bucket `#first`. */
  #buckets: number[] | undefined
  #first = 0

  record(value: number): void {
    const whole = value < 0 ? 0 : value > VALUE_MAX ? VALUE_MAX : Math.trunc(value)
    if (whole < this.#min || whole > this.#max) this.#widen(whole)
    this.#buckets![bucketOf(whole) - this.#first]! += 1
    this.count += 1
    this.sum += whole
  }

  #widen(value: number): void {
    this.#min = Math.min(this.#min, value)
    this.#max = Math.max(this.#max, value)
    const first = bucketOf(this.#min)
    const length = bucketOf(this.#max) - first + 1
    if (length === this.#buckets?.length) return
    const buckets = new Array<number>(length)
    for (let at = 0; at < length; at++) buckets[at] = this.#countIn(first + at)
    this.#buckets = buckets
    this.#first = first
  }

  #countIn(bucket: number): number {
    return bucket < this.#first ? 0 : (this.#buckets?.[bucket - this.#first] ?? 0)
  }

  /** Returns the value of each quantile, or undefined if the histogram is empty. */
  quantiles(): Readonly<Record<(typeof QUANTILES)[number], number>> | undefined {
    if (this.count === 0) return undefined
    const found: Partial<Record<(typeof QUANTILES)[number], number>> = {}
    let seen = 0
    let index = -1
    for (const name of QUANTILES) {
      const wanted = Math.max(1, Math.ceil(Number(name) * this.count))
      while (seen < wanted && index < BUCKETS - 1) {
        index += 1
        seen += this.#countIn(index)
      }
      found[name] = Math.min(this.#max, Math.max(this.#min, upperBoundOf(index)))
    }
    found['0.0'] = this.#min
    found['1.0'] = this.#max
    return found as Record<(typeof QUANTILES)[number], number>
  }

  /** Returns how many recorded values are below `2 ** exponent`. */
  countBelowPowerOfTwo(exponent: number): number {
    const end = bucketOf(2 ** exponent)
    let count = 0
    for (let index = this.#first; index < end; index++) count += this.#countIn(index)
    return count
  }
}

function bucketOf(value: number): number {
  if (value < SUBBUCKETS) return value
  const exponent = 31 - Math.clz32(value)
  return (exponent - SUBBUCKETS_LOG2 + 1) * SUBBUCKETS + ((value >>> (exponent - SUBBUCKETS_LOG2)) & (SUBBUCKETS - 1))
}

/** Returns the largest value that a bucket can hold. */
function upperBoundOf(index: number): number {
  if (index < SUBBUCKETS) return index
  const exponent = Math.floor(index / SUBBUCKETS) + SUBBUCKETS_LOG2 - 1
  const step = 2 ** (exponent - SUBBUCKETS_LOG2)
  return (SUBBUCKETS + (index % SUBBUCKETS) + 1) * step - 1
}
