/** Decides how many instances a service may have now, by what it has shown (rules H7 to H11). */
import type { Ceiling } from './ceiling.ts'
import type { Growth } from './growth.ts'
import type { Observation } from './observation.ts'
import type { Pulse } from './pulse.ts'
import type { ServiceModel } from './service-model.ts'

/** Why a service gets no more than a certain number of instances now. */
export const GROWTH_REASONS = {
  'first-start': 'The first instance has yet to show how long requests take.',
  step: 'The service grows in steps, and each must add answers before the next begins.',
  'more-slots': 'The instances that run may be able to take more requests at once, so that is tried first.',
  'no-gain': 'More instances were seen to add no answers. That is tried again from time to time.',
  stall: 'The instances answer nothing before their clients leave, so more of them would not help.',
} as const

export interface GrowthLimit {
  readonly atMost: number
  readonly cause: keyof typeof GROWTH_REASONS
}

export interface GrowthFacts {
  readonly seen: Observation
  readonly model: ServiceModel
  readonly ceiling: Ceiling
  readonly growth: Growth
  readonly pulse: Pulse
  /** The slots of one instance with which the policy plans. */
  readonly level: number
  /** The requests per second that go on arriving, and the best guess for the time of one. */
  readonly arrivalRate: number
  readonly requestSeconds: number
  /** For how long requests have waited for a first instance, and with the present instances. */
  readonly coldSeconds: number
  readonly queuedSeconds: number
  /** True if requests have waited for long, and it is still unclear whether instances can take more at once. */
  readonly isOverdue: boolean
  readonly now: number
}

/** The instances for a first start double with each second that it takes, up to this number. */
const FIRST_INSTANCES_MAX = 16
/** After a stall, the work for clients that have left takes about this long to end. */
const AFTER_STALL_SECONDS = 3
/** No doubt keeps a service with a queue from its next step for longer than this. */
const HOLD_SECONDS_MAX = 10
/** Instances have room if their ceiling is below this share of what they were seen to work on at once. */
const ROOM_SHARE = 0.7
/** Instances are planned for this multiple of the arrivals. Without a sign of a bottleneck, it is the other. */
const TIGHT_FACTOR = 1.25
const GENEROUS_FACTOR = 2
/** Without a sign of a bottleneck, instances may also work off the queue in this time. */
const BACKLOG_SECONDS = 2
/** Requests that have become slower get their instances on trust up to this time, and in steps of this factor. */
const TRUSTED_SECONDS_MAX = 3
const TRUSTED_FACTOR = 4
/** Answers that take this multiple of the base time are those of a stall that has ended. */
const STALE_FACTOR = 20

/** Returns undefined if nothing limits the instances. */
export function limitGrowth(facts: GrowthFacts): GrowthLimit | undefined {
  const { seen, growth, pulse, now } = facts
  const { healthy, requested, waiting, pending, streams, concurrencyLevel } = seen
  // Answers say nothing about instances that streams fill.
  if (streams > pending && 2 * streams >= healthy * facts.level) return undefined
  const forStreams = Math.round(streams / concurrencyLevel)
  if (pulse.stall !== undefined) return { atMost: limitStalled(seen, pulse.stall, now), cause: 'stall' }
  const hold = findHold(facts)
  if (hold !== undefined) return { atMost: Math.max(1, requested), cause: hold }
  const retrySize = growth.retrySize(now)
  if (retrySize !== undefined) return { atMost: retrySize + forStreams, cause: 'step' }
  if (Number.isFinite(growth.cap)) return { atMost: growth.cap + forStreams, cause: 'no-gain' }
  // Starts that are under way end when the queue has gone, unless something else justifies them.
  const present = waiting > 0 ? requested : healthy
  const atMost = Math.max(present, Math.max(2 * growth.proven, countForDemand(facts)) + forStreams, countForSlow(facts))
  if (healthy > 0) return { atMost, cause: 'step' }
  const first = Math.min(FIRST_INSTANCES_MAX, Math.floor(2 ** (1 + facts.coldSeconds)))
  return { atMost: Math.max(atMost, first), cause: 'first-start' }
}

/** The instances that started for a stall stop again. Now and then one more is tried, in case they themselves hang. */
function limitStalled(seen: Observation, { instances, retries }: NonNullable<Pulse['stall']>, now: number): number {
  const isRetry = now >= retries.dueAt
  if (isRetry && seen.requested > seen.healthy) retries.postpone(now)
  if (isRetry) return Math.max(seen.requested, seen.healthy + 1)
  return retries.count > 1 ? Math.max(instances, seen.requested) : instances
}

/** Returns why the service should stay at its size for now, if it should. */
function findHold(facts: GrowthFacts): GrowthLimit['cause'] | undefined {
  const { seen, model, ceiling, growth, pulse, now } = facts
  if (now < pulse.stalledAt + AFTER_STALL_SECONDS) return 'stall'
  if (facts.queuedSeconds > HOLD_SECONDS_MAX && !model.isUnexplained) return undefined
  const isUntested = ceiling.evidence === undefined && !facts.isOverdue
  if (ceiling.isBinding(seen) && (isUntested || (ceiling.isRising && model.baseSeconds < 1))) return 'more-slots'
  if (ceiling.evidence === undefined || Number.isFinite(growth.cap)) return undefined
  const { last, baseSeconds, parallel, isUnexplained } = model
  if (!isUnexplained) return ceiling.limit < ROOM_SHARE * parallel * seen.healthy ? 'step' : undefined
  // The ceiling is being lowered, and the next sample shows whether that was right.
  const isCutting = last !== undefined && last.time > STALE_FACTOR * baseSeconds && !last.isDropping
  return isCutting && facts.queuedSeconds < HOLD_SECONDS_MAX + 4 * last.time ? 'step' : undefined
}

/** Returns the instances for the arriving requests, at a time that contention has not inflated. */
function countForDemand({ seen, model, ceiling, pulse, arrivalRate, requestSeconds }: GrowthFacts): number {
  const { last, baseSeconds, parallel } = model
  const isTroubled =
    last !== undefined &&
    (pulse.steps > 0 || last.isDropping || model.isInflated(last) || pulse.seconds > STALE_FACTOR * baseSeconds)
  const isSmooth = ceiling.evidence === undefined && !isTroubled
  const demand = isSmooth ? GENEROUS_FACTOR * arrivalRate + seen.waiting / BACKLOG_SECONDS : TIGHT_FACTOR * arrivalRate
  return Math.ceil((demand * requestSeconds) / (parallel > 0 ? Math.max(1, parallel) : seen.concurrencyLevel))
}

/** Returns the instances for requests that have just become slower while their clients stay. */
function countForSlow({ seen, model, ceiling, pulse, arrivalRate, level, now }: GrowthFacts): number {
  const { answers, dropped, seconds } = pulse
  const isSlower = answers >= 1 && seconds > 2 * model.baseSeconds && model.hasSlowed(answers, now)
  const isTrusted = seconds < TRUSTED_SECONDS_MAX && dropped < 0.1 * answers && !model.isLoadBound
  if (!isSlower || !isTrusted || ceiling.evidence !== undefined) return 0
  return Math.min(TRUSTED_FACTOR * seen.healthy, Math.ceil((TIGHT_FACTOR * arrivalRate * seconds) / level))
}
