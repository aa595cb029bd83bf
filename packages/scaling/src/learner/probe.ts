/**
 * Reads the health checks that the leader sends to the fullest instance under pressure (rule H15). One that waits shows a
 * queue inside that instance. A quick one shows nothing, because it may pass the bottleneck.
 */
import type { Observation } from './observation.ts'
import { isFittingLevel, MOMENT_SECONDS, NONE, SILENCE_SECONDS } from './tuning.ts'

/** The next probe follows this long after the last one has ended. `workers` then gets about one for each round. */
export const PROBE_PAUSE_SECONDS = 0.25
/** A probe has waited if the next decision still finds it open. A longer time would delay the first trial of `workers`. */
export const WAITED_SECONDS = 0.09

export class Probe {
  /** For how long the open probe has waited. */
  seconds = 0
  #calmSeconds: number = NONE

  /** True if a probe has lately waited. */
  get hasWaited(): boolean {
    return this.#calmSeconds < MOMENT_SECONDS
  }

  /** True while the open probe has waited so long that the instance would only queue further requests. */
  get isHeld(): boolean {
    return this.seconds > SILENCE_SECONDS / 2
  }

  observe(seen: Observation): void {
    // A level that fits keeps all workers busy on purpose.
    this.seconds = isFittingLevel(seen) ? 0 : seen.probeSeconds
    this.#calmSeconds = this.seconds > WAITED_SECONDS ? 0 : this.#calmSeconds + seen.seconds
  }
}
