/**
 * The shapes that a service may have (rule H2). A shape says how many of the pending requests make progress. The others
 * queue behind the routers, where nobody can drop them.
 */

export interface Shape {
  /** The logarithm of the most requests that one instance works on at once. */
  readonly workers: number
  /** The logarithm of the most requests that all instances together work on, because they share cores or a database. */
  readonly shared: number
  /** With twice the requests that it can work on, the shared part gives 2 to this power fewer answers. */
  readonly loss: number
}

const NONE = Number.POSITIVE_INFINITY

/** Returns the logarithms of the powers of two whose exponents are `from / parts` to `to / parts`. */
function listSizes(from: number, to: number, parts: number): number[] {
  return Array.from({ length: to - from + 1 }, (_, index) => (Math.LN2 * (from + index)) / parts)
}

/** The sizes go from 1 to 256, and from 1 to 16,384. */
export const WORKERS: readonly number[] = [...listSizes(0, 16, 2), NONE]
export const SHARED: readonly number[] = [...listSizes(0, 21, 3), ...listSizes(15, 28, 2), NONE]
export const LOSSES: readonly number[] = [0, 0.2, 0.5]

export const SHAPES: readonly Shape[] = WORKERS.flatMap(workers =>
  SHARED.flatMap(shared => LOSSES.map(loss => ({ workers, shared, loss }))),
)

/**
 * Returns the chance of each size before any sample. Small sizes are more common, the more so with a small `evenness`.
 */
function guessChances(sizes: readonly number[], chanceOfNone: number, evenness: number): number[] {
  const weights = sizes.slice(0, -1).map(size => 1 / (evenness + size))
  const sum = weights.reduce((a, b) => a + b)
  return [...weights.map(weight => ((1 - chanceOfNone) * weight) / sum), chanceOfNone]
}

/** The chance of each of `SHAPES` before any sample. */
export const FIRST_CHANCES: Float32Array = Float32Array.from(
  guessChances(WORKERS, 0.5, 0.5).flatMap(workers =>
    guessChances(SHARED, 0.65, 2.3).flatMap(shared => LOSSES.map(() => (workers * shared) / LOSSES.length)),
  ),
)
