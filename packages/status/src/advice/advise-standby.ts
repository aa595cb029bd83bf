import { DAY_MS } from '@waiter/base'
import { isParameterSet } from '@waiter/services'
import type { AdviceInput, Change } from './advice-input.ts'
import { holdsAfter, listSteps, renderSeconds, type Step, sumOf } from './steps.ts'

/** Advice begins at this many cold starts within a day, and ends below the second number. */
const STARTS_BEGIN = 10
const STARTS_END = 5
/** Advice begins at this mean duration of a cold start, and ends below the second one. */
const START_SECS_BEGINS = 1
const START_SECS_ENDS = 0.5
/** With more errors than this share, the starts may follow crashes, which standby does not avoid. */
const ERROR_SHARE_MAX = 0.25
/** The suggested `keep-warm-secs` is the first of these that outlasts `BRIDGED_SHARE` of the pauses. */
const WARM_SECS = [900, 1_800, 3_600, 7_200, 14_400]
const BRIDGED_SHARE = 0.75

/**
 * Finds a service whose users often wait for a cold start. Only an operator can give standby a budget, so the command
 * sets `keep-warm-secs`, with which the owner avoids the same starts.
 */
export function adviseStandby(input: AdviceInput, week: readonly Step[]): Change | undefined {
  const { record, description, effective, config, standby, nowMs } = input
  // The owner of such a service has chosen when its last instance stops.
  if (effective.standby === false || isParameterSet('idle-timeout-mins', description, config)) return undefined
  // Starts from before the present budget and `no-wake` rules say nothing about them.
  const fromMs = Math.max(
    standby !== undefined && standby.memMb > 0 ? standby.sinceMs : 0,
    record['no-wake'] === undefined ? 0 : record['last-update-time'],
  )
  const counted = week.filter(({ atMs }) => atMs >= fromMs)
  if (!holdsAfter(counted, soFar => judge(lastDayOf(soFar)))) return undefined
  const day = lastDayOf(counted)
  const starts = sumOf(day, 'cold-starts')
  const warmSecs = chooseWarmSecs(input, Math.max(fromMs, nowMs - DAY_MS))
  const byStandby = standby === undefined ? '' : 'on standby, or '
  return {
    kind: 'standby',
    summary: `Avoid cold starts: keep the last instance ${byStandby}for ${renderSeconds(warmSecs)} after a request.`,
    evidence:
      `Requests waited for ${starts} cold starts in the last day, which took ` +
      `${renderSeconds(sumOf(day, 'cold-start-seconds') / starts)} on average.`,
    caution: `With keep-warm-secs, the idle instance keeps its ${effective.mem} MiB reserved${standby === undefined ? '' : '; on standby it gives way to others'}.`,
    key: 'keep-warm-secs',
    value: warmSecs,
    edit: standby && describeBudget(standby.memMb, effective.mem),
  }
}

function lastDayOf(steps: readonly Step[]): readonly Step[] {
  const fromMs = (steps.at(-1)?.atMs ?? 0) - DAY_MS
  return steps.filter(({ atMs }) => atMs > fromMs)
}

function judge(day: readonly Step[]): boolean | undefined {
  const starts = sumOf(day, 'cold-starts')
  const meanSecs = sumOf(day, 'cold-start-seconds') / starts
  const errorShare = sumOf(day, 'errors') / sumOf(day, 'requests')
  if (starts < STARTS_END || meanSecs < START_SECS_ENDS || errorShare > 2 * ERROR_SHARE_MAX) return false
  return starts >= STARTS_BEGIN && meanSecs >= START_SECS_BEGINS && errorShare <= ERROR_SHARE_MAX ? true : undefined
}

/** A pause is the time from the last step with requests to a step with a cold start. */
function chooseWarmSecs({ day, effective }: AdviceInput, fromMs: number): number {
  const used = listSteps(day).filter(step => step.atMs >= fromMs && step.requests + step['cold-starts'] > 0)
  const pauses = used
    .flatMap((step, at) => (at > 0 && step['cold-starts'] > 0 ? [(step.atMs - used[at - 1]!.atMs) / 1_000] : []))
    .sort((a, b) => a - b)
  const neededSecs = (pauses[Math.floor((pauses.length - 1) * BRIDGED_SHARE)] ?? 0) + day['step-secs']
  const presentSecs = effective['keep-warm-secs'] ?? 0
  return WARM_SECS.find(secs => secs >= neededSecs && secs > presentSecs) ?? Math.max(neededSecs, 2 * presentSecs)
}

function describeBudget(budgetMb: number, memMb: number): string {
  const change =
    budgetMb === 0
      ? `set scaling.standby-mem to ${memMb} or more`
      : `raise scaling.standby-mem from ${budgetMb} to ${budgetMb + memMb}`
  const first = budgetMb === 0 ? '' : ' The timeline says why each standby ended.'
  return `For standby instead, an operator can ${change} in Waiter's configuration (standbyMem in the Helm chart).${first}`
}
