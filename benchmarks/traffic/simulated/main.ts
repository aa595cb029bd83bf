/**
 * `npm run sim -- traffic [--part NAME] [--seed 1] [--cases N] [--host noisy] [--list]`: the goals of the benchmark
 * `traffic` in the simulator. It exits with 1 if one is missed. Method: ../README.md.
 */
import { parseArgs } from 'node:util'
import { HOST_KINDS } from '@waiter/scaling/simulator'
import { drawFaults, type FaultCase } from '../cases/draw-faults.ts'
import { drawFull, FULL_KINDS } from '../cases/draw-full.ts'
import { drawHealthy } from '../cases/draw-healthy.ts'
import { drawLongRequests } from '../cases/draw-long-requests.ts'
import { isServedWell, ratioToFixed, recoveredShare, simulate, worstRatio } from './judge.ts'

const CASES_MAX = 10_000
/** At most this many healthy cases are drawn for each one that counts. */
const DRAWS_MAX = 10
const PARTS = {
  healthy: { cases: 200, run: runHealthy },
  faults: { cases: 1_000, run: (count: number) => runFaults(drawFaults, count) },
  'long-requests': { cases: 200, run: (count: number) => runFaults(drawLongRequests, count) },
  full: { cases: 30, run: runFull },
}

type Row = Record<string, string | number | boolean> & { readonly isMet: boolean }

const { values } = parseArgs({
  options: {
    part: { type: 'string', multiple: true, default: Object.keys(PARTS) },
    seed: { type: 'string', default: '1' },
    cases: { type: 'string' },
    host: { type: 'string', default: 'noisy' },
    list: { type: 'boolean', default: false },
  },
})
const [firstSeed, wanted] = [Number(values.seed), Number(values.cases ?? 1)]
const parts = Object.entries(PARTS).filter(([name]) => values.part.includes(name))
const hostKind =
  HOST_KINDS.find(kind => kind === values.host) ?? refuse(`--host must be one of ${HOST_KINDS.join(', ')}`)
if (parts.length < values.part.length) refuse(`--part must be one of ${Object.keys(PARTS).join(', ')}`)
if (!Number.isInteger(firstSeed)) refuse('--seed must be a whole number')
if (!(Number.isInteger(wanted) && wanted >= 1 && wanted <= CASES_MAX)) refuse(`--cases must be from 1 to ${CASES_MAX}`)

for (const [, { cases, run }] of parts) {
  const rows = run(values.cases === undefined ? cases : wanted)
  console.table(rows)
  if (rows.some(({ isMet }) => !isMet)) process.exitCode = 1
}

function runHealthy(count: number): Row[] {
  const figures = { plain: [], tuned: [] } as Record<
    'plain' | 'tuned',
    { ratio: number; cost: number; isSplit: boolean }[]
  >
  let [seed, alones] = [firstSeed, 0]
  for (; figures.plain.length < count && seed < firstSeed + DRAWS_MAX * count; seed++) {
    const drawn = drawHealthy(seed)
    const alone = simulate(drawn, 'alone', { hostKind, seed })
    if (!isServedWell(drawn, alone)) continue
    if (alone.instancesMax === 1) alones += 1
    for (const contestant of ['plain', 'tuned'] as const) {
      const run = simulate(drawn, contestant, { hostKind, seed })
      const [ratio, cost] = [worstRatio(drawn, run, alone), run.instanceSeconds / alone.instanceSeconds]
      const isSplit = alone.instancesMax === 1 && run.instancesMax > 1
      figures[contestant].push({ ratio, cost, isSplit })
      if (ratio < 0.97 || isSplit)
        list(drawn.scenario.name, { contestant, ratio, cost, instances: run.instancesMax, isSplit })
    }
  }
  return Object.entries(figures).map(([contestant, all]) => {
    const ratios = sorted(all.map(({ ratio }) => ratio))
    const costs = sorted(all.map(({ cost }) => cost))
    const [good, split] = [ratios.filter(ratio => ratio >= 0.97).length, all.filter(({ isSplit }) => isSplit).length]
    return {
      contestant,
      cases: `${all.length} of ${seed - firstSeed} drawn`,
      'at least 0.97': good,
      worst: round(ratios[0]!),
      'instance time: median': round(middleOf(costs)),
      'instance time: worst': round(costs.at(-1)!),
      'second instances': `${split} of ${alones}`,
      isMet: good >= 0.98 * count && ratios[0]! >= 0.8 && middleOf(costs) <= 1.5 && split === 0,
    }
  })
}

function runFaults(draw: (seed: number) => FaultCase, count: number): Row[] {
  const contestants = ['alone', 'plain', 'tuned', 'deployed'] as const
  const all = Array.from({ length: count }, (_, index) => {
    const seed = firstSeed + index
    const drawn = draw(seed)
    const shares = contestants.map(contestant => recoveredShare(drawn, simulate(drawn, contestant, { hostKind, seed })))
    if (Math.min(...shares.slice(2)) < 0.99 || shares[1]! < shares[0]!)
      list(drawn.scenario.name, { shares: shares.map(round) })
    return shares
  })
  return contestants.map((contestant, index) => {
    const recovered = all.filter(shares => shares[index]! >= 0.99).length
    const behind = all.filter(shares => shares[index]! < Math.min(0.99, shares[0]!)).length
    const worst = round(Math.min(...all.map(shares => shares[index]!)))
    return {
      contestant,
      recovered,
      'worse than alone': behind,
      worst,
      isMet: index < 2 ? behind === 0 : recovered === count,
    }
  })
}

function runFull(count: number): Row[] {
  return FULL_KINDS.map(kind => {
    const all = Array.from({ length: count }, (_, index) => {
      const conditions = { hostKind, seed: firstSeed + index }
      const drawn = drawFull(kind, conditions.seed)
      const run = simulate(drawn, 'deployed', conditions)
      const ratio = ratioToFixed(drawn, run, conditions)
      if (ratio < drawn.goal) list(drawn.scenario.name, { ratio, instances: run.instancesMax })
      return { ratio, goal: drawn.goal }
    })
    const ratios = sorted(all.map(({ ratio }) => ratio))
    const [mean, { goal }] = [ratios.reduce((a, b) => a + b) / count, all[0]!]
    const met = ratios.filter(ratio => ratio >= goal).length
    return { kind, goal, 'cases that meet it': met, mean: round(mean), worst: round(ratios[0]!), isMet: mean >= goal }
  })
}

function list(name: string, figures: object): void {
  if (values.list)
    console.log(
      name,
      JSON.stringify(figures, (_, value) => (typeof value === 'number' ? round(value) : value)),
    )
}

function sorted(numbers: number[]): number[] {
  return numbers.sort((a, b) => a - b)
}

function middleOf(numbers: readonly number[]): number {
  return numbers[Math.floor(numbers.length / 2)]!
}

function round(value: number): number {
  return Number(value.toFixed(3))
}

function refuse(message: string): never {
  throw new Error(message)
}
