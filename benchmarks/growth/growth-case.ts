/**
 * One kind of work, measured where there is a usual amount of something and where there is ten times as much. Each file in
 * `cases/` exports one as `growthCase`, and takes part by being there.
 */
export interface GrowthCase {
  /** The name for `--case`. */
  readonly name: string
  /** Describes the operation, and the quantity that grows. */
  readonly about: string
  /** The unit of `cost`, per operation. */
  readonly unit: string
  /**
   * Does the work, a bounded amount of it, and leaves nothing behind.
   *
   * @param scale how many times the usual amount there is: 1 or 10
   */
  measure(scale: number, say: (line: string) => void): Promise<Measured>
}

export interface Measured {
  /** The cost of one operation. */
  readonly cost: number
  /** Whatever else is worth knowing. */
  readonly figures: Readonly<Record<string, number>>
  /** Goals of the case's own that were missed, in sentences. */
  readonly missed?: readonly string[]
}
