/** Resolves all rules into what routers and the scaling policy are told, and names the rule that has decided. */
import type { CapacityFinding } from '@waiter/services'
import { type GrowthLimit, INSTANCE_RULES, PERMIT_REASONS, PERMIT_RULES, resolve, type State } from './bound-rules.ts'
import { someHave, totalOf } from './facts.ts'
import type { Level } from './level.ts'
import type { Limit } from './limit.ts'
import type { RouteLimit } from './observation.ts'
import { NONE } from './tuning.ts'

/** So many requests of a cold start go first, and show the base latency. More would flood a small database. */
const FIRST_REQUESTS = 4

const RULES_WITHOUT_LIMIT = {
  'scale-out': 'Requests may be queueing, so further instances start and get the new requests.',
  refusals: 'An instance has refused requests, so fewer at once are being tried.',
  'slow-start': 'The routers release the backlog of a cold start as quick answers arrive.',
  'level-test': 'One instance gets twice its level, to find out whether it can take more.',
  reserve: 'Further instances have ended a trouble, and go by halves.',
  guess: 'The requests are long, so an instance gets few more than it has been seen to work on at once.',
  level: 'The instances are planned by their level.',
} as const

/** Infinite numbers leave `concurrency-level` as it is. */
export interface Orders {
  /** The slots of all instances together, and the most that one of them may have. */
  readonly slots: number
  readonly slotsEach: number
  /** The slots of one instance with which the policy should plan. */
  readonly level: number
  readonly routeLimit: RouteLimit | undefined
  /** The requests of the limited routes that may be in flight, without streams that have had their answer. */
  readonly permits: number
  readonly slowStart: number | undefined
  readonly growthLimit: GrowthLimit | undefined
  /** The least number of instances after a trouble, or 0. */
  readonly reserve: number
  /** The least number of instances while further ones are being tried, or 0. */
  readonly scaleOut: number
  /** True if each request should go to the instance with the fewest in flight. */
  readonly isSpread: boolean
  /** True while so many clients leave that only a new request can be answered in time. */
  readonly isLosingClients: boolean
  /** True while silence is news too, so that the next observation is due soon. */
  readonly isWatching: boolean
  /** True while the leader should send health checks to the fullest instance. */
  readonly isProbing: boolean
  readonly rule: CapacityFinding['rule']
}

export interface Situation extends Pick<State, 'facts' | 'growth' | 'offered'> {
  readonly limit: Limit | undefined
  readonly level: Level
  readonly reserve: number
  /** The requests of one instance to plan with while there is no level. They limit no slots. */
  readonly guess: number
  /** The slots of one instance that are being tried because of refusals. */
  readonly checkedSlots: number
  /** One instance had served so many requests at once before this cold start. */
  readonly servedBefore: number
  /** Probes have passed an instance with so many requests. */
  readonly probedCrowd: number
  /** True if no instance has started or stopped for a while. */
  readonly isSteady: boolean
}

export function resolveOrders(situation: Situation): Orders {
  const { facts, growth, offered, limit, level, reserve, checkedSlots, guess } = situation
  const planned = Math.min(level.value, checkedSlots, guess)
  const { isMeasured, served, test } = level
  const state = { facts, growth, limit, offered, isMeasured, served, level: Math.min(planned, facts.concurrencyLevel) }
  const { permits, rule } = resolvePermits(state, limit)
  const most = resolve(INSTANCE_RULES, state, 'lowest')
  const scaleOut = growth.step?.to ?? 0
  const isFilling = test?.isFilling === true
  const isSlowStart =
    facts.isStarting && !facts.isLevelKnown && planned === NONE && limit === undefined && !facts.hasSessions
  const [isChecking, hasLevel] = [checkedSlots < NONE, planned < NONE]
  const active = { 'scale-out': scaleOut > 0, refusals: isChecking, 'slow-start': isSlowStart, 'level-test': isFilling }
  return {
    ...enforce(situation, permits),
    ...{ permits, reserve, scaleOut, level: planned },
    slotsEach: Math.min(isFilling ? test.slots : level.value + (level.spare ?? 0), checkedSlots),
    slowStart: isSlowStart ? Math.max(FIRST_REQUESTS, 2 * situation.servedBefore) : undefined,
    growthLimit: most && { atMost: most.value, cause: most.name },
    // Only a test of the level may fill one instance while others are idle.
    isSpread: (reserve + scaleOut > 0 || hasLevel || limit !== undefined) && !isFilling,
    isLosingClients:
      limit?.phase === 'stalled' || (facts.waiting > 0 && someHave(limit?.routes ?? facts.routes, 'isLosing')),
    isProbing: isFilling || needsProbe(situation),
    isWatching: facts.waiting + scaleOut + facts.probeSeconds > 0 || isChecking || (limit ?? test) !== undefined,
    rule: rule ?? nameRule({ ...active, reserve: reserve > 0, guess: guess < NONE, level: hasLevel }),
  }
}

function resolvePermits(state: State, limit: Limit | undefined): Pick<Orders, 'permits' | 'rule'> {
  if (limit === undefined) return { permits: NONE, rule: undefined }
  const { name, value } = resolve(PERMIT_RULES, { ...state, limit }, 'highest')!
  if (value > limit.value) return { permits: Math.round(value), rule: { name, reason: PERMIT_REASONS[name] } }
  return { permits: Math.round(limit.value), rule: { name: limit.rule.name, reason: limit.rule.reason } }
}

function nameRule(applies: Readonly<Record<keyof typeof RULES_WITHOUT_LIMIT, boolean>>): Orders['rule'] {
  const rules = Object.entries(RULES_WITHOUT_LIMIT) as [keyof typeof applies, string][]
  return rules.map(([name, reason]) => ({ name, reason })).find(({ name }) => applies[name])
}

/**
 * Routers lend each other slots without the leader, so slots serve as the limit while no other route has requests. They do
 * not count the requests of an instance that is stopping, and give one that is new its part on top of a flood. A limit that
 * was never cut is a guess. It leaves the slots alone, because a new leader cannot give any back while a router is missing.
 */
function enforce({ limit, facts, isSteady }: Situation, permits: number): Pick<Orders, 'slots' | 'routeLimit'> {
  if (limit === undefined) return { slots: NONE, routeLimit: undefined }
  const inFlight = permits + totalOf(limit.routes, 'streams')
  const isWhole = limit.routes.length === facts.routes.length && inFlight >= facts.healthy
  if (isWhole && isSteady && limit.hasQueued) return { slots: inFlight, routeLimit: undefined }
  const routes = limit.routes.map(({ work }) => work.route)
  return { slots: NONE, routeLimit: { routes, inFlight, isExact: limit.hasQueued } }
}

/** A stated, counted or fitting level needs no probe. A measured one may be too high. */
function needsProbe({ facts: { isLevelKnown, suspects, fullest }, level, limit, probedCrowd }: Situation): boolean {
  if (isLevelKnown) return level.value < NONE && level.source === 'measured' && suspects.length > 0
  return fullest > probedCrowd || suspects.length > 0 || limit !== undefined
}
