/** Decides how many instances a service may have now (rules H10, H13 and H14). */
import type { ScaleSpec } from '../scaling-policy.ts'
import type { Learned } from './describe-finding.ts'
import { BACKLOG_SECONDS, STEP_FACTORS } from './instance-trials.ts'
import type { Level } from './level.ts'
import type { Limiter } from './limiter.ts'
import type { Observation } from './observation.ts'
import { OPENING_FACTORS } from './opening.ts'
import { Rate } from './rate.ts'
import type { RouteHistory } from './route-history.ts'
import { StepAudit } from './step-audit.ts'
import { sumOf, totalOf } from './sums.ts'
import { HEADROOM, isFittingLevel, MOMENT_SECONDS, NONE, SILENCE_SECONDS, SLOW } from './tuning.ts'

/** Why a service gets no more than a certain number of instances now. */
export const GROWTH_REASONS = {
  hosts: 'Further instances are asked for when the starts that are under way have begun.',
  'first-start': 'The first instance has yet to show how many requests it can take.',
  step: 'The service grows in steps, and each must add answers before the next begins.',
  'more-slots': 'The instances that run may be able to take more requests at once, so that is tried first.',
  'no-gain': 'More instances were seen to add no answers. That is tried again from time to time.',
  'full-cpu': 'The instances that run already fill the cores of all hosts.',
  stall: 'The instances answer nothing before their clients leave, so more of them would not help.',
  routers: 'The routers cannot keep up, so more instances would not help.',
} as const

/** So many instances may be asked for before any start has begun. A burst on one core must not ask for more. */
const FIRST_INSTANCES_MAX = 16

export interface GrowthLimit {
  readonly atMost: number
  readonly cause: keyof typeof GROWTH_REASONS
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
  coldSeconds = 0
  readonly #arrivals = new Rate()
  readonly #sends = new Rate()
  readonly #inFlight = new Rate()
  readonly #audit = new StepAudit()

  /**
   * Returns undefined if nothing that was learned limits the instances.
   *
   * @param others the requests that the limiter does not hold back
   */
  limit(seen: Observation, learned: Learned, routes: readonly RouteHistory[], others: number): GrowthLimit | undefined {
    const { healthy, requested, held, filledCores } = seen
    this.#count(seen)
    const byAnswers = this.#audit.observe(seen)
    if (healthy === 0) {
      // One large instance may turn out to be enough for any queue. But the longer a start takes, the more a second step costs.
      const forStart = isFittingLevel(seen) ? NONE : 2 ** (1 + this.coldSeconds / MOMENT_SECONDS)
      return { atMost: Math.max(requested, Math.min(FIRST_INSTANCES_MAX, Math.floor(forStart))), cause: 'first-start' }
    }
    if (filledCores > 0) {
      // An instance may have only one thread, so a failed trial leaves one for each core.
      const { finding, atMost = NONE } = learned.trials ?? {}
      const useful = finding === undefined ? NONE : Math.max(Math.ceil(filledCores), atMost)
      return { atMost: Math.min(useful, Math.max(healthy, requested - held)), cause: 'full-cpu' }
    }
    const limit = limitWhileHolding(seen, learned, others) ?? this.#limitByLevel(seen, learned.level)
    const audited = audit(byAnswers, seen, learned, routes)
    return audited < (limit?.atMost ?? NONE) ? { atMost: audited, cause: 'step' } : limit
  }

  #count({ seconds, routes, healthy, outstanding, waiting }: Observation): void {
    const [arrivals, sends] = [sumOf(routes, route => route.arrivals), sumOf(routes, route => route.sends)]
    this.coldSeconds = healthy === 0 && waiting > 0 ? this.coldSeconds + seconds : 0
    this.#arrivals.add(arrivals, seconds, 1)
    this.#sends.add(sends, seconds, MOMENT_SECONDS)
    this.#inFlight.add((outstanding - waiting) * seconds, seconds, MOMENT_SECONDS)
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

/** Applies `StepAudit` where the learner may be wrong. Long requests need instances without adding answers soon. */
function audit(
  atMost: number,
  seen: Observation,
  { level, limiter }: Learned,
  routes: readonly RouteHistory[],
): number {
  if (level.value === NONE && !routes.some(route => route.isSuspect || route.isLosing)) return NONE
  // With a fitting level, a slow dependency needs all the instances that the policy asks for.
  const isUnproven = limiter?.isOpening && !limiter.hasQueued && !routes.some(route => route.isSilent)
  if (isUnproven && isFittingLevel(seen) && level.value === NONE) return NONE
  const isLong = (route: RouteHistory): boolean => route.isLasting || route.baseSeconds >= MOMENT_SECONDS
  const long = routes.filter(route => isLong(route) && !limiter?.routes.includes(route))
  const forLong = (totalOf(long, 'inFlight') + totalOf(long, 'waiting')) / Math.min(level.value, seen.concurrencyLevel)
  return Math.max(seen.requested, atMost, Math.ceil(forLong) + 1)
}

/** The requests that a limit holds back justify no instance, except in a trial. */
function limitWhileHolding(seen: Observation, learned: Learned, others: number): GrowthLimit | undefined {
  const [{ requested, waiting, concurrencyLevel }, { limiter, trials, level }] = [seen, learned]
  if (limiter === undefined || trials === undefined) return undefined
  const { isCold, isOpening } = limiter
  const hasFailed = trials.finding?.hasHelped === false
  const hasSuspects = limiter.routes.some(route => route.isSuspect)
  if (isCold && !hasSuspects && isFittingLevel(seen)) return limitSmallBacklog(seen, limiter)
  const isHolding = limiter.isHolding || hasSuspects || (waiting > 0 && (isCold || !isOpening))
  // The policy remembers the backlog of a cold start for a while after it has gone.
  if (!isHolding && !(isCold && requested === 1) && !hasFailed && trials.wanted === undefined) return undefined
  const slots = Math.min(level.value, concurrencyLevel)
  const [isAtLevel, margin] = [waitsForLevel(seen, limiter, slots), marginFor(seen, level)]
  const ofOthers = margin > 1 && seen.fullest < slots ? Math.min(others, seen.fullest) : others
  const needed = admittedBy(limiter, seen) / (isAtLevel ? slots : concurrencyLevel) + ofOthers / slots
  const atMost = Math.max(1, trials.atMost ?? requested, Math.ceil(needed / margin))
  if (trials.trial !== undefined) return { atMost, cause: 'step' }
  return { atMost, cause: limiter.stall ? 'stall' : hasFailed ? 'no-gain' : isOpening ? 'more-slots' : 'step' }
}

/** Requests that wait for the level never reach the limit. Without further instances, neither would be tested again. */
function waitsForLevel({ healthy, waiting }: Observation, limiter: Limiter, slots: number): boolean {
  const { isOpening, isHolding, limit } = limiter
  return isOpening ? !isHolding || limit > healthy * slots : !isHolding && waiting > 0
}

/** A backlog that the limit has released may fill one large instance for a moment. */
function marginFor(seen: Observation, level: Level): number {
  const isLarge = !isFittingLevel(seen) && (level.value === NONE || level.isUnsure)
  return seen.requested === 1 && isLarge ? HEADROOM : 1
}

/** The first instance would have worked off a small backlog at once, if the limit of its cold start had let it. */
function limitSmallBacklog(seen: Observation, { routes }: Limiter): GrowthLimit | undefined {
  const { requested, outstanding, waiting, concurrencyLevel } = seen
  const isNearlyGone = waiting < SILENCE_SECONDS * sumOf(routes, route => route.answers.perSecond)
  const isSmall = (outstanding - waiting < concurrencyLevel || isNearlyGone) && outstanding <= SLOW * concurrencyLevel
  return requested === 1 && isSmall ? { atMost: 1, cause: 'more-slots' } : undefined
}

/** Returns the requests of the limited routes that need slots. Without evidence, those are what the arrivals bring. */
function admittedBy({ routes, limit, isOpening, isCold, hasQueued }: Limiter, seen: Observation): number {
  const { outstanding, requested } = seen
  if (!isOpening || hasQueued) return Math.min(limit, outstanding)
  // A second instance splits sessions, so the first one gets longer for the backlog that the limit has caused.
  const backlogSeconds = requested === 1 && !isFittingLevel(seen) ? BACKLOG_SECONDS : MOMENT_SECONDS
  const offeredBy = ({ base, baseSeconds, arrivals, work }: RouteHistory): number =>
    base === undefined
      ? Math.min(work.inFlight + work.waiting, limit)
      : (arrivals.perSecond + work.waiting / backlogSeconds) * baseSeconds
  const offered = HEADROOM * sumOf(routes, offeredBy)
  return Math.min(outstanding, isCold ? Math.min(offered, OPENING_FACTORS.quick * limit) : Math.max(offered, limit))
}
