/** Services of which some part is full must do almost as well with the settings of `waiter deploy` as with fixed ones. */
import { fitTo, secondsOf } from '../../no-tuning/timeline.ts'
import { drawFull, FULL_KINDS, type FullCase } from '../cases/draw-full.ts'
import { type Match, playAll } from './arena.ts'
import { compare, timelyShare } from './judge.ts'
import { listSeeds, type Part } from './part.ts'
import type { LiveCase } from './run-case.ts'

/** Pods start more slowly than processes. */
const GOAL_ON_KUBERNETES = 0.85

export const FULL_PART: Part = {
  contestants: ['fixed', 'deployed'],
  kinds: FULL_KINDS,
  defaults: { cases: 1, parallel: 6 },
  async run({ seed: first, cases, seconds, kinds, isOnKubernetes }, arena) {
    const chosen = FULL_KINDS.filter(kind => kinds.includes(kind))
    const drawn = listSeeds(first, cases).flatMap(seed =>
      chosen.map(kind => ({ ...fit(drawFull(kind, seed), seconds), id: `${kind}-${seed}`, seed, kind })),
    )
    const matches = await playAll(drawn, arena)
    const rows = matches
      .filter(({ isBehind }) => !isBehind)
      .map(match => ({ case: match.drawn.scenario.name, kind: match.drawn.kind, ...judge(match) }))
    const goals = chosen.map(kind => {
      const goal = isOnKubernetes ? GOAL_ON_KUBERNETES : drawn.find(one => one.kind === kind)!.goal
      const ratios = rows.filter(row => row.kind === kind).map(({ ratio }) => ratio)
      const good = ratios.filter(ratio => ratio >= goal).length
      const mean = ratios.reduce((sum, ratio) => sum + ratio, 0) / ratios.length
      return { kind, goal, 'cases that meet it': good, mean, worst: Math.min(...ratios), isMet: good === cases }
    })
    return { matches, rows, goals }
  },
}

/** A route that must be spared is compared with all its requests, because fixed settings do not spare it. */
function judge({ drawn: { judged, scenario }, runs }: Match<LiveCase & FullCase>) {
  const run = runs.get('deployed')!
  const { ratio, route, cost } = compare(run, runs.get('fixed')!)
  if (judged.length === scenario.routes.length) return { route, ratio, cost }
  const [worst] = judged.toSorted((a, b) => timelyShare(run, a) - timelyShare(run, b))
  return { route: worst!, ratio: timelyShare(run, worst!), cost }
}

/** Stretches or shortens the periods, and moves the times at which routes begin and end with them. */
function fit(drawn: FullCase, seconds: number): FullCase {
  const factor = seconds / secondsOf(drawn.scenario)
  const routes = drawn.scenario.routes.map(({ fromSeconds = 0, toSeconds = Infinity, ...route }) => ({
    ...route,
    fromSeconds: fromSeconds * factor,
    toSeconds: toSeconds * factor,
  }))
  return { ...drawn, scenario: { ...fitTo(drawn.scenario, seconds), routes } }
}
