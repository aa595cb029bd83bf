/** Decides when limited routes get a trial of more instances, and applies its verdict (rules H9 and H10). */
import type { CapacityFinding } from '@waiter/services'
import { Backoff } from './backoff.ts'
import type { Level } from './level.ts'
import type { Limiter } from './limiter.ts'
import type { Observation } from './observation.ts'
import { Rate } from './rate.ts'
import { longestBaseOf, sumOf } from './route-history.ts'
import type { Sample } from './sample.ts'
import { type Steering, usualInFlightOf } from './steering.ts'
import { Trial, type TrialVerdict } from './trial.ts'
import { HEADROOM, MEMORY_SECONDS, MOMENT_SECONDS, NONE, PACE, SLOW } from './tuning.ts'

/** A step multiplies the instances by the first factor at most, which `workers` needs. After a failure, it takes the second. */
export const STEP_FACTORS = { most: 4, least: 1.5 } as const
/** Instances are planned to work off a queue in this time. A shorter one costs `full-database` starts that do not help. */
export const BACKLOG_SECONDS = 4
/** A trial that keeps this share of the throughput shows that a queue does no harm, as in `cpu-and-wait`. */
const BEARING_GAIN = 0.9

export class InstanceTrials {
  trial: Trial | undefined
  /** The most instances. It is undefined until the first trial. */
  atMost: number | undefined
  finding: CapacityFinding['growth']
  /** The instances over which the limited requests are spread. By default, they fill the oldest ones first. */
  #used = 1
  readonly #pauses = new Backoff(MEMORY_SECONDS)
  readonly #left = new Rate()

  observe(seen: Observation, limiter: Limiter, level: Level, now: number): void {
    const { healthy, outstanding, waiting, fullest } = seen
    const { routes, steering, completed } = limiter
    const inFlight = outstanding - waiting
    this.#left.add(
      sumOf(routes, ({ work }) => work.left),
      seen.seconds,
      1,
    )
    // A trial ends with the suspicion that began it, unless other routes may have filled the instances.
    const plan = this.trial?.plan
    if (
      limiter.isOpening &&
      plan !== undefined &&
      (plan.before === 'stall' ? !this.trial!.isRunning : plan.others < plan.each * plan.from)
    ) {
      this.trial = undefined
      this.atMost = healthy
    }
    if (limiter.isOpening && this.trial === undefined)
      this.#used = Math.max(1, Math.round(inFlight / Math.max(1, fullest)))
    const verdict = this.trial?.observe(seen, limiter)
    if (verdict !== undefined) this.#apply(this.trial!, verdict, seen, limiter, level, now)
    if (verdict !== undefined || this.trial !== undefined) return
    // Most stalls are a pause of a dependency, and end by themselves.
    if (limiter.stalledSeconds >= MOMENT_SECONDS) this.#begin('stall', seen, limiter, level, now)
    if (steering === undefined) return
    // A deep queue behind the router takes long to drain, and its clients are leaving meanwhile.
    const isLosing = this.#left.perSecond > 1 || routes.some(route => route.isLosing)
    if (limiter.last !== undefined && limiter.unmeasuredSeconds > MOMENT_SECONDS && isLosing)
      this.#begin(limiter.last, seen, limiter, level, now)
    if (completed === undefined) return
    const isByLevel = inFlight >= PACE * level.value * healthy
    if (isByLevel) this.#used = healthy
    if (isDue(completed, steering, limiter.bestWork, isByLevel)) this.#begin(completed, seen, limiter, level, now)
  }

  #begin(last: Sample | 'stall', seen: Observation, limiter: Limiter, level: Level, now: number): void {
    // Starts take CPU time from the old instances, so any trial would seem to help.
    if (now < this.#pauses.dueAt || seen.filledCores > 0 || seen.requested > seen.healthy) return
    const { routes, steering } = limiter
    const from = Math.min(seen.healthy, this.#used)
    const to = last === 'stall' ? from + 1 : Math.ceil(from * this.#chooseFactor(last, limiter))
    if (to <= from) return
    const ofOthers = seen.outstanding - seen.waiting - sumOf(routes, ({ work }) => work.inFlight)
    const others = Math.max(0, Math.min(ofOthers, ...routes.map(route => route.usualOthers)))
    const byKnee = steering?.isProven && steering.isFull ? HEADROOM * steering.knee : NONE
    const each = Math.max(1, last === 'stall' ? usualInFlightOf(routes) : Math.min(limiter.limit, byKnee)) / from
    const before =
      last === 'stall' ? last : { throughput: last.throughput, work: Math.max(last.work, limiter.bestWork) }
    // A stall says nothing against a level that the instances have worked with.
    const isAtLevel = last === 'stall' && from > 1 && seen.fullest >= seen.concurrencyLevel
    this.trial = new Trial({
      from,
      to,
      each,
      others,
      before,
      knownLevel: isAtLevel ? seen.concurrencyLevel : level.value,
    })
    this.atMost = to
  }

  /** Returns the factor by which the instances should grow, or 1 if they keep pace. */
  #chooseFactor({ throughput, work }: Sample, { routes, limit, steering }: Limiter): number {
    const waiting = sumOf(routes, route => route.work.waiting)
    const arrivals = sumOf(routes, route => route.arrivals.perSecond)
    const isShort = steering?.isProven
      ? waiting > 0
      : throughput < PACE * arrivals || routes.some(route => route.isLosing)
    const queued = waiting + Math.max(0, sumOf(routes, route => route.work.inFlight) - limit)
    // Clients that leave shorten the queue too.
    const backlog = Math.max(0, queued / BACKLOG_SECONDS - this.#left.perSecond)
    const offered = sumOf(routes, route =>
      route.base === undefined ? 0 : route.arrivals.perSecond * route.baseSeconds,
    )
    const needed = 1.1 * Math.max(offered / longestBaseOf(routes) / work, (arrivals + backlog) / throughput)
    if (!isShort || !(needed > 1.1)) return 1
    return Math.max(STEP_FACTORS.least, Math.min(needed, this.finding?.hasHelped === false ? 0 : STEP_FACTORS.most))
  }

  #apply(
    trial: Trial,
    { hasHelped, isSure, useful, gain, sample }: TrialVerdict,
    seen: Observation,
    limiter: Limiter,
    level: Level,
    now: number,
  ): void {
    const { from } = trial.plan
    const hasGrown = useful > from
    this.finding = {
      from,
      to: seen.healthy,
      answersBefore: trial.throughputBefore,
      answersAfter: sample.throughput,
      hasHelped,
    }
    this.trial = undefined
    this.#used = useful
    this.atMost = useful
    if (hasGrown) this.#pauses.reset()
    if (!hasHelped) this.#pauses.postpone(now)
    // The new instances may not have been warm yet.
    if (!hasHelped && hasGrown && trial.filledCores === 0) this.#pauses.dueAt = now + MOMENT_SECONDS
    // The stall may have ended by itself, so it teaches no level. The limit opens with the next answer.
    if (trial.isStall && hasHelped) return
    if (hasGrown && (isSure || level.value === NONE)) level.learn(trial.level, now, !isSure)
    const inFlight = hasHelped ? Math.min(sample.inFlight, trial.level * useful) : 0
    limiter.resume(hasGrown ? Math.max(trial.each * useful, inFlight) : limiter.limit, hasGrown)
    if (limiter.steering !== undefined) limiter.steering.bearsQueue = !hasHelped && gain > BEARING_GAIN
    if (hasHelped && isSure) this.#begin(sample, seen, limiter, level, now)
  }
}

/** Returns true if a trial can be compared with this sample. @param isByLevel true if all instances are at their level */
function isDue(sample: Sample, { isFull, isProven }: Steering, bestWork: number, isByLevel: boolean): boolean {
  if (isByLevel) return sample.slowdown < SLOW || isFull
  // Throughput that has fallen in a crowd says too little about what the old instances can give.
  const isFair = sample.isLasting || sample.work * (1 + 1.5 / Math.sqrt(sample.answers)) > PACE * bestWork
  return isFair && (isFull || !isProven)
}
