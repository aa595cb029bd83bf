/** Turns a belief into the figures that decisions need (rules H2 and H4). */
import type { Belief } from './belief.ts'
import type { Observation } from './observation.ts'
import { SHAPES } from './shapes.ts'

/** A size is below `low` with a chance of 20 %, and above `high` with one of 25 %. It may be infinite. */
export interface Range {
  readonly low: number
  readonly middle: number
  readonly high: number
}

const CHANCES: Range = { low: 0.2, middle: 0.5, high: 0.75 }
/** Less likely shapes are left out, which saves most of the time. */
const CHANCE_MIN = 3e-5
/** Sizes are rounded to this many steps for each doubling. */
const STEPS_PER_DOUBLING = 6
const HISTOGRAM = new Float64Array(21 * STEPS_PER_DOUBLING)
/** A slot that only lengthens a queue does this much harm, as a share of the good that a useful slot does. */
const QUEUE_HARM = 0.25
/** It does more harm if the bottleneck loses answers, and if the queue nears the time that clients may wait. */
const LOSS_HARM = 3
const PATIENCE_SECONDS = 1
const PATIENCE_BASE_TIMES = 1.5
const HARM_MAX = 3
const PRECISION = 0.04
const NONE = Number.POSITIVE_INFINITY

/** A likely shape with its base time. As in `Shape`, sizes and times are logarithms. */
interface Candidate {
  readonly chance: number
  readonly workers: number
  readonly shared: number
  readonly loss: number
  readonly base: number
}

export class Estimate {
  readonly baseSeconds: number
  /** The requests that one instance works on at once. */
  readonly workers: Range
  /** The pending requests that make progress. Without `auto-tune`, only a shared bottleneck counts. */
  readonly room: Range
  /** The instances that fill what they share. */
  readonly usefulInstances: Range
  readonly #candidates: Candidate[] = []
  readonly #chance: number
  readonly #instances: number
  readonly #level: number
  readonly #isTuned: boolean
  #bestSlots: number | undefined

  constructor(belief: Belief, { healthy, concurrencyLevel, control }: Observation) {
    const { chances, baseTimes } = belief
    for (let index = 0; index < chances.length; index++) {
      if (chances[index]! < CHANCE_MIN) continue
      const { workers, shared, loss } = SHAPES[index]!
      this.#candidates.push({ chance: chances[index]!, workers, shared, loss, base: baseTimes[index]! })
    }
    this.#chance = this.#sum(() => 1)
    this.#instances = Math.log(Math.max(1, healthy))
    this.#level = Math.log(concurrencyLevel)
    this.#isTuned = control === 'level'
    this.baseSeconds = belief.computeBaseSeconds()
    this.workers = this.#rangeOf(({ workers }) => workers)
    this.room = this.#rangeOf(({ workers, shared }) =>
      Math.min(shared, this.#isTuned ? workers + this.#instances : NONE),
    )
    this.usefulInstances = this.#rangeOf(({ workers, shared }) => shared - Math.min(workers, this.#level))
  }

  /** The most pending requests at which one more is expected to do more good than harm. */
  get bestSlots(): number {
    if (this.#bestSlots !== undefined) return this.#bestSlots
    const isWorthIt = (slots: number): boolean => this.#sum(candidate => this.#worthOfSlot(slots, candidate)) > 0
    let [low, high] = [0, this.#level + this.#instances]
    if (isWorthIt(high)) [low, high] = [NONE, NONE]
    while (high - low > PRECISION) {
      const middle = (low + high) / 2
      if (isWorthIt(middle)) low = middle
      else high = middle
    }
    this.#bestSlots = Math.exp(high)
    return this.#bestSlots
  }

  /** Returns the instances that can give so many answers a second, or that fill what they share. */
  instancesFor(rate: number): Range {
    const logRate = Math.log(rate)
    return this.#rangeOf(
      ({ workers, shared, base }) => Math.min(shared, logRate + base) - Math.min(workers, this.#level),
    )
  }

  #worthOfSlot(slots: number, { workers, shared, loss, base }: Candidate): number {
    const running = Math.min(slots, workers + this.#instances)
    const excess = Math.max(0, running - shared)
    const inflation = (this.#isTuned ? slots - running : 0) + excess * (1 + loss)
    if (inflation === 0) return 1
    const [baseSeconds, seconds] = [Math.exp(base), Math.exp(base + inflation)]
    const patience = Math.max(PATIENCE_SECONDS, PATIENCE_BASE_TIMES * baseSeconds)
    const lateness = (2 * (seconds - baseSeconds) * seconds) / patience ** 2
    return -Math.min(HARM_MAX, QUEUE_HARM + (excess > 0 ? LOSS_HARM * loss : 0) + lateness)
  }

  #sum(measure: (candidate: Candidate) => number): number {
    let sum = 0
    for (const candidate of this.#candidates) sum += candidate.chance * measure(candidate)
    return sum
  }

  #rangeOf(sizeOf: (candidate: Candidate) => number): Range {
    HISTOGRAM.fill(0)
    for (const candidate of this.#candidates) {
      const step = Math.max(0, Math.round((sizeOf(candidate) * STEPS_PER_DOUBLING) / Math.LN2))
      if (step < HISTOGRAM.length) HISTOGRAM[step]! += candidate.chance / this.#chance
    }
    return { low: findSize(CHANCES.low), middle: findSize(CHANCES.middle), high: findSize(CHANCES.high) }
  }
}

function findSize(chance: number): number {
  let sum = 0
  for (let step = 0; step < HISTOGRAM.length; step++) {
    sum += HISTOGRAM[step]!
    if (sum >= chance) return 2 ** (step / STEPS_PER_DOUBLING)
  }
  return NONE
}
