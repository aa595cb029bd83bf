/** About one point for every two pixels of a plot. */
const POINTS = 480

/** A quantity over the time of a workload, in equal steps. */
export class Series {
  readonly values: Float64Array = new Float64Array(POINTS)
  readonly #step: number

  constructor(seconds: number) {
    this.#step = (seconds || 1) / POINTS
  }

  /** Adds 1 to the quantity for a time. Each value is the average of its step. */
  addSpan(from: number, to: number): void {
    const first = from / this.#step
    const last = Math.min(POINTS, to / this.#step)
    for (let point = Math.floor(first); point < last; point++)
      this.values[point]! += Math.min(last, point + 1) - Math.max(first, point)
  }

  /** Each value is the maximum of its step. */
  raise(at: number, value: number): void {
    const point = Math.min(POINTS - 1, Math.floor(at / this.#step))
    this.values[point] = Math.max(this.values[point]!, value)
  }
}
