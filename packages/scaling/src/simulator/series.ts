/** The number of points in a series: about one for every two pixels of a plot. */
const POINTS = 480

/** A time series over the duration of a workload, in equal steps. */
export class Series {
  readonly values: Float64Array = new Float64Array(POINTS)
  readonly #step: number

  constructor(seconds: number) {
    this.#step = (seconds || 1) / POINTS
  }

  /** Adds 1 to the series between two times. Each point holds the average over its step. */
  addSpan(from: number, to: number): void {
    const first = from / this.#step
    const last = Math.min(POINTS, to / this.#step)
    for (let point = Math.floor(first); point < last; point++)
      this.values[point]! += Math.min(last, point + 1) - Math.max(first, point)
  }

  /** Records a value. Each point holds the maximum over its step. */
  raise(at: number, value: number): void {
    const point = Math.min(POINTS - 1, Math.floor(at / this.#step))
    this.values[point] = Math.max(this.values[point]!, value)
  }
}
