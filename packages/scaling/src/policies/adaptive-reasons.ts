import { countOf } from '@waiter/base'
import type { ScaleDecision } from '../scaling-policy.ts'
import type { WarmPeriod } from './adaptive-pauses.ts'
import { conclude, describeSeconds } from './decision.ts'

export interface LoadFacts {
  readonly wanted: number
  readonly wantedBefore: number
  readonly outstanding: number
  readonly meanLoad: number
  readonly healthy: number
  readonly slots: number
  /**
   * The cost of the request waiting time that is avoided by the last instance that this decision starts. If it starts
   * none, the cost that one more instance would avoid.
   */
  readonly worth: number
  readonly startCost: number
  /** The account balance of the last wanted instance. */
  readonly balance: number
  /** The forecast load, if the last wanted instance is needed only because the load is rising. */
  readonly forecast: number | undefined
  /** The usual load, if the last instance is kept for its peaks. */
  readonly usualLoad: number | undefined
}

export function explainLoad(facts: LoadFacts, decision: ScaleDecision): string {
  const { outstanding, healthy, slots } = facts
  const waiting = Math.max(0, outstanding - healthy * slots)
  const load = `${countOf(outstanding, 'request')} (${waiting} waiting) on ${countOf(healthy, 'instance')} with ${countOf(slots, 'slot')}`
  return conclude(`${load}; ${describeAccounts(facts)}`, facts.wanted, decision)
}

function describeAccounts(facts: LoadFacts): string {
  const { wanted, wantedBefore, outstanding, meanLoad, slots, worth, startCost, balance, forecast, usualLoad } = facts
  if (forecast !== undefined && wanted >= wantedBefore)
    return `the load is rising to ${forecast.toFixed(1)}, which needs ${countOf(wanted, 'instance')}`
  const comparison = `waiting worth ${worth.toFixed(1)} instance-seconds, and a start costs ${startCost.toFixed(1)}`
  if (wanted > wantedBefore)
    return wanted === 1 ? 'the first instance starts at once' : `instance ${wanted} saves ${comparison}`
  if (wanted < wantedBefore) return describeSurplus(wanted, wantedBefore)
  if (outstanding > wanted * slots)
    return worth < startCost
      ? `instance ${wanted + 1} would save ${comparison}`
      : `${countOf(wanted, 'instance')} can work off the queue`
  if (outstanding > (wanted - 1) * slots) return `the load needs ${countOf(wanted, 'instance')}`
  if (usualLoad !== undefined)
    return `instance ${wanted} stays for the peaks of a load that is usually ${usualLoad.toFixed(1)}`
  if (balance === 0) return `the average load of ${meanLoad.toFixed(3)} needs ${wanted} instances`
  return `instance ${wanted} is idle and has credit for ${describeSeconds(balance)}`
}

function describeSurplus(kept: number, last: number): string {
  return last === kept + 1
    ? `instance ${last} is idle and has used up its credit`
    : `instances ${kept + 1} to ${last} are idle and have used up their credit`
}

export interface PauseFacts {
  readonly wanted: number
  readonly wantedBefore: number
  /** True if instances beyond the first are stopped although their accounts still had credit. */
  readonly hadCredit: boolean
  readonly idleSeconds: number
  readonly coldStartCost: number
  readonly warmUpSeconds: number
  readonly warm: WarmPeriod
}

export function explainPause(facts: PauseFacts, decision: ScaleDecision): string {
  const surplus = facts.wantedBefore > 1 && !facts.hadCredit ? `${describeSurplus(1, facts.wantedBefore)}; ` : ''
  const pause =
    facts.idleSeconds < 1 ? 'No request is running or waiting' : `Idle for ${describeSeconds(facts.idleSeconds)}`
  return conclude(`${pause}; ${surplus}${describePlan(facts)}`, facts.wanted, decision)
}

function describePlan({ warm: { from, to, share }, coldStartCost, warmUpSeconds, wanted }: PauseFacts): string {
  const warmUp = warmUpSeconds > 0 ? ` with ${describeSeconds(warmUpSeconds)} for the first answer` : ''
  const coldStart = `a cold start${warmUp} costs ${Math.round(coldStartCost)} instance-seconds`
  if (from === Number.POSITIVE_INFINITY)
    return `${coldStart}, and idling until the next request would probably cost more`
  if (share === undefined) return `${coldStart}, so one instance stays for ${describeSeconds(to)}`
  const ended = `${Math.round(share * 100)} % of recent pauses ended`
  if (from === 0) return `${coldStart} and ${ended} within ${describeSeconds(to)}, so one instance stays that long`
  const plan = wanted > 0 ? 'one instance runs during that time' : 'no instance is needed until shortly before then'
  return `${ended} after ${describeSeconds(from)} to ${describeSeconds(to)}, so ${plan}`
}
