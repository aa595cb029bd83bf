/**
 * Lets the instances grow by one step at a time while requests wait, and only as long as the answers grow with them.
 * So neither a wrong level nor a dependency that has stopped can start instances without end (rule H10).
 */

import { STEP_FACTORS } from './instance-trials.ts'
import type { Observation } from './observation.ts'
import { Pauses } from './pauses.ts'
import { Rate } from './rate.ts'
import { sumOf } from './sums.ts'
import { MEMORY_SECONDS, MOMENT_SECONDS, PACE, SLOW } from './tuning.ts'

export class StepAudit {
  /** The instances that are known to be needed, and their answers in a second. */
  #proven = { instances: 0, perSecond: 0 }
  #now = 0
  #calmSeconds = 0
  readonly #answers = new Rate()
  readonly #pauses = new Pauses(SLOW * MEMORY_SECONDS)

  /** Returns the most instances. */
  observe({ routes, seconds, healthy, waiting }: Observation): number {
    const answers = sumOf(routes, route => route.answers)
    this.#answers.add(answers, seconds, 1)
    this.#now += seconds
    this.#calmSeconds = waiting > 0 ? 0 : this.#calmSeconds + seconds
    const [{ perSecond }, proven] = [this.#answers, this.#proven]
    const factor = proven.instances === 0 ? 1 : healthy / proven.instances
    const hasGained = factor >= SLOW && perSecond > proven.perSecond * Math.sqrt(factor)
    if (factor <= 1 || hasGained || this.#calmSeconds > MOMENT_SECONDS) {
      this.#proven = { instances: healthy, perSecond }
      this.#pauses.reset()
      this.#pauses.postpone(this.#now)
    } else if (this.#now > this.#pauses.dueAt) {
      // A dependency may have become slow during the step, so half a step follows from time to time.
      this.#proven = { instances: Math.max(proven.instances, healthy / SLOW), perSecond: PACE * perSecond }
      this.#pauses.postpone(this.#now)
    }
    return Math.ceil(STEP_FACTORS.most * Math.max(1, this.#proven.instances))
  }
}
