/**
 * Weighs the shapes that a service may have by how well each explains the samples (rule H2).
 *
 * A sample and a shape together give the _base time_, which is that of a request that does not queue. Under the right
 * shape it stays the same when the pending requests or the instances change. It may drift or jump for other reasons. So
 * each shape follows its base time with a Kalman filter, and loses weight by Bayes' rule when a sample surprises it.
 * All times and sizes here are logarithms.
 */
import type { Sample } from './sampler.ts'
import { FIRST_CHANCES, LOSSES, SHAPES, SHARED, WORKERS } from './shapes.ts'

/** The answers from which a belief begins. */
export interface FirstAnswers {
  readonly time: number
  readonly count: number
  readonly pending: number
  /** False if they are the first of the `pending` requests to end. They have then not queued for a worker. */
  readonly isSteady: boolean
}

/** What else decides how much a sample proves. */
export interface Circumstances {
  /** True if Waiter or a rise of the arrivals has changed the load. Otherwise slower requests may have changed it. */
  readonly isLoadTheCause: boolean
  /** The work that may have been done for clients that have left, as a multiple of the answers. */
  readonly waste: number
}

/** The variance of the base time: that of one request at least, that of any sample, and its drift in a second. */
const REQUEST_VARIANCE = 0.3
const SAMPLE_VARIANCE = 0.004
const DRIFT_VARIANCE = 0.001
const FIRST_VARIANCE = 0.02
/** Code, caches and connections warm up at first. That adds this variance, mostly within this time. */
const WARM_UP = { variance: 0.1, seconds: 4 }
/** The chance that the base time has jumped since the last sample, if the load has a known cause and if it has none. */
const JUMP_CHANCE = 0.005
const UNEXPLAINED_JUMP_CHANCE = 0.3
const JUMP_DENSITY = 0.15
/** A surprise with a larger exponent can only be a jump. */
const EXPONENT_MAX = 12
/** A disturbance makes requests at most this much slower, and at most this many starts compete with them for cores. */
const DISTURBANCE = 0.25
const STARTS_MAX = 3
/** Each start may also make requests wait this share longer for a core. That must not justify further starts. */
const START_SLOWDOWN = 0.25
/** The first answers are the quickest of their round. They fall short of the mean by this power of their share. */
const FIRST_BIAS = 0.25
/** Without a queue in the routers, the load follows the time of a request, so a sample counts only to this power. */
const CALM_WEIGHT = 0.3
const FILLED_MIN = 1.5
/**
 * A steady queue inside the instances needs a load just at their limit. That is unlikely by this power of its length.
 */
const COINCIDENCE = 0.2
const STEADY_WIDTH = 0.3
/**
 * Requests that queue for the workers of one instance all take long, so a larger variance speaks against such a queue.
 * The queues of several instances may differ, and then it proves nothing.
 */
const QUEUE_VARIANCE = 0.8
/** No shape is ever ruled out. Each second gives this share of the chances back to all of them. */
const DOUBT_PER_SECOND = 0.0003
/** The shapes with the same workers form a row. Two rows further, there are twice as many workers. */
const ROW_LENGTH = SHARED.length * LOSSES.length

/** What one sample says, apart from any shape. */
interface Evidence {
  readonly noise: number
  readonly drift: number
  readonly jumpChance: number
  /** The time between two answers is at most `longest`, and at most `width` less. */
  readonly longest: number
  readonly width: number
}

export class Belief {
  /** For each of `SHAPES`: its chance, and the mean and the variance of its base time. */
  readonly chances: Float32Array
  readonly baseTimes: Float32Array = new Float32Array(SHAPES.length)
  readonly #variances = new Float32Array(SHAPES.length)
  /** The share of the warm-up that is still to come. */
  #coldness = 1

  constructor(chances: Float32Array, { time, count, pending, isSteady }: FirstAnswers) {
    this.chances = chances.slice()
    for (const [index, { workers, shared }] of SHAPES.entries()) {
      const running = Math.min(Math.log(pending), workers)
      // A shared bottleneck may have served these requests in turn, or all at once and slowly.
      const sharing = Math.max(0, running - shared)
      const bias = FIRST_BIAS * Math.max(0, running - Math.log(count))
      const share = isSteady ? Math.min(running, shared) - Math.log(pending) : bias - sharing / 2
      this.baseTimes[index] = Math.log(time) + share
      this.#variances[index] =
        REQUEST_VARIANCE / count + FIRST_VARIANCE + (isSteady ? 0 : sharing ** 2 / 6 + bias ** 2 / 2)
    }
  }

  /** The base time that is to be expected, in seconds. */
  computeBaseSeconds(): number {
    let sum = 0
    for (let index = 0; index < SHAPES.length; index++) sum += this.chances[index]! * this.baseTimes[index]!
    return Math.exp(sum)
  }

  learn(sample: Sample, circumstances: Circumstances): void {
    const { isQueued } = sample
    const warming = this.#coldness * (1 - Math.exp(-sample.seconds / WARM_UP.seconds))
    this.#coldness -= warming
    const evidence = readEvidence(sample, circumstances, warming)
    const [pending, instances] = [Math.log(sample.pending), Math.log(sample.instances)]
    // If requests fill several instances, Waiter has decided how many each of them has.
    const isWeak = !isQueued && !circumstances.isLoadTheCause && sample.instances < FILLED_MIN
    const coincidence = evidence.width < STEADY_WIDTH ? COINCIDENCE : 0
    const unevenness = sample.instances < FILLED_MIN ? Math.max(0, Math.log(sample.variance / QUEUE_VARIANCE)) : 0
    let index = 0
    let sum = 0
    for (const workers of WORKERS) {
      const running = Math.min(pending, workers + instances)
      const withStarts = Math.log(Math.exp(running) + Math.min(STARTS_MAX, sample.starts))
      const byVariance = Math.exp(-unevenness * (pending - running))
      for (const shared of SHARED) {
        const useful = Math.min(running, shared)
        const crowding = Math.max(0, withStarts - Math.max(running, shared))
        for (const loss of LOSSES) {
          const fit =
            byVariance * this.#follow(index, useful - loss * Math.max(0, running - shared), crowding, evidence)
          this.chances[index]! *= isWeak
            ? Math.exp(CALM_WEIGHT * Math.log(fit) - coincidence * (pending - useful))
            : fit
          sum += this.chances[index++]!
        }
      }
    }
    this.#blend(1 / sum, Math.min(1, DOUBT_PER_SECOND * sample.seconds))
  }

  /** Gives this share of the chances back to all shapes, because the service may have changed. */
  doubt(share: number): void {
    this.#blend(1, share)
  }

  /** Doubts only what the instances share. What one of them can do is a matter of its code. */
  doubtShared(share: number): void {
    const { chances } = this
    for (let from = 0; from < chances.length; from += ROW_LENGTH) {
      const [row, first] = [chances.subarray(from, from + ROW_LENGTH), FIRST_CHANCES.subarray(from, from + ROW_LENGTH)]
      const scale = row.reduce((a, b) => a + b) / first.reduce((a, b) => a + b)
      for (let index = 0; index < ROW_LENGTH; index++) row[index]! += share * (scale * first[index]! - row[index]!)
    }
  }

  /** Gives this share of each shape's chance to the shape with twice its workers. */
  raiseWorkers(share: number): void {
    const { chances } = this
    const lastRow = chances.length - ROW_LENGTH
    for (let index = lastRow - 1; index >= 0; index--) {
      const moved = share * chances[index]!
      chances[index]! -= moved
      chances[Math.min(index + 2 * ROW_LENGTH, lastRow + (index % ROW_LENGTH))]! += moved
    }
  }

  /**
   * Updates the base time of one shape, and returns how likely the sample is under that shape.
   *
   * @param useful the requests that made progress
   * @param crowding how much starts may have slowed them down
   */
  #follow(index: number, useful: number, crowding: number, evidence: Evidence): number {
    const { noise, drift, jumpChance, longest, width } = evidence
    const upper = longest + useful
    const span = width + crowding
    const mean = this.baseTimes[index]!
    const variance = this.#variances[index]! + drift
    const surprise = mean > upper ? upper - mean : Math.max(0, upper - span - mean)
    const exponent = surprise ** 2 / (2 * (variance + noise))
    const density = exponent > EXPONENT_MAX ? 0 : Math.exp(-exponent)
    const ifStayed = ((1 - jumpChance) * density) / (Math.sqrt(2 * Math.PI * (variance + noise)) + width)
    const fit = ifStayed + jumpChance * JUMP_DENSITY
    // The results with and without a jump are merged by their chances.
    const stayed = ifStayed / fit
    const moved = mean + (variance / (variance + noise)) * surprise
    const jumped = upper - span / 2
    const vagueness = noise + span ** 2 / 12
    this.baseTimes[index] = stayed * moved + (1 - stayed) * jumped
    this.#variances[index] =
      (stayed * variance * vagueness) / (variance + vagueness) +
      (1 - stayed) * (vagueness + stayed * (moved - jumped) ** 2)
    return fit
  }

  #blend(scale: number, firstShare: number): void {
    const { chances } = this
    for (let index = 0; index < chances.length; index++)
      chances[index] = (1 - firstShare) * scale * chances[index]! + firstShare * FIRST_CHANCES[index]!
  }
}

/** @param warming the share of the warm-up that falls into this sample */
function readEvidence(sample: Sample, { isLoadTheCause, waste }: Circumstances, warming: number): Evidence {
  const { seconds, answers, time, variance, pending, starts, isDisturbed } = sample
  // By Little's law, these two are equal while the load is steady. After a change, the truth is between them.
  const [byTime, byRate] = [Math.log(time / pending), Math.log(seconds / answers)]
  const slowdown = Math.log1p(waste) + Math.log1p(START_SLOWDOWN * starts) + (isDisturbed ? DISTURBANCE : 0)
  return {
    noise: Math.max(REQUEST_VARIANCE, variance) / answers + SAMPLE_VARIANCE,
    drift: DRIFT_VARIANCE * seconds + WARM_UP.variance * warming,
    jumpChance: isLoadTheCause ? JUMP_CHANCE : UNEXPLAINED_JUMP_CHANCE,
    longest: Math.max(byTime, byRate),
    width: Math.abs(byTime - byRate) + slowdown,
  }
}
