/**
 * The requested instances of one service that a driver has not passed on to its platform yet, because stopping
 * instances still fill `max-instances`. Kubernetes and Marathon do not count those, so their own count is kept lower.
 *
 * The number is not stored. A new leader sees the platform's lower count, and scales the service up again.
 */
export class PostponedStarts {
  #count = 0
  /** The requested count from before the change in progress. */
  #frozen: number | undefined
  readonly #readPlatformCount: () => number

  constructor(readPlatformCount: () => number) {
    this.#readPlatformCount = readPlatformCount
  }

  get isEmpty(): boolean {
    return this.#count === 0
  }

  /** The platform's count plus the postponed instances. */
  get requested(): number {
    const given = this.#readPlatformCount()
    return Math.max(given, this.#frozen ?? given + this.#count)
  }

  /**
   * Runs a write that changes the platform's count, and postpones the instances that it leaves missing from
   * `requested`. If the write fails, the requested count stays as it was. Calls must not overlap.
   */
  async change(requested: number, write: () => Promise<unknown>): Promise<void> {
    let total = this.requested
    this.#frozen = total
    try {
      await write()
      total = requested
    } finally {
      this.#frozen = undefined
      this.#count = Math.max(0, total - this.#readPlatformCount())
    }
  }

  /** Cancels postponed instances to lower the requested count towards `to`. @returns whether it cancelled any */
  cancelAbove(to: number): boolean {
    const before = this.#count
    this.#count = Math.max(0, Math.min(before, to - this.#readPlatformCount()))
    return this.#count < before
  }
}
