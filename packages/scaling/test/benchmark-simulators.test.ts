/** The statistical simulators have goals for rates over many seeds. These tests check only what holds for each seed. */
import { createPrng } from '@waiter/base'
import { OVERTIME_MS, PROBATION_MS } from '@waiter/services'
import { listSeeds } from '@waiter/testkit/simulation'
import t from 'tap'
import { drawCase, KINDS } from '../../../benchmarks/no-tuning/simulated/draw-case.ts'
import { simulateDefault } from '../../../benchmarks/no-tuning/simulated/run-drawn-case.ts'
import { runCases } from '../../../benchmarks/scaling/cases.ts'
import { drawFaults } from '../../../benchmarks/traffic/cases/draw-faults.ts'
import { drawFull, FULL_KINDS } from '../../../benchmarks/traffic/cases/draw-full.ts'
import { drawHealthy } from '../../../benchmarks/traffic/cases/draw-healthy.ts'
import { drawLongRequests } from '../../../benchmarks/traffic/cases/draw-long-requests.ts'
import { simulate as simulateTraffic } from '../../../benchmarks/traffic/simulated/judge.ts'
import { GROUPS } from '../../../benchmarks/verdicts/mix.ts'
import { RULES } from '../../../benchmarks/verdicts/rules.ts'
import { simulate as simulateVerdict } from '../../../benchmarks/verdicts/simulate.ts'
import type { WorldResult } from '../simulation/index.ts'

const SEEDS = process.env['TEST_LONG'] === undefined ? 1 : 20
const isAmount = (value: number): boolean => Number.isFinite(value) && value >= 0
const DRAWS = {
  healthy: drawHealthy,
  faults: drawFaults,
  'long-requests': drawLongRequests,
  full: (seed: number) => drawFull(FULL_KINDS[seed % FULL_KINDS.length]!, seed),
}

for (const [part, draw] of Object.entries(DRAWS)) {
  t.test(`traffic, ${part}: the service answers, no answer precedes its request, and a run repeats`, async t => {
    for (const seed of listSeeds(`traffic, ${part}`, SEEDS)) {
      const run = (): WorldResult => simulateTraffic(draw(seed), 'deployed', { hostKind: 'noisy', seed })
      const first = run()
      t.ok(
        first.results.some(({ seconds }) => Number.isFinite(seconds)),
        `seed ${seed} has answers`,
      )
      t.equal(
        first.results.find(({ at, seconds }) => !(isAmount(at) && seconds >= 0)),
        undefined,
        `seed ${seed}`,
      )
      t.ok(first.instancesMax >= 1 && isAmount(first.instanceSeconds), `seed ${seed} has instances`)
      t.ok(JSON.stringify(run()) === JSON.stringify(first), `seed ${seed} repeats`)
    }
  })
}

t.test('no-tuning: an overloaded service answers some requests, and a run repeats', async t => {
  for (const seed of listSeeds('no-tuning', SEEDS)) {
    const run = () => simulateDefault(drawCase(KINDS[seed % KINDS.length]!, seed), { hostKind: 'noisy', seed })
    const figures = run()
    t.ok(figures.timely > 0 && isAmount(figures.instanceSeconds), `seed ${seed}`, { figures })
    t.strictSame(run(), figures, `seed ${seed} repeats`)
  }
})

t.test('scaling: every policy ends every wait, and a run repeats', async t => {
  for (const seed of listSeeds('scaling policies', SEEDS)) {
    const random = createPrng(seed)
    const rates = Array.from({ length: 5 }, () => 1 + random.below(40))
    const workload = { name: 'steps', slots: 1 + random.below(8), rates, stepSeconds: 60, durationSeconds: 0.5 }
    const run = () => runCases(workload, '', [0.05, 2, 20], [seed])
    const cases = await run()
    for (const figures of cases.flatMap(({ adaptive, kpa, waiter }) => [adaptive, kpa, waiter]))
      t.ok(Object.values(figures).every(isAmount) && figures.cost > 0, `seed ${seed}`, { figures })
    t.strictSame(await run(), cases, `seed ${seed} repeats`)
  }
})

t.test('verdicts: a withdrawal has a reason and comes during the probation, and a run repeats', async t => {
  for (const seed of listSeeds('verdicts', SEEDS)) {
    for (const [group, draw] of Object.entries(GROUPS)) {
      const run = () => simulateVerdict(draw(createPrng(seed)), RULES.current, seed)
      const outcome = run()
      if (outcome.withdrawnAtMs !== undefined)
        t.ok(outcome.reason && outcome.withdrawnAtMs <= PROBATION_MS + OVERTIME_MS, `${group}, seed ${seed}`)
      t.strictSame(run(), outcome, `${group}, seed ${seed} repeats`)
    }
  }
})
