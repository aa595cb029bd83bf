/**
 * Lets a service with a known level double only after its last doubling has added answers (rule H10). Starts take CPU time
 * from the running instances, and not every platform reports full cores. So answers are compared only between starts.
 */
import { type Facts, totalOf } from './facts.ts'

/** A service may have so many instances without any comparison. */
const FREE_INSTANCES = 4
/** A few starts beside many instances do not disturb them. One that never ends must not end all growth. */
const STARTING_FACTOR = 1.25
const MEASURED_SECONDS = 1.2
/** The answers must grow by this power of the instances' factor, which is 1.8 for a doubling. */
const GAIN_POWER = 0.85
/** A dependency may have become slow meanwhile, so the earlier answers fade in this time. */
const FADE_SECONDS = 120

const NO_MEASURE = { instances: 0, perSecond: 0 }

export class Doubling {
  /** The last instances that have added answers while routers had a queue. */
  #measured = NO_MEASURE
  #trusted = 0
  #sample = { seconds: 0, answers: 0 }

  /** The service may grow to this number of instances. */
  get most(): number {
    return Math.max(FREE_INSTANCES, 2 * this.#trusted)
  }

  observe({ healthy, requested, seconds, routes, hasQueue }: Facts): void {
    const { instances, perSecond } = hasQueue ? this.#measured : NO_MEASURE
    this.#measured = { instances, perSecond: perSecond * Math.exp(-seconds / FADE_SECONDS) }
    if (!hasQueue) this.#trusted = healthy
    const counts = Number(hasQueue && healthy > instances && requested <= STARTING_FACTOR * healthy)
    const sample = {
      seconds: counts * (this.#sample.seconds + seconds),
      answers: counts * (this.#sample.answers + totalOf(routes, 'answers')),
    }
    this.#sample = sample
    const neededAnswers = sample.seconds * perSecond * (healthy / Math.max(1, instances)) ** GAIN_POWER
    if (sample.seconds < MEASURED_SECONDS || sample.answers <= neededAnswers) return
    this.#measured = { instances: healthy, perSecond: sample.answers / sample.seconds }
    this.#trusted = healthy
  }
}
