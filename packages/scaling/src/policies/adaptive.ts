/**
 * Weighs waiting against running time (rules A1 to A14). The next instance starts when its account has earned the cost of a
 * start, and the last one stops when its account is empty. Past pauses decide when a single idle instance runs.
 */
import type { PolicyInput, PolicyOutcome, ScaleSpec, ScalingPolicy } from '../scaling-policy.ts'
import {
  type Accounts,
  BALANCE_TOLERANCE,
  balanceOf,
  type Costs,
  costsOf,
  hasCredit,
  INSTANCES_MAX,
  incomeOf,
  limitEarnings,
  settle,
  topUp,
} from './adaptive-accounts.ts'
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
const LASTING_LOAD_FACTOR = 1.5
/** The ideal size for a backlog ignores that its instances idle afterwards, so only this share of it is started. */
const BACKLOG_SHARE = 0.3
/** Estimates change with time alone. A decision that depends on them is repeated this often. */
const REVIEW_SECONDS = 1
/** An average load that is this close to the capacity fits into it. */
const LOAD_TOLERANCE = 0.001
/** A decision that is this early counts as on time. */
const TIME_TOLERANCE = 1e-6

export interface AdaptiveMemory {
  /** The last answer, before the service's bounds were applied. */
  readonly wanted: number
  readonly accounts: Accounts
  readonly estimates: Estimates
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
    const accounts = settle(before.accounts, load, seconds, slots, costs)
    if (load > before.estimates.healthy * slots) {
      const offered = Math.max(1, before.estimates.offered, estimates.offered)
      limitEarnings(accounts, before.accounts, Math.ceil((LASTING_LOAD_FACTOR * offered) / slots) + 1, costs)
    }
    const isPause = input.snapshot.outstanding === 0 && !hasCredit(accounts, before.wanted)
    return (isPause ? decidePause : decideLoad)(input, before.wanted, accounts, estimates, costs)
  },
  learned: (memory: AdaptiveMemory) => saveEstimates(memory.estimates),
}

function costsFor(spec: ScaleSpec, estimates: Estimates): Costs {
  return costsOf(spec.price ?? DEFAULT_PRICE, spec.wear ?? DEFAULT_WEAR, startSecondsOf(estimates))
}

/** A new leader does not know what the running instances have earned, so it gives them full accounts. */
function firstMemory(input: Input): AdaptiveMemory {
  const estimates = restoreEstimates(input)
  const wanted = Math.min(INSTANCES_MAX, input.snapshot.requested)
  const { coldStart } = costsFor(input.spec, estimates)
  return { wanted, accounts: Array.from({ length: Math.max(0, wanted - 1) }, () => coldStart), estimates }
}

function decideLoad(
  { spec, snapshot }: Input,
  wantedBefore: number,
  accounts: number[],
  estimates: Estimates,
  costs: Costs,
): Outcome {
  const { outstanding, healthy } = snapshot
  const slots = spec.concurrencyLevel
  const needed = Math.max(1, Math.ceil(outstanding / slots))
  const most = computeMost(estimates, slots, costs)
  let wanted = Math.max(1, wantedBefore)
  let worth = balanceOf(accounts, wanted + 1)
  while (wanted < most) {
    const next = balanceOf(accounts, wanted + 1) + costs.price * foreseeWaiting(estimates, wanted * slots)
    const pays = next >= costs.start - BALANCE_TOLERANCE
    if (pays || wanted === wantedBefore) worth = next
    if (!pays) break
    wanted += 1
    topUp(accounts, wanted, costs.start)
  }
  // If the needed instances are full and the average load is higher still, a queue would grow without one more.
  const { meanLoad } = estimates
  const fewest = outstanding === needed * slots && meanLoad > outstanding + LOAD_TOLERANCE ? needed + 1 : needed
  while (wanted > fewest && balanceOf(accounts, wanted) === 0) wanted -= 1

  const balance = balanceOf(accounts, wanted)
  let nextSeconds = Number.POSITIVE_INFINITY
  if (wanted > needed) nextSeconds = balance || REVIEW_SECONDS
  else if (wanted < needed) {
    const income = incomeOf(wanted + 1, outstanding, slots, costs)
    const missing = costs.start - balanceOf(accounts, wanted + 1)
    nextSeconds = Math.min(REVIEW_SECONDS, wanted < most && income > 0 ? missing / income : nextSeconds)
  }
  const facts = { wanted, wantedBefore, outstanding, meanLoad, healthy, slots, worth, startCost: costs.start, balance }
  return {
    decision: decideWithinBounds(spec, snapshot, facts, explainLoad),
    memory: { wanted, accounts, estimates },
    nextSeconds,
  }
}

/**
 * The most instances that are useful. Without this limit, a slow start would order one for each queued request.
 *
 * With `x` spare slots, a backlog of `Q` requests of `W` seconds waits Q²·W / 2x in all. The price of that, plus the cost of
 * starting the slots, is lowest at x = Q·√(price·W·slots / 2·start).
 */
function computeMost(estimates: Estimates, slots: number, costs: Costs): number {
  const { outstanding, healthy, offered } = estimates
  const backlog = Math.max(0, outstanding - healthy * slots)
  const ideal = backlog * Math.sqrt((costs.price * serviceSecondsOf(estimates) * slots) / (2 * costs.start))
  const useful = Math.max(1, offered) + Math.max(healthy * slots, BACKLOG_SHARE * ideal)
  return Math.min(INSTANCES_MAX, Math.ceil(Math.min(outstanding, useful) / slots))
}

/** The seconds that the queued requests will still wait in all after a start time, if they have `capacity` slots. */
function foreseeWaiting(estimates: Estimates, capacity: number): number {
  const answersPerSecond = capacity / serviceSecondsOf(estimates)
  const late = Math.max(0, (estimates.outstanding - capacity) / answersPerSecond - startSecondsOf(estimates))
  return (late * late * answersPerSecond) / 2
}

function decidePause(
  { spec, snapshot }: Input,
  wantedBefore: number,
  accounts: Accounts,
  estimates: Estimates,
  costs: Costs,
): Outcome {
  const { idleSeconds } = estimates
  const age = idleSeconds + TIME_TOLERANCE
  const warm = planWarmPeriod(estimates.pauses, costs, age)
  const startAge = warm.from - startSecondsOf(estimates)
  // A running instance is not stopped for a gap that costs less than starting it again.
  const wanted = age >= startAge - (wantedBefore > 0 ? costs.start : 0) ? 1 : 0
  const facts = { wanted, wantedBefore, idleSeconds, coldStartCost: costs.coldStart, warm }
  return {
    decision: decideWithinBounds(spec, snapshot, facts, explainPause),
    memory: { wanted, accounts, estimates },
    nextSeconds: spec.minInstances > 0 ? Number.POSITIVE_INFINITY : (wanted > 0 ? warm.to : startAge) - idleSeconds,
  }
}
