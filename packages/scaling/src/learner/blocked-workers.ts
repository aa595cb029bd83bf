/** Notices that long requests have taken all workers of one instance, while other instances answer (rule H11). */
import type { Observation } from './observation.ts'
import type { RouteHistory } from './route-history.ts'
import { sumOf, totalOf } from './sums.ts'
import { FEW, IMPATIENT_SECONDS, LONG_SECONDS, MEMORY_SECONDS, MOMENT_SECONDS, SLOW } from './tuning.ts'

export class BlockedWorkers {
  /** Since when the fullest instance has finished next to nothing, and the prompt answers of the others meanwhile. */
  #stuck = { fullest: 0, at: 0, answers: 0 }
  #dueAt = 0

  /**
   * Returns a number of long requests that one instance probably bears. A dependency that has stopped would silence all instances.
   *
   * @param isDraining true if the fullest instance is beyond its slots, so that it gets no further requests
   */
  observe(
    { fullest }: Observation,
    routes: readonly RouteHistory[],
    isDraining: boolean,
    now: number,
  ): number | undefined {
    const troubled = routes.filter(route => route.isLosing || route.isSuspect)
    const longRoutes = routes.filter(route => route.baseSeconds > LONG_SECONDS && !troubled.includes(route))
    const [long, before] = [totalOf(longRoutes, 'inFlight'), this.#stuck]
    const isStill = before.answers > 0 && fullest <= before.fullest && fullest >= before.fullest - 1
    const mayBeBlocked = isDraining && troubled.length > 0 && long > 1 && fullest > long
    const stuck = isStill && mayBeBlocked ? before : { fullest, at: now, answers: 0 }
    stuck.answers += sumOf(troubled, ({ work }) => (SLOW * work.quickestSeconds < IMPATIENT_SECONDS ? work.answers : 0))
    this.#stuck = stuck
    if (stuck.answers < FEW || now < Math.max(stuck.at + MOMENT_SECONDS, this.#dueAt)) return undefined
    this.#dueAt = now + MEMORY_SECONDS
    return Math.ceil(long / SLOW)
  }
}
