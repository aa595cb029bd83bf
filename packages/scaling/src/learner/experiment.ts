/**
 * Tests a queue that no probe has shown. The limit falls and rises, and latency must follow it both ways (rule H5).
 * This needs no base latency, so a slow dependency does not pass for a queue.
 */
import type { Sample } from './sample.ts'
import { sumOf } from './sums.ts'
import { FEW, HEADROOM, MANY } from './tuning.ts'

/** In a queue, latency grows with the first power of the requests in flight, and otherwise with none. */
const POWER = { halfway: 0.55, errors: 2.5 }
/** The host `noisy` adds this variance to the logarithm of each sample's latency. */
const HOST_VARIANCE = 0.01
/** Each dip delays requests of `healthy`, so an experiment ends after so many samples. */
const SAMPLES_MAX = 6

export type ExperimentVerdict = 'queue' | 'no-queue' | 'unclear'

/** The logarithms of the requests in flight and of their crowding. */
interface Point {
  readonly x: number
  y: number
  readonly weight: number
}

export class Experiment {
  readonly #points: Point[] = []
  readonly #cause: Sample

  /**
   * @param cause the sample that was taken for a queue
   * @param isOverload true if the limit stays near the knee, so that only the cause shows a long queue
   */
  constructor(cause: Sample, isOverload: boolean) {
    this.#cause = cause
    if (isOverload) this.#points.push(pointOf(cause, cause.crowdingError ** 2 + FEW * HOST_VARIANCE))
  }

  /** True if the next sample needs more requests in flight than the last one had. */
  get isRiseDue(): boolean {
    return this.#points.length % 2 === 1
  }

  /** Follows a change of the base latency by this factor. */
  rebase(factor: number): void {
    for (const point of this.#points) point.y -= Math.log(factor)
  }

  /** @param isFull true if the belief about the knee finds a queue in this sample too */
  judge(sample: Sample, isFull: boolean): ExperimentVerdict | undefined {
    const points = this.#points
    if (points.length > MANY / 2) points.shift()
    points.push(pointOf(sample, (sample.isScattered ? sample.crowdingError : sample.error) ** 2 + HOST_VARIANCE))
    if (points.length === 1) return undefined
    const mean = sumOf(points, point => point.weight * point.x) / sumOf(points, point => point.weight)
    const spread = sumOf(points, point => point.weight * (point.x - mean) ** 2)
    const power = sumOf(points, point => point.weight * (point.x - mean) * point.y) / spread
    const error = 1 / Math.sqrt(spread)
    if (error < POWER.halfway && power + error < POWER.halfway) return 'no-queue'
    // A dependency that recovers during a dip lowers the latency too, but does not raise it again with the limit.
    const isSure = power > Math.max(POWER.halfway, POWER.errors * error) && this.#follows(1) && this.#follows(-1)
    if (isFull && isSure) return 'queue'
    return points.length >= SAMPLES_MAX - (isFull ? 0 : 2) ? 'unclear' : undefined
  }

  /** Returns true if the latency has followed a rise of the requests in flight, or with -1 a fall. */
  #follows(sign: 1 | -1): boolean {
    return this.#points.some(({ x, y }, at) => {
      const last = this.#points[at - 1] ?? pointOf(this.#cause, 1)
      return sign * (x - last.x) > Math.log(HEADROOM) && (y - last.y) / (x - last.x) > POWER.halfway
    })
  }
}

function pointOf({ inFlight, crowding }: Sample, variance: number): Point {
  return { x: Math.log(inFlight), y: Math.log(crowding), weight: 1 / variance }
}
