/** Decides how many instances a service may have now (rules H10, H13 and H14). */
import type { ScaleSpec } from '../scaling-policy.ts'
import { BACKLOG_SECONDS, type InstanceTrials, STEP_FACTORS } from './instance-trials.ts'
import type { Level } from './level.ts'
import type { Limiter } from './limiter.ts'
import type { Observation } from './observation.ts'
import { Rate } from './rate.ts'
import { sumOf } from './route-history.ts'
import { HEADROOM, MOMENT_SECONDS, NONE } from './tuning.ts'

/** Why a service gets no more than a certain number of instances now. */
export const GROWTH_REASONS = {
  hosts: 'Further instances are asked for when the starts that are under way have begun.',
  'first-start': 'The first instance has yet to show how many requests it can take.',
  step: 'The service grows in steps, and each must add answers before the next begins.',
  'more-slots': 'The instances that run may be able to take more requests at once, so that is tried first.',
  'no-gain': 'More instances were seen to add no answers. That is tried again from time to time.',
  'full-cpu': 'The instances that run already fill the cores of all hosts.',
  stall: 'The instances answer nothing before their clients leave, so more of them would not help.',
} as const

/** So many instances may be asked for before any start has begun. A burst on one core must not ask for more. */
const FIRST_INSTANCES_MAX = 16

export interface GrowthLimit {
  readonly atMost: number
  readonly cause: keyof typeof GROWTH_REASONS
}

/** What `auto-tune` has found. The limiter and the trials are undefined unless routes are limited. */
export interface Learned {
  readonly level: Level
  readonly limiter: Limiter | undefined
  readonly trials: InstanceTrials | undefined
  /** The requests that the limiter does not hold back. */
  readonly others: number
}

/** Asks for no more instances than hosts can begin soon. That delays no start, so it applies without `auto-tune` too. */
export function limitByHosts({
  requested,
  held,
  filledCores,
}: Pick<Observation, 'requested' | 'held' | 'filledCores'>): GrowthLimit {
  const begun = requested - held
  // One start that never begins must not end all growth.
  const whileHeld = filledCores > 0 ? begun : Math.max(requested, Math.floor(HEADROOM * begun))
  return { atMost: Math.max(FIRST_INSTANCES_MAX, held > 0 ? whileHeld : 2 * begun), cause: 'hosts' }
}

/** Adds a limit to what a policy is told. The service's own minimum still holds. */
export function narrowSpec(spec: ScaleSpec, limit: GrowthLimit | undefined): ScaleSpec {
  const usefulInstances = Math.max(spec.minInstances, limit?.atMost ?? NONE)
  return { ...spec, maxInstances: Math.min(spec.maxInstances, usefulInstances), usefulInstances }
}

/** Limits the instances of a service with `auto-tune`. */
export class TunedGrowth {
  /** For how long requests have waited for the first instance. */
  #coldSeconds = 0
  readonly #arrivals = new Rate()
  readonly #sends = new Rate()
  readonly #inFlight = new Rate()

  /** Returns undefined if nothing that was learned limits the instances. */
  limit(seen: Observation, learned: Learned): GrowthLimit | undefined {
    const { seconds, routes, healthy, requested, held, outstanding, waiting, filledCores } = seen
    this.#coldSeconds = healthy === 0 && waiting > 0 ? this.#coldSeconds + seconds : 0
    this.#arrivals.add(
      sumOf(routes, route => route.arrivals),
      seconds,
      1,
    )
    this.#sends.add(
      sumOf(routes, route => route.sends),
      seconds,
      MOMENT_SECONDS,
    )
    this.#inFlight.add((outstanding - waiting) * seconds, seconds, MOMENT_SECONDS)
    // One instance may turn out to be enough for any queue. But the longer a start takes, the more a second step costs.
    const forStart = Math.min(FIRST_INSTANCES_MAX, Math.floor(2 ** (1 + this.#coldSeconds / MOMENT_SECONDS)))
    if (healthy === 0) return { atMost: Math.max(requested, forStart), cause: 'first-start' }
    if (filledCores === 0) return limitWhileHolding(seen, learned) ?? this.#limitByLevel(seen, learned.level)
    // An instance may have only one thread, so a failed trial leaves one for each core.
    const { finding, atMost = NONE } = learned.trials ?? {}
    const useful = finding === undefined ? NONE : Math.max(Math.ceil(filledCores), atMost)
    return { atMost: Math.min(useful, Math.max(healthy, requested - held)), cause: 'full-cpu' }
  }

  /** A learned level gets the instances that the arrivals need, in steps. The policy would plan for the whole queue. */
  #limitByLevel({ healthy, requested, outstanding, waiting }: Observation, level: Level): GrowthLimit | undefined {
    if (level.value === NONE) return undefined
    if (level.isUnsure) return { atMost: Math.max(1, requested), cause: 'more-slots' }
    const requestSeconds = this.#inFlight.perSecond / this.#sends.perSecond
    const offered = (HEADROOM * this.#arrivals.perSecond + waiting / BACKLOG_SECONDS) * requestSeconds
    const needed = Math.ceil(Math.max(offered || 0, outstanding - waiting) / level.value + 1 / 2)
    return { atMost: Math.max(requested, Math.min(STEP_FACTORS.most * healthy, needed)), cause: 'step' }
  }
}

/** The requests that a limit holds back justify no instance, except in a trial. */
function limitWhileHolding(seen: Observation, { limiter, trials, level, others }: Learned): GrowthLimit | undefined {
  if (limiter === undefined || trials === undefined) return undefined
  const { requested, outstanding, waiting, concurrencyLevel } = seen
  const hasFailed = trials.finding?.hasHelped === false
  const isHolding =
    limiter.isHolding || (waiting > 0 && !limiter.isOpening) || limiter.routes.some(route => route.isSuspect)
  if (!isHolding && !hasFailed && trials.trial === undefined) return undefined
  const admitted =
    Math.min(limiter.limit, outstanding) / concurrencyLevel + others / Math.min(level.value, concurrencyLevel)
  const atMost = Math.max(1, trials.atMost ?? requested, Math.ceil(admitted))
  if (trials.trial !== undefined) return { atMost, cause: 'step' }
  return {
    atMost,
    cause: limiter.isStalled ? 'stall' : hasFailed ? 'no-gain' : limiter.isOpening ? 'more-slots' : 'step',
  }
}
