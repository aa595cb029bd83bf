/** Decides how many instances a service may have now, by what it has shown (rules H7 to H11, H13 and H14). */
import type { ArrivalRate } from './arrival-rate.ts'
import type { Estimate } from './estimate.ts'
import { type Growth, STEP_FACTOR } from './growth.ts'
import type { Observation } from './observation.ts'
import type { Pulse, Stall } from './pulse.ts'

/** Why a service gets no more than a certain number of instances now. */
export const GROWTH_REASONS = {
  'first-start': 'The first instance has yet to show how long requests take.',
  step: 'The service grows in steps, and each must add answers before the next begins.',
  'more-slots': 'The instances that run may be able to take more requests at once, so that is tried first.',
  'no-gain': 'More instances were seen to add no answers. That is tried again from time to time.',
  'full-cpu': 'The instances that run already fill the cores of all hosts. More are tried from time to time.',
  enough: 'No queue lasts, and so many instances can answer the highest recent arrivals.',
  stall: 'The instances answer nothing before their clients leave, so more of them would not help.',
} as const

export interface GrowthLimit {
  readonly atMost: number
  readonly cause: keyof typeof GROWTH_REASONS
}

export interface GrowthFacts {
  readonly seen: Observation
  /** It is undefined before the first answer, and while requests neither wait nor overlap. */
  readonly estimate: Estimate | undefined
  readonly growth: Growth
  readonly pulse: Pulse
  /** The slots of one instance with which the policy plans. */
  readonly level: number
  /** True if the ceiling, and not `concurrency-level`, keeps requests waiting. */
  readonly isHeldBack: boolean
  readonly arrivals: Pick<ArrivalRate, 'steady' | 'lasting' | 'peak'>
  /** The least time that a request takes. */
  readonly requestSeconds: number
  /** For how long requests have waited for the first of the present instances. */
  readonly coldSeconds: number
  /** The time since a queue was last more than a moment's, or since a trial raised the level. Both leave spare instances. */
  readonly sinceBacklogSeconds: number
  /** The instances that the recent mean of the pending requests fills. Single requests must not move a limit. */
  readonly filled: number
  /** The most instances that the hosts have cores for, if the service fills those. */
  readonly byCpu: number
  readonly now: number
}

/** The instances for a first start double with each second that it takes, up to this number. */
const FIRST_INSTANCES_MAX = 16
/** With `auto-tune`, one instance may turn out to be enough for any queue, so they double only in this time. */
const TUNED_DOUBLING_SECONDS = 3
/** After a stall, the work for clients that have left takes about this long to end. */
const AFTER_STALL_SECONDS = 3
/** Instances are planned for this multiple of the arrivals, and to work off the queue in this time. */
const SPARE_FACTOR = 1.3
const BACKLOG_SECONDS = 4
/** Where a slot is taken to be capacity, and nothing suggests a bottleneck, the plan is more generous. */
const GENEROUS_FACTOR = 2.5
const QUICK_BACKLOG_SECONDS = 2
/** The instances that started for a queue may stop between these times after its end. */
const SETTLED_SECONDS = 0.75
const AFTER_QUEUE_SECONDS = 10
/** Longer requests give too few answers by then. A wrong belief would stop instances that are needed. */
const KNOWN_SECONDS_MAX = 0.3
/** If the measured instances may be this full, one more is allowed. */
const FULL_SHARE = 0.8

/** Returns undefined if nothing limits the instances. */
export function limitGrowth(facts: GrowthFacts): GrowthLimit | undefined {
  const limit = limitByAnswers(facts)
  // Instances that compute without answering may be stuck.
  const isHeld = limit !== undefined && facts.byCpu < limit.atMost && facts.pulse.steps === 0 && limit.cause !== 'stall'
  return isHeld ? { atMost: facts.byCpu, cause: 'full-cpu' } : limit
}

function limitByAnswers(facts: GrowthFacts): GrowthLimit | undefined {
  const { seen, growth, pulse, level, now } = facts
  const { healthy, requested, waiting, pending, streams, concurrencyLevel } = seen
  // Answers say nothing about instances that streams fill.
  if (streams > pending && 2 * streams >= healthy * level) return undefined
  const forStreams = Math.round(streams / concurrencyLevel)
  if (pulse.stall !== undefined) return { atMost: limitStalled(seen, pulse.stall, now), cause: 'stall' }
  if (now < pulse.stalledAt + AFTER_STALL_SECONDS) return { atMost: Math.max(1, requested), cause: 'stall' }
  if (Number.isFinite(growth.cap)) return { atMost: growth.cap + forStreams, cause: 'no-gain' }
  if (waitsForSlots(facts)) return { atMost: Math.max(1, requested), cause: 'more-slots' }
  const enough = countEnough(facts) + forStreams
  const step = Math.min(growth.target, countForStep(facts), countForHosts(seen))
  // Starts that are under way end when no request waits in a router or an instance, unless a step justifies them.
  const hasQueue = waiting > 0 || pending > healthy * level
  const atMost = Math.max(hasQueue ? requested : healthy, step + forStreams)
  if (enough < atMost) return { atMost: enough, cause: 'enough' }
  if (healthy > 0) return { atMost, cause: 'step' }
  return { atMost: Math.max(atMost, countForStart(facts)), cause: 'first-start' }
}

/**
 * Soon after a backlog, a service keeps what its highest arrivals need, because the policy would take the backlog for a
 * habit. Later, it gets no more than that unless requests wait.
 */
function countEnough({ seen, estimate, arrivals, sinceBacklogSeconds, filled, level }: GrowthFacts): number {
  const isSoon = sinceBacklogSeconds < AFTER_QUEUE_SECONDS
  const isDue = sinceBacklogSeconds > SETTLED_SECONDS && (isSoon || seen.waiting === 0)
  const isKnown = seen.control === 'level' && estimate !== undefined && estimate.baseSeconds <= KNOWN_SECONDS_MAX
  if (!isDue || !isKnown) return Number.POSITIVE_INFINITY
  const busy = Math.max(estimate.instancesFor(arrivals.peak).high, filled)
  // The reserve is the square root of the busy slots.
  return Math.max(Math.ceil(busy + Math.sqrt(busy / level)), isSoon ? 0 : seen.requested)
}

/** While hosts hold starts back, further requests for instances would only lengthen that queue. */
function countForHosts({ requested, held = 0 }: Observation): number {
  return held > 0 ? Math.max(FIRST_INSTANCES_MAX, 2 * (requested - held)) : Number.POSITIVE_INFINITY
}

/** The longer a start takes, the more waiting a step costs that is too small. */
function countForStart({ coldSeconds, seen }: GrowthFacts): number {
  const doublings = seen.control === 'level' ? coldSeconds / TUNED_DOUBLING_SECONDS : coldSeconds
  return Math.min(FIRST_INSTANCES_MAX, Math.floor(2 ** (1 + doublings)))
}

/** Slots come first while an instance may take as many as it is allowed, and while a silence may be a stall. */
function waitsForSlots({ seen, pulse, level, isHeldBack, now }: GrowthFacts): boolean {
  if (seen.control !== 'level' || !isHeldBack) return false
  return level === seen.concurrencyLevel || (pulse.steps === 1 && pulse.explainSilence(seen, now) === 'stall')
}

/** The instances that started for a stall stop again. Now and then one more is tried, in case they themselves hang. */
function limitStalled(seen: Observation, { instances, retries }: Stall, now: number): number {
  const isRetry = now >= retries.dueAt
  if (isRetry && seen.requested > seen.healthy) retries.postpone(now)
  if (isRetry) return Math.max(seen.requested, seen.healthy + 1)
  return retries.count > 1 ? Math.max(instances, seen.requested) : instances
}

/** A service gets the instances that it very likely needs, and one step towards those that it may need. */
function countForStep(facts: GrowthFacts): number {
  const { seen, estimate, growth, arrivals, pulse } = facts
  const { waiting, control } = seen
  const { proven } = growth
  if (control !== 'level' || estimate === undefined) return countBySlots(facts)
  // The policy's accounts are still full from a queue that has just ended.
  if (waiting === 0 && facts.sinceBacklogSeconds <= SETTLED_SECONDS) return seen.requested
  if (waiting === 0 && seen.requested < 2 * proven) return 2 * proven
  // Clients that leave shorten the queue too.
  const backlog = Math.max(0, waiting / BACKLOG_SECONDS - pulse.left)
  const { low, high } = estimate.instancesFor(SPARE_FACTOR * arrivals.lasting + backlog)
  const step = Math.min(
    growth.sizeOfStep(estimate),
    Math.max(Math.ceil(high), high > FULL_SHARE * proven ? proven + 1 : 1),
  )
  const isSaturated = Number.isFinite(estimate.room.high)
  return Math.max(step, isSaturated ? 1 : Math.ceil(low), waiting > 0 ? 1 : 2 * proven)
}

/** Without `auto-tune`, a slot is taken to be capacity until a bottleneck is likely. */
function countBySlots(facts: GrowthFacts): number {
  const { seen, estimate, growth, arrivals, requestSeconds } = facts
  const { waiting, healthy, concurrencyLevel, control } = seen
  if (estimate !== undefined && estimate.usefulInstances.middle <= 2 * healthy) return 2 * growth.proven
  // The backlog is what is left of a burst, so the two do not add up.
  const backlog = waiting / QUICK_BACKLOG_SECONDS
  const rate = Math.max(
    GENEROUS_FACTOR * Math.max(arrivals.steady, arrivals.lasting - backlog),
    SPARE_FACTOR * arrivals.lasting,
    SPARE_FACTOR * arrivals.steady + backlog,
  )
  const least = control === 'level' ? 2 * growth.proven : Math.max(countForStart(facts), STEP_FACTOR * growth.proven)
  return Math.max(least, Math.ceil((rate * requestSeconds) / concurrencyLevel))
}
