/** Holds further starts back while the instances that run fill the cores of their hosts (rule H14). */
import type { CapacityFinding } from '@waiter/services'
import { Backoff } from './backoff.ts'
import { TRIAL_FACTOR } from './growth.ts'
import type { Observation } from './observation.ts'

/** A dip of the ceiling frees the cores for a moment. With an instance for each core, the hold outlasts that. */
const LINGER_SECONDS = 1.5
/** A trial on full cores seldom helps, and its starts take CPU time from the requests. So the first one comes late. */
const FIRST_PAUSE_SECONDS = 40
const NONE = Number.POSITIVE_INFINITY

type Step = CapacityFinding['growth']

/**
 * Instances may also compute for something other than requests, and then more of them help. So the hold allows a trial
 * now and then, and ends if one has added answers.
 */
export class CpuHold {
  readonly #trials = new Backoff(FIRST_PAUSE_SECONDS).postpone(0)
  /** The time for which requests have waited under the hold. Only this time counts towards a trial. */
  #heldSeconds = 0
  #begun = 1
  #until = Number.NEGATIVE_INFINITY
  #trial: { readonly from: number; to: number; readonly stepBefore: Step } | undefined
  #isRefuted = false

  /** Returns the most instances. @param step the last step that was measured */
  limit({ fullCpu, healthy, requested, waiting, seconds }: Observation, step: Step, now: number): number {
    const trial = this.#trial
    if (trial !== undefined) {
      this.#isRefuted ||= step !== trial.stepBefore && step?.hasHelped === true && step.to > trial.from
      if (healthy >= trial.to) trial.to = 0
    }
    if (fullCpu !== undefined) {
      // An instance that has crashed is still requested, and may come back.
      this.#begun = Math.max(1, fullCpu.begun, Math.min(this.#begun, requested))
      this.#until = now + (healthy >= fullCpu.cores ? LINGER_SECONDS : 0)
    }
    if (now > this.#until || this.#isRefuted) return NONE
    if (waiting > 0) this.#heldSeconds += Math.min(seconds, LINGER_SECONDS)
    if (this.#heldSeconds >= this.#trials.dueAt) {
      this.#trials.postpone(this.#heldSeconds)
      this.#trial = { from: this.#begun, to: Math.ceil(TRIAL_FACTOR * this.#begun), stepBefore: step }
    }
    return Math.max(healthy, this.#begun, this.#trial?.to ?? 0)
  }
}
