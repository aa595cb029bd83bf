/**
 * Keeps the instances that a service had while it lost clients (rule H10). They often end a trouble before a trial has found
 * a level. The policy would then stop them, and the trouble would return.
 */
import { STEP_FACTORS } from './instance-trials.ts'
import type { Observation } from './observation.ts'
import type { RouteHistory } from './route-history.ts'
import { FEW, isFittingLevel, MEMORY_SECONDS, MOMENT_SECONDS, NONE, PATIENCE_SECONDS_MAX } from './tuning.ts'

/** The reserve lasts this long after the last trouble, and so outlasts a short sleep of `faults`. */
export const RESERVE_SECONDS = 300
/** For this long, no test of the level overfills an instance. The long polls of `faults` come back within that time. */
const FRESH_SECONDS = 60
/** A service that needs more instances than this has shown its level on the way. */
const RESERVE_MAX = 16

export class Reserve {
  /** The service keeps at least so many instances. It is 0 if there is no reserve. */
  instances = 0
  /** The time since the last trouble. */
  ageSeconds: number = NONE
  #kept = 0
  /** The most requests that were outstanding lately. */
  #peak = 0
  /** The steps of growth that a stall has earned, and for how long a slow route has lost clients since the last start. */
  #stepsLeft = 0
  #hurtSeconds = 0

  get isFresh(): boolean {
    return this.instances > 0 && this.ageSeconds < FRESH_SECONDS
  }

  /** Keeps so many instances, or more if an earlier trouble had more. */
  keep(instances: number): void {
    this.#kept = Math.min(RESERVE_MAX, Math.max(this.#kept, instances))
    this.ageSeconds = 0
  }

  recall(instances: number, ageSeconds: number): void {
    const age = Math.min(this.ageSeconds, ageSeconds)
    this.keep(instances)
    this.ageSeconds = age
    this.#peak = Math.max(this.#peak, instances)
  }

  /** Only a service that has stalled gets instances without a trial. Any slow dependency of `healthy` would start some. */
  allowGrowth(): void {
    this.#stepsLeft = FEW - 1
  }

  /** @param mayGrow false while a stall, a trial or its verdict decides about further instances */
  observe(seen: Observation, routes: readonly RouteHistory[], mayGrow: boolean): void {
    const { seconds, outstanding, healthy, requested, filledCores } = seen
    this.ageSeconds += seconds
    this.#peak = Math.max(outstanding, this.#peak * Math.exp(-seconds / MEMORY_SECONDS))
    if (this.ageSeconds > RESERVE_SECONDS) [this.#kept, this.#stepsLeft] = [0, 0]
    this.#hurtSeconds = requested === healthy && routes.some(isHurt) ? this.#hurtSeconds + seconds : 0
    if (mayGrow && filledCores === 0 && this.#stepsLeft > 0 && this.#hurtSeconds > MOMENT_SECONDS) {
      this.#stepsLeft -= 1
      this.#hurtSeconds = 0
      this.keep(healthy + Math.min(healthy, STEP_FACTORS.most - 1))
    }
    const instances = Math.min(this.#kept, Math.ceil(this.#peak))
    // With a fitting level, the policy knows how many instances the requests need.
    this.instances = instances > 1 && healthy > 0 && !isFittingLevel(seen) ? instances : 0
  }
}

function isHurt({ isSlow, baseSeconds, losses, answers }: RouteHistory): boolean {
  return isSlow && baseSeconds < PATIENCE_SECONDS_MAX && losses.areManyBeside(answers.perSecond)
}
