/** Tries whether warm instances work on more requests at once than they seemed to while they were cold (rule H15). */
import type { Observation } from './observation.ts'
import type { Sample } from './sampler.ts'

/** A failed trial makes some requests wait for one other, so only short requests are tried. */
const REQUEST_SECONDS_MAX = 0.35
/** A trial needs pending requests for this share of the slots. So the next one waits until spare instances have stopped. */
const USED_SHARE_MIN = 1 / 3
/** Samples are added up to a _period_ of this many answers. With fewer, the error of their mean would hide a slowdown. */
const PERIOD_ANSWERS = 100
/** The first period after a queue may still have slow requests, so a trial follows this many. */
const PERIODS_BEFORE = 2
/** A trial has failed if requests have become this much slower, beyond the error of their mean. */
const SLOWDOWN_MAX = 1.1
const NO_ANSWERS = { count: 0, seconds: 0, squares: 0 }

/**
 * Without a queue, instances get only the slots that they are believed to use, so no sample would correct a level that
 * is too low. In a trial they get twice as many for one period. Trials follow each other until one fails.
 */
export class LevelTrial {
  isRunning = false
  #hasFailed = false
  #answers = NO_ANSWERS
  #periods = 0
  /** The least mean time of a request in a period, with its error. */
  #seconds = Number.POSITIVE_INFINITY

  /** A long queue, or a client that leaves an instance, ends a trial as a failure. */
  watch({ waiting, pending, work }: Observation): void {
    if (this.isRunning && (waiting > pending || work.dropped > 0)) this.#fail()
  }

  /** Returns true if this sample ends a trial that has succeeded. */
  review(sample: Sample, level: number, { healthy, concurrencyLevel }: Observation): boolean {
    // With fewer pending requests than the level, no instance would use the further slots.
    const isUsed =
      healthy > 1 && level < concurrencyLevel && sample.pending > level * Math.max(1, USED_SHARE_MIN * healthy)
    const isTelling = isUsed && !sample.isDisturbed
    if (this.#hasFailed || !(isTelling || this.isRunning)) return false
    const period = this.#add(sample)
    if (period === undefined) return false
    const { time, error } = period
    const wasRunning = this.isRunning
    if (wasRunning && time - error > SLOWDOWN_MAX * this.#seconds) return this.#fail()
    this.#seconds = Math.min(this.#seconds, time + error)
    this.#periods = wasRunning || sample.isQueued ? 0 : this.#periods + 1
    this.isRunning = this.#periods >= PERIODS_BEFORE && time <= REQUEST_SECONDS_MAX
    return wasRunning && isTelling
  }

  /** Returns the mean time of a request and its error, if this sample completes a period. */
  #add({ answers, time, variance }: Sample): { readonly time: number; readonly error: number } | undefined {
    const count = this.#answers.count + answers
    const seconds = this.#answers.seconds + answers * time
    const squares = this.#answers.squares + answers * time ** 2 * (1 + variance)
    this.#answers = count < PERIOD_ANSWERS ? { count, seconds, squares } : NO_ANSWERS
    if (count < PERIOD_ANSWERS) return undefined
    const mean = seconds / count
    return { time: mean, error: Math.sqrt(Math.max(0, squares / count - mean ** 2) / count) }
  }

  #fail(): false {
    this.isRunning = false
    this.#hasFailed = true
    return false
  }
}
