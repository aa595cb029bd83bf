import type { History } from './history.ts'
import type { Verdict, Violation } from './judge.ts'

export interface SeedResult {
  readonly history: History
  /** Why the plan could not be finished. */
  readonly problem: string | undefined
  /** The longest pause of the clients' own process. A long one shows that the machine was too busy. */
  readonly pauseMsMax: number
}

/** Describes a run: its figures, and each step with the violations in it. */
export function describeRun({ history, problem, pauseMsMax }: SeedResult, verdict: Verdict): string[] {
  const { counts, delayMsMax, violations } = verdict
  const standings = Object.entries(counts).map(([standing, count]) => `${standing} ${count}`)
  const steps = history.episodes.flatMap(({ title, fromMs, toMs }) => [
    `${timeOf(fromMs)} ${title}: ${Math.round((toMs - fromMs) / 1_000)} s`,
    ...summarise(violations.filter(({ during }) => during === title)),
  ])
  return [
    `requests: ${standings.join(', ')}`,
    `longest delay: orderly ${delayMsMax.orderly} ms, fault ${delayMsMax.fault} ms; longest pause of the clients: ${pauseMsMax} ms`,
    ...summarise(violations.filter(({ during }) => !history.episodes.some(({ title }) => title === during))),
    ...steps,
    ...(problem === undefined ? [] : [`STOPPED: ${problem}`]),
  ]
}

function summarise(violations: readonly Violation[]): string[] {
  const groups = Map.groupBy(
    violations,
    ({ rule, service, isDilemma }) => `${service} ${rule.toUpperCase()}${isDilemma ? ' (in a dilemma)' : ''}`,
  )
  return Array.from(groups, ([name, group]) => {
    const worst = group.reduce((worst, next) => (next.size > worst.size ? next : worst))
    return `  ${name} ${group.length} times, such as at ${timeOf(worst.atMs)}: ${worst.detail}`
  })
}

const timeOf = (atMs: number): string => new Date(atMs).toISOString().slice(11, 23)
