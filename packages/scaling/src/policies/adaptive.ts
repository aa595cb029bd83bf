/**
 * The adaptive policy weighs waiting time against running time (rules A1 to A19). The next instance starts when its
 * account has earned the cost of a start, and the last one stops when its account is empty. Past idle periods decide
 * when a single idle instance runs.
 */
import type { PolicyInput, PolicyOutcome, ScaleSpec, ScalingPolicy } from '../scaling-policy.ts'
import {
  type Accounts,
  BALANCE_TOLERANCE,
  balanceOf,
  bookStart,
  type Costs,
  costsOf,
  forfeit,
  hasCredit,
  INSTANCES_MAX,
  incomeOf,
  limitEarnings,
  settle,
} from './adaptive-accounts.ts'
import { computeReserve, forecastRise, usualLoadOf } from './adaptive-demand.ts'
import {
  type Estimates,
  learn,
  restoreEstimates,
  saveEstimates,
  serviceSecondsOf,
  startSecondsOf,
} from './adaptive-estimates.ts'
import { planWarmPeriod } from './adaptive-pauses.ts'
import { explainLoad, explainPause } from './adaptive-reasons.ts'
import { decideWithinBounds } from './decision.ts'
import { loadOf, trafficOf } from './traffic.ts'

export const DEFAULT_PRICE = 15
export const DEFAULT_WEAR = 10
/** Instances beyond this multiple of the offered load only work off a backlog, and will not be needed after it. */
const LASTING_LOAD_FACTOR = 1.25
/**
 * Only this fraction of the instances that would be ideal for working off a queue is started, because the queue may be
 * gone by the time they are ready.
 */
const BACKLOG_SHARE = 0.5
/** At least this fraction of the slots is assumed to work off a queue, even if new requests would fill them all. */
const SPARE_SHARE_MIN = 0.1
/** Some starts are slower than the mean, so a forecast looks this many start times ahead. */
const FORECAST_START_TIMES = 1.5
/** Caps a forecast at this multiple of the offered load, because a step change briefly looks like a steady rise. */
const FORECAST_FACTOR_MAX = 2
/** A forecast requires a service time that is based on at least this many responses. */
const FORECAST_ANSWERS_MIN = 10
/** The interval for repeating a decision that depends on estimates, which change as time passes. */
const REVIEW_SECONDS = 1
/**
 * An average number of outstanding requests that exceeds the instances' slots by at most this much still counts as
 * fitting into them.
 */
const LOAD_TOLERANCE = 0.001
/** A decision that is early by at most this many seconds counts as on time. */
const TIME_TOLERANCE = 1e-6

export interface AdaptiveMemory {
  /** The policy's last result, before the service's bounds were applied. */
  readonly wanted: number
  readonly accounts: Accounts
  readonly estimates: Estimates
}

/** The inputs of one decision. The accounts are up to date, and the decision may change them. */
interface Situation {
  readonly before: AdaptiveMemory
  readonly accounts: number[]
  readonly estimates: Estimates
  readonly costs: Costs
  /** How many instances may still be needed when the queue is gone. */
  readonly lasting: number
  readonly hasArrivals: boolean
}

type Input = PolicyInput<AdaptiveMemory>
type Outcome = PolicyOutcome<AdaptiveMemory>

export const adaptivePolicy: ScalingPolicy<AdaptiveMemory> = {
  name: 'adaptive',
  decide(input: Input) {
    const before = input.memory ?? firstMemory(input)
    const seconds = input.memory === undefined ? 0 : Math.max(0, input.elapsedSeconds ?? 0)
    const traffic = trafficOf(input, before.estimates.outstanding, seconds)
    const estimates = learn(before.estimates, input, traffic, seconds)
    const costs = costsFor(input.spec, estimates)
    const load = loadOf(traffic, seconds)
    const slots = input.spec.concurrencyLevel
    const accounts = settle(before.accounts, before.wanted, load, seconds, slots, costs)
    const lasting = countLasting(before.estimates, estimates, slots)
    if (load > before.estimates.healthy * slots) limitEarnings(accounts, before.accounts, lasting, before.wanted, costs)
    const situation = { before, accounts, estimates, costs, lasting, hasArrivals: traffic.arrivals > 0 }
    return input.snapshot.outstanding === 0 ? decidePause(input, situation) : decideLoad(input, situation)
  },
  learned: (memory: AdaptiveMemory) => saveEstimates(memory.estimates),
}

/** A request waits for a warm-up even if the instance has started ahead of it, so a warm-up counts like `wear`. */
function costsFor(
  { price = DEFAULT_PRICE, wear = DEFAULT_WEAR }: ScaleSpec,
  estimates: Estimates,
  warmUpSeconds = 0,
): Costs {
  return costsOf(price, wear + (1 + price) * warmUpSeconds, startSecondsOf(estimates))
}

/** Returns how many instances will be needed once the queue is gone, or 1 before the first response shows the load. */
function countLasting(before: Estimates, estimates: Estimates, slots: number): number {
  if (before.answers < 1) return 1
  return Math.ceil((LASTING_LOAD_FACTOR * Math.max(1, before.offered, estimates.offered)) / slots)
}

/**
 * Creates the policy's initial state. A new leader does not know how much waiting the running instances have prevented,
 * so it gives each the maximum credit.
 */
function firstMemory(input: Input): AdaptiveMemory {
  const estimates = restoreEstimates(input)
  const wanted = Math.min(INSTANCES_MAX, input.snapshot.requested)
  const { creditMax } = costsFor(input.spec, estimates)
  return { wanted, accounts: Array.from({ length: Math.max(0, wanted - 1) }, () => creditMax), estimates }
}

function decideLoad({ spec, snapshot }: Input, situation: Situation): Outcome {
  const { before, accounts, estimates, costs, lasting, hasArrivals } = situation
  const { usefulInstances = INSTANCES_MAX } = spec
  const wantedBefore = before.wanted
  const { outstanding, healthy } = snapshot
  const slots = spec.concurrencyLevel
  const needed = Math.max(1, Math.ceil(outstanding / slots))
  // One instance beyond the useful ones is enough to show that they hold the service back.
  const most = Math.min(usefulInstances + 1, computeMost(estimates, slots, costs))
  let wanted = Math.max(1, Math.min(usefulInstances, wantedBefore))
  let worth = balanceOf(accounts, wanted + 1)
  while (wanted < most) {
    const next = balanceOf(accounts, wanted + 1) + costs.price * foreseeWaiting(estimates, wanted * slots)
    const pays = next >= costs.start - BALANCE_TOLERANCE
    if (pays || wanted === wantedBefore) worth = next
    if (!pays) break
    wanted += 1
    if (wanted <= usefulInstances) bookStart(accounts, wanted, wanted <= lasting, costs)
  }
  const forecast = forecastLoad(situation)
  const coming = Math.min(INSTANCES_MAX, usefulInstances, Math.ceil(forecast / slots))
  // Start instances ahead of a forecast rise only if the outstanding requests are growing too. More arrivals alone do
  // not show rising demand, because a fixed number of clients sends faster as more instances respond.
  const isAhead = hasArrivals && wanted < coming && outstanding >= before.estimates.demand.peak + 1
  while (isAhead && wanted < coming) bookStart(accounts, ++wanted, true, costs)
  // Keep one more instance if the needed ones are full and the average load is higher still, or a queue would grow.
  const { meanLoad } = estimates
  const forMean = outstanding === needed * slots && meanLoad > outstanding + LOAD_TOLERANCE ? needed + 1 : needed
  const mayStop = wanted > forMean && balanceOf(accounts, wanted) === 0
  const reserve = mayStop && outstanding > 0 ? computeReserve(estimates.demand, slots, costs) : 0
  const fewest = Math.max(forMean, coming, reserve)
  while (wanted > fewest && balanceOf(accounts, wanted) === 0) wanted -= 1

  const balance = balanceOf(accounts, wanted)
  const facts = {
    wanted,
    wantedBefore,
    outstanding,
    meanLoad,
    healthy,
    slots,
    worth,
    startCost: costs.start,
    balance,
    forecast: isAhead || (wanted === coming && wanted > needed) ? forecast : undefined,
    usualLoad: wanted <= reserve ? usualLoadOf(estimates.demand) : undefined,
  }
  return {
    decision: decideWithinBounds(spec, snapshot, facts, explainLoad),
    memory: { wanted: Math.min(wanted, Math.max(1, usefulInstances)), accounts, estimates },
    nextSeconds: wanted > needed ? balance || REVIEW_SECONDS : untilNextStart(situation, wanted, most, slots),
  }
}

function untilNextStart(
  { accounts, estimates, costs }: Situation,
  wanted: number,
  most: number,
  slots: number,
): number {
  if (estimates.outstanding <= wanted * slots) return Number.POSITIVE_INFINITY
  const income = incomeOf(wanted + 1, estimates.outstanding, slots, costs)
  if (wanted >= most || income <= 0) return REVIEW_SECONDS
  return Math.min(REVIEW_SECONDS, (costs.start - balanceOf(accounts, wanted + 1)) / income)
}

/** Forecasts the load at the end of a slow start if it is rising. Otherwise returns 0. */
function forecastLoad({ before, estimates }: Situation): number {
  if (estimates.outstanding === 0 || before.estimates.answers < FORECAST_ANSWERS_MIN) return 0
  const { demand, offered } = estimates
  const seconds = FORECAST_START_TIMES * startSecondsOf(estimates)
  // The load can grow by at most the number of arrivals, which limits the forecast for long requests.
  return Math.min(forecastRise(demand, seconds), FORECAST_FACTOR_MAX * offered, offered + demand.recent * seconds)
}

/**
 * Returns the highest useful number of instances. Without this limit, a slow start would request one instance for each
 * queued request.
 *
 * With `x` spare slots, a backlog of `Q` requests of `W` seconds waits Q²·W / 2x in total. The price of that, plus the
 * cost of starting the slots, is lowest at x = Q·√(price·W·slots / 2·start).
 */
function computeMost(estimates: Estimates, slots: number, costs: Costs): number {
  const { outstanding, healthy, offered } = estimates
  const backlog = Math.max(0, outstanding - healthy * slots)
  const ideal = backlog * Math.sqrt((costs.price * serviceSecondsOf(estimates) * slots) / (2 * costs.start))
  const useful = Math.max(1, offered) + Math.max(healthy * slots, BACKLOG_SHARE * ideal)
  return Math.min(INSTANCES_MAX, Math.ceil(Math.min(outstanding, useful) / slots))
}

/**
 * Returns the total time that requests will still wait, with `capacity` slots, once one start time has passed. New
 * requests keep arriving, so only the slots beyond the usual load shorten the queue.
 */
function foreseeWaiting(estimates: Estimates, capacity: number): number {
  const queued = estimates.outstanding - capacity
  if (queued <= 0) return 0
  const spare = Math.max(SPARE_SHARE_MIN * capacity, capacity - usualLoadOf(estimates.demand))
  const drainPerSecond = spare / serviceSecondsOf(estimates)
  // The queue shrinks by whole requests, so it is half a request longer than a straight line down to zero.
  const late = Math.max(0, (queued + 0.5) / drainPerSecond - startSecondsOf(estimates))
  return (late * late * drainPerSecond) / 2
}

function decidePause(input: Input, situation: Situation): Outcome {
  const { spec, snapshot, warmUpSeconds = 0 } = input
  const { before, accounts, estimates } = situation
  // Only this plan counts the warm-up, so that a wrong guess makes no further instance dearer.
  const costs = costsFor(spec, estimates, warmUpSeconds)
  const wantedBefore = before.wanted
  const { idleSeconds } = estimates
  const age = idleSeconds + TIME_TOLERANCE
  const warm = planWarmPeriod(estimates.pauses, costs, age)
  const startAge = warm.from - startSecondsOf(estimates)
  // Keep a running instance through an idle gap that costs less than restarting it.
  const wanted = age >= startAge - (wantedBefore > 0 ? costs.start : 0) ? 1 : 0
  const planSeconds = (wanted > 0 ? warm.to : startAge) - idleSeconds
  const hadCredit = hasCredit(accounts, wantedBefore)
  // Drop credit that would run out before the next expected request, because it would only pay for idle time.
  if (wanted === 0) forfeit(accounts, warm.from - idleSeconds)
  if (hasCredit(accounts, wantedBefore)) {
    const { decision, memory, nextSeconds } = decideLoad(input, situation)
    return { decision, memory, nextSeconds: Math.min(nextSeconds, planSeconds) }
  }
  const facts = { wanted, wantedBefore, hadCredit, idleSeconds, coldStartCost: costs.coldStart, warmUpSeconds, warm }
  return {
    decision: decideWithinBounds(spec, snapshot, facts, explainPause),
    memory: { wanted, accounts, estimates },
    nextSeconds: spec.minInstances > 0 ? Number.POSITIVE_INFINITY : planSeconds,
  }
}
