/** Keeps the instances that a service had while it lost clients, and spreads its requests over them (rule H10). */
import type { Observation } from './observation.ts'
import { isFittingLevel, MEMORY_SECONDS } from './tuning.ts'

/** The reserve lasts this long after the last trouble, and so outlasts a short sleep of `faults`. */
export const RESERVE_SECONDS = 300
/** A service that needs more instances than this has shown its level on the way. */
const RESERVE_MAX = 16

export class Reserve {
  /** The service keeps at least so many instances. It is 0 if there is no reserve. */
  instances = 0
  #kept = 0
  #until = 0
  /** The most requests that were outstanding lately. */
  #peak = 0

  /** Keeps so many instances from now on, or more if an earlier trouble had more. */
  keep(instances: number, now: number): void {
    this.#kept = Math.min(RESERVE_MAX, Math.max(now < this.#until ? this.#kept : 0, instances))
    this.#until = now + RESERVE_SECONDS
  }

  observe(seen: Observation, now: number): void {
    this.#peak = Math.max(seen.outstanding, this.#peak * Math.exp(-seen.seconds / MEMORY_SECONDS))
    const instances = Math.min(this.#kept, Math.ceil(this.#peak))
    // With a fitting level, the policy knows how many instances the requests need.
    this.instances = now < this.#until && instances > 1 && seen.healthy > 0 && !isFittingLevel(seen) ? instances : 0
  }
}
