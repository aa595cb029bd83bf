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

/** The indexes of the likely shapes, and a size for each of them. All estimates share these two arrays. */
const LIKELY = new Uint16Array(SHAPES.length)
const SIZES = new Float64Array(SHAPES.length)

/** A busy service gets several estimates a second, each over up to 2,000 shapes. So no shape gets an object here. */
export class Estimate {
  readonly baseSeconds: number
  /** The requests that one instance works on at once. */
  readonly workers: Range
  /** The pending requests that make progress. Without `auto-tune`, only a shared bottleneck counts. */
  readonly room: Range
  /** The instances that fill what they share. */
  readonly usefulInstances: Range
  /** The indexes of the likely `SHAPES`. The next two arrays have their chances, and the logarithms of their base times. */
  readonly #shapes: Uint16Array
  readonly #chances: Float32Array
  readonly #baseTimes: Float32Array
  readonly #chance: number = 0
  readonly #instances: number
  readonly #level: number
  readonly #isTuned: boolean
  #bestSlots: number | undefined

  constructor(belief: Belief, { healthy, concurrencyLevel, control }: Observation) {
    const { chances, baseTimes } = belief
    let count = 0
    for (let index = 0; index < chances.length; index++) if (chances[index]! >= CHANCE_MIN) LIKELY[count++] = index
    this.#shapes = LIKELY.slice(0, count)
    this.#chances = new Float32Array(count)
    this.#baseTimes = new Float32Array(count)
    for (let at = 0; at < count; at++) {
      this.#chances[at] = chances[LIKELY[at]!]!
      this.#baseTimes[at] = baseTimes[LIKELY[at]!]!
      this.#chance += this.#chances[at]!
    }
    this.#instances = Math.log(Math.max(1, healthy))
    this.#level = Math.log(concurrencyLevel)
    this.#isTuned = control === 'level'
    this.baseSeconds = belief.computeBaseSeconds()
    for (let at = 0; at < count; at++) SIZES[at] = SHAPES[LIKELY[at]!]!.workers
    this.workers = this.#rangeOfSizes()
    for (let at = 0; at < count; at++) {
      const { workers, shared } = SHAPES[LIKELY[at]!]!
      SIZES[at] = Math.min(shared, this.#isTuned ? workers + this.#instances : NONE)
    }
    this.room = this.#rangeOfSizes()
    this.usefulInstances = this.instancesFor(NONE)
  }

  /** The most pending requests at which one more is expected to do more good than harm. */
  get bestSlots(): number {
    if (this.#bestSlots !== undefined) return this.#bestSlots
    const isWorthIt = (slots: number): boolean => this.#worthOfSlot(slots) > 0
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
    for (let at = 0; at < this.#shapes.length; at++) {
      const { workers, shared } = SHAPES[this.#shapes[at]!]!
      SIZES[at] = Math.min(shared, logRate + this.#baseTimes[at]!) - Math.min(workers, this.#level)
    }
    return this.#rangeOfSizes()
  }

  #worthOfSlot(slots: number): number {
    let sum = 0
    for (let at = 0; at < this.#shapes.length; at++) {
      const { workers, shared, loss } = SHAPES[this.#shapes[at]!]!
      const running = Math.min(slots, workers + this.#instances)
      const excess = Math.max(0, running - shared)
      const inflation = (this.#isTuned ? slots - running : 0) + excess * (1 + loss)
      sum +=
        this.#chances[at]! * (inflation === 0 ? 1 : -harmOf(this.#baseTimes[at]!, inflation, excess > 0 ? loss : 0))
    }
    return sum
  }

  #rangeOfSizes(): Range {
    HISTOGRAM.fill(0)
    for (let at = 0; at < this.#shapes.length; at++) {
      const step = Math.max(0, Math.round((SIZES[at]! * STEPS_PER_DOUBLING) / Math.LN2))
      if (step < HISTOGRAM.length) HISTOGRAM[step]! += this.#chances[at]! / this.#chance
    }
    return { low: findSize(CHANCES.low), middle: findSize(CHANCES.middle), high: findSize(CHANCES.high) }
  }
}

/** Returns the harm of a slot that only lengthens a queue. The base time and its inflation are logarithms. */
function harmOf(base: number, inflation: number, loss: number): number {
  const baseSeconds = Math.exp(base)
  const seconds = Math.exp(base + inflation)
  const patience = Math.max(PATIENCE_SECONDS, PATIENCE_BASE_TIMES * baseSeconds)
  const lateness = (2 * (seconds - baseSeconds) * seconds) / (patience * patience)
  return Math.min(HARM_MAX, QUEUE_HARM + LOSS_HARM * loss + lateness)
}

function findSize(chance: number): number {
  let sum = 0
  for (let step = 0; step < HISTOGRAM.length; step++) {
    sum += HISTOGRAM[step]!
    if (sum >= chance) return 2 ** (step / STEPS_PER_DOUBLING)
  }
  return NONE
}
