/** Notices a load that has just multiplied. A stall then points to too few instances, and not to a dependency's pause (rule H10). */
import type { Observation } from './observation.ts'
import { FEW, MOMENT_SECONDS } from './tuning.ts'

/**
 * The usual load is that of about this time, so a new load counts as a rise for up to 7 s. A `pool` whose places long
 * requests take, and which no probe sees, becomes a suspect within that time.
 */
const USUAL_SECONDS = 25

export class LoadRise {
  /** True if the load has just multiplied, or had done so when the present trouble began. */
  isSharp = false
  /** The arrivals in a second, lately and usually. */
  #recent = 0
  #usual = 0
  /** The time that the averages rest on. It is undefined until the first observation. */
  #seconds: number | undefined

  /** @param isTroubled true while a route is a suspect or stalled. Clients that try again would then look like a rise. */
  observe({ seconds, arrivals, healthy }: Observation, isTroubled: boolean): void {
    // A service without instances has had no load. A new leader does not know the earlier load of a running one.
    this.#seconds = Math.min(USUAL_SECONDS, seconds + (this.#seconds ?? (healthy === 0 ? USUAL_SECONDS : 0)))
    if (seconds === 0) return
    const follow = (mean: number, overSeconds: number): number =>
      mean + Math.min(1, seconds / overSeconds) * (arrivals / seconds - mean)
    this.#recent = follow(this.#recent, Math.min(MOMENT_SECONDS, this.#seconds))
    this.#usual = follow(this.#usual, this.#seconds)
    // A few requests after a quiet time are no rise. They would split the sessions of a small service.
    if (!isTroubled) this.isSharp = this.#recent > FEW * (this.#usual + 1)
  }
}
