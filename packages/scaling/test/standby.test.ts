import t from 'tap'
import { chooseStandbyStops, NO_SLEEPS, POLICIES, recordSleep, type StandbyCandidate } from '../src/index.ts'
import { type Setup, simulate, WorkloadBuilder } from '../src/simulator/index.ts'

const OFTEN = [60, 60, 60].reduce(recordSleep, NO_SLEEPS)
const USUAL: StandbyCandidate = { memMb: 100, startSeconds: 2, history: NO_SLEEPS, sinceSeconds: 10_000 }

for (const [story, changes, budgetMb, stops] of [
  ['all stay if they fit', [{}, {}], 200, []],
  ['a slow start saves more waiting', [{}, { startSeconds: 3 }], 100, [0]],
  ['a small instance saves more per MiB', [{ memMb: 60 }, {}], 100, [1]],
  ['a service that is woken often saves more', [{ history: OFTEN }, { startSeconds: 3 }], 100, [1]],
  ['a long sleep makes an instance less useful', [{ sinceSeconds: 0 }, {}], 100, [0]],
  ['an instance larger than the budget displaces nobody', [{ memMb: 300, startSeconds: 60 }, {}], 200, [0]],
  ['a small instance fills the rest', [{ history: OFTEN }, {}, { memMb: 40, startSeconds: 0.3 }], 150, [1]],
  ['nothing stays without a budget', [{}], 0, [0]],
] as const) {
  t.test(story, async t => {
    const candidates = changes.map(change => ({ ...USUAL, ...change }))
    const chosen = chooseStandbyStops(candidates, budgetMb, 10_000)
    t.strictSame(
      chosen.map(one => candidates.indexOf(one)),
      [...stops],
    )
  })
}

t.test('in the simulator, services compete for the budget', async t => {
  const builder = new WorkloadBuilder()
  for (const hour of [0, 0.2, 0.7, 0.8, 1.1, 1.5]) builder.add('often', hour * 3_600, 1)
  for (const hour of [0.9, 1.6]) builder.add('seldom', hour * 3_600, 1)
  const workload = builder.build()
  const spec = {
    ...{ minInstances: 0, maxInstances: 10, concurrencyLevel: 1, expiredInstanceRestartRate: 0.1 },
    ...{ scaleFactor: 1, scaleUpFactor: 0.1, scaleDownFactor: 0.001, jitterThreshold: 0.5 },
  }
  const setup = { policy: POLICIES.adaptive, spec, startSeconds: 5, startSpread: 0, seed: 1 }
  const run = (budgetMb: number | undefined, more: Partial<Setup> = {}) =>
    simulate(workload, {
      ...setup,
      idleTimeoutSeconds: Number.POSITIVE_INFINITY,
      standby: budgetMb === undefined ? undefined : { budgetMb, memMbOf: () => 100 },
      ...more,
    })
  const { standby, ...withoutRoom } = run(0)
  t.strictSame(withoutRoom, run(undefined), 'a budget that holds nothing changes nothing')
  t.strictSame(standby, { instanceSeconds: 0, memMbSeconds: 0, memMbMax: 0, savedStarts: 0 })
  t.strictSame([...run(100).waits], [5, 0, 0, 0, 0, 0, 5, 5])
  t.hasStrict(run(150).standby, { memMbMax: 100, savedStarts: 5 })
  t.strictSame([...run(200).waits], [5, 0, 0, 0, 0, 0, 5, 0])
  t.equal(run(200, { startSeconds: 0.2 }).standby?.savedStarts, 0, 'a quick start gets no standby')
})
