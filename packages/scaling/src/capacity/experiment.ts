/**
 * Tests a queue that is no overload. The limit falls and rises in turn, and latency must follow it both ways (rule H5).
 * This needs no base latency, so a slow dependency does not pass for a queue.
 */
import type { Sample } from './sample.ts'
import { sumOf } from './sums.ts'
import { PACE } from './tuning.ts'

/** In a queue, latency grows with the first power of the requests in flight, and otherwise with none. */
const POWER = { halfway: 0.55, errors: 2.5 }
/** The host `noisy` adds this variance to the logarithm of each sample's latency. */
const HOST_VARIANCE = 0.01
/** Each dip delays requests of `healthy`, so an experiment ends after so many samples. */
const SAMPLES_MAX = 6

export type ExperimentVerdict = 'queue' | 'no-queue' | 'unclear'

export class Experiment {
  /** The logarithms of the requests in flight and of their crowding. */
  readonly #points: { readonly x: number; y: number; readonly weight: number }[] = []
  readonly #cause: Sample

  /** @param cause the sample that was taken for a queue */
  constructor(cause: Sample) {
    this.#cause = cause
  }

  /** True if the next sample needs more requests in flight than the last one had. */
  get isRiseDue(): boolean {
    return this.#points.length % 2 === 1
  }

  /** Follows a change of the base latency by this factor. */
  rebase(factor: number): void {
    for (const point of this.#points) point.y -= Math.log(factor)
  }

  /**
   * @param isFull true if the belief about the knee finds a queue in this sample too
   * @param isOverrun true if the load is such that a rise of the limit would flood the instances
   */
  judge(sample: Sample, isFull: boolean, isOverrun = false): ExperimentVerdict | undefined {
    const points = this.#points
    const weight = 1 / ((sample.isScattered ? sample.crowdingError : sample.error) ** 2 + HOST_VARIANCE)
    points.push({ x: Math.log(sample.inFlight), y: Math.log(sample.crowding), weight })
    // Fewer requests in flight have given as many answers, and clients cannot wait for a further sample.
    const isUrgent = sample.isLosing || sample.isTooSlow
    const hasKeptPace = points.length === 1 && sample.work > Math.sqrt(PACE) * this.#cause.work
    if (hasKeptPace && (isUrgent || isOverrun)) return 'queue'
    if (isUrgent && isFull) return 'queue'
    if (points.length === 1) return undefined
    const mean = sumOf(points, point => point.weight * point.x) / sumOf(points, point => point.weight)
    const spread = sumOf(points, point => point.weight * (point.x - mean) ** 2)
    const power = sumOf(points, point => point.weight * (point.x - mean) * point.y) / spread
    const error = 1 / Math.sqrt(spread)
    if (error < POWER.halfway && power + error < POWER.halfway) return 'no-queue'
    if (isFull && power > Math.max(POWER.halfway, POWER.errors * error)) return 'queue'
    return points.length >= SAMPLES_MAX - (isFull ? 0 : 2) ? 'unclear' : undefined
  }
}
