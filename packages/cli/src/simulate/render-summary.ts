import { countOf, printableLine } from '@waiter/base'
import { renderTable } from '../output/table.ts'
import type { Comparison, Outcome } from './compare.ts'

export const HEADINGS = [
  'Policy',
  'Cost',
  'Instance time',
  'Mean wait',
  'p50',
  'p95',
  'p99',
  'Cold starts',
  'Changes/h',
]

export function renderText(comparison: Comparison): string {
  const headings = HEADINGS.map(heading => heading.toUpperCase())
  const table = renderTable(headings, comparison.outcomes.map(cellsOf))
  const title = `${comparison.source.name}: ${describeInput(comparison)}`
  return [printableLine(title), '', table, '', ...notesOf(comparison).map(printableLine)].join('\n')
}

export function describeInput({ source: { workload }, slots, startSeconds }: Comparison): string {
  return (
    `${countOf(workload.requests, 'request')} to ${countOf(workload.services.length, 'service')} in ${renderSeconds(workload.seconds)}. ` +
    `An instance has ${countOf(slots, 'slot')} and starts in ${renderSeconds(startSeconds)}.`
  )
}

export function cellsOf({
  label,
  cost,
  instanceSeconds,
  waits,
  coldStarts,
  changesPerHour,
}: Outcome): readonly string[] {
  const times = [instanceSeconds, waits.mean, waits.p50, waits.p95, waits.p99].map(renderSeconds)
  return [label, Number.isFinite(cost) ? cost.toFixed(2) : '-', ...times, `${coldStarts}`, changesPerHour.toFixed(1)]
}

export function notesOf({ baseline, source, outcomes }: Comparison): readonly string[] {
  const own = Object.entries(source.parameters ?? {}).map(parameter => parameter.join('='))
  return [
    `Cost 1.00 is ${renderSeconds(baseline.instanceSeconds)}: the least instance time with which no request waits, if the future is known.`,
    ...outcomes.flatMap(outcome => describeStandby(outcome, source.workload.seconds)),
    ...source.assumptions,
    ...outcomes
      .filter(({ reachedMaximum }) => reachedMaximum !== undefined)
      .map(
        ({ label, reachedMaximum }) =>
          `${label} reached max-instances (${reachedMaximum}). Raise it with --set, or use more --slots.`,
      ),
    ...(own.length > 0 ? [`Unless an option changes them, the token's settings apply: ${own.join(', ')}.`] : []),
  ]
}

function describeStandby({ label, standby }: Outcome, seconds: number): readonly string[] {
  if (standby === undefined || standby.instanceSeconds === 0) return []
  const meanMb = Math.round(standby.memMbSeconds / Math.max(1, seconds))
  return [
    `With ${label}, standby saved ${countOf(standby.savedStarts, 'start')}. It took ${renderSeconds(standby.instanceSeconds)} ` +
      `of instance time beyond the cost, in ${meanMb} MiB on average and ${standby.memMbMax} MiB at most.`,
  ]
}

/** Picks a suitable unit for a duration, and returns its name and its length in seconds. */
export function unitFor(seconds: number): readonly [string, number] {
  if (seconds < 1) return ['ms', 0.001]
  if (seconds < 180) return ['s', 1]
  return seconds < 10_800 ? ['min', 60] : ['h', 3_600]
}

export function renderSeconds(seconds: number): string {
  const [unit, size] = unitFor(seconds)
  return seconds === 0 ? '0' : `${Number((seconds / size).toPrecision(3))} ${unit}`
}

/** Converts the result for machine-readable output. */
export function toData({ source, slots, startSeconds, seed, baseline, outcomes }: Comparison): object {
  return {
    source: source.name,
    requests: source.workload.requests,
    services: source.workload.services.length,
    seconds: round(source.workload.seconds),
    slots,
    'start-seconds': startSeconds,
    seed,
    assumptions: source.assumptions,
    baseline: { 'instance-seconds': round(baseline.instanceSeconds) },
    policies: outcomes.map(outcome => ({
      policy: outcome.label,
      parameters: outcome.parameters,
      cost: round(outcome.cost),
      'instance-seconds': round(outcome.instanceSeconds),
      'wait-seconds': Object.fromEntries(Object.entries(outcome.waits).map(([name, wait]) => [name, round(wait)])),
      'cold-starts': outcome.coldStarts,
      'instance-starts': outcome.starts,
      'reached-max-instances': outcome.reachedMaximum !== undefined,
      'changes-per-hour': round(outcome.changesPerHour),
      ...(outcome.standby && {
        standby: {
          'instance-seconds': round(outcome.standby.instanceSeconds),
          'mean-mem': round(outcome.standby.memMbSeconds / Math.max(1, source.workload.seconds)),
          'max-mem': outcome.standby.memMbMax,
          'saved-starts': outcome.standby.savedStarts,
        },
      }),
    })),
  }
}

function round(value: number): number {
  return Number(value.toPrecision(6))
}
