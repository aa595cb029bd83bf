/** An instance's usual memory is the first reading after it has been healthy for this long. */
const SETTLED_MS = 5_000
/** An instance is near its limit from this share of it on. */
const NEAR_SHARE = 0.85

/** Tells an instance that has grown towards its `mem` from one that has been near it from the start. */
export class MemoryGrowth {
  /** Undefined until the usual memory is known. `Infinity` once there is nothing more to report. */
  #markBytes: number | undefined

  /** Returns true if a reading may matter. @param mostBytes a cheap upper bound of the instance's memory */
  needsReading(mostBytes: number, healthyMs: number): boolean {
    return this.#markBytes === undefined ? healthyMs >= SETTLED_MS : mostBytes >= this.#markBytes
  }

  /** Returns true once: when the instance is near its limit, and has used half of the room that it had. */
  observe(usedBytes: number, limitBytes: number, healthyMs: number): boolean {
    if (!this.needsReading(usedBytes, healthyMs)) return false
    const nearBytes = limitBytes * NEAR_SHARE
    const isFirst = this.#markBytes === undefined
    const mayGrow = isFirst && usedBytes < nearBytes
    this.#markBytes = mayGrow ? Math.max(nearBytes, (usedBytes + limitBytes) / 2) : Number.POSITIVE_INFINITY
    return !isFirst
  }
}
