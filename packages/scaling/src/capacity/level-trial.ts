/** Tries whether warm instances work on more requests at once than they seemed to while they were cold (rule H15). */
import type { Observation } from './observation.ts'
import type { Sample } from './sampler.ts'

/** A failed trial makes some requests wait for one other, so only short requests are tried. */
const REQUEST_SECONDS_MAX = 0.35
/** A trial needs pending requests for this share of the slots. So the next one waits until spare instances have stopped. */
const USED_SHARE_MIN = 1 / 3
/** The first sample after a queue may still have slow requests, so a trial follows this many. */
const SAMPLES_BEFORE = 2
/** With fewer answers, the error of their mean would hide a slowdown. */
const ANSWERS_MIN = 60
/** A trial has failed if requests have become this much slower, beyond the error of their mean. */
const SLOWDOWN_MAX = 1.1

/**
 * Without a queue, instances get only the slots that they are believed to use, so no sample would correct a level that
 * is too low. In a trial they get twice as many for one sample. Trials follow each other until one fails.
 */
export class LevelTrial {
  isRunning = false
  #hasFailed = false
  #samples = 0
  /** The least mean time of a request in the samples without a queue. */
  #seconds = Number.POSITIVE_INFINITY

  /** A request that waits, or a client that leaves an instance, ends a trial as a failure. */
  watch({ waiting, work }: Observation): void {
    if (!this.isRunning || waiting + work.dropped === 0) return
    this.isRunning = false
    this.#hasFailed = true
  }

  /** Returns true if this sample ends a trial that has succeeded. */
  review(sample: Sample, level: number, { healthy, concurrencyLevel }: Observation): boolean {
    const { time, variance, answers, pending, isQueued, isDisturbed } = sample
    // With fewer pending requests than the level, no instance would use the further slots.
    const isUsed = healthy > 1 && level < concurrencyLevel && pending > level * Math.max(1, USED_SHARE_MIN * healthy)
    const isTelling = isUsed && answers >= ANSWERS_MIN && !isQueued && !isDisturbed
    const isOver = this.isRunning
    const error = Math.sqrt(variance / answers)
    this.#hasFailed ||= isOver && time * (1 - error) > SLOWDOWN_MAX * this.#seconds
    if (isTelling) this.#seconds = Math.min(this.#seconds, time * (1 + error))
    this.#samples = isTelling && !isOver ? this.#samples + 1 : 0
    this.isRunning = this.#samples >= SAMPLES_BEFORE && !this.#hasFailed && time <= REQUEST_SECONDS_MAX
    return isOver && isTelling && !this.#hasFailed
  }
}
