import { createPrng } from '@waiter/base'
import { POLICIES, type PolicyName, type ScaleSpec } from '@waiter/scaling'
import {
  computeBaseline,
  type Setup,
  simulate,
  summarizeWaits,
  type Workload,
  WorkloadBuilder,
} from '@waiter/scaling/simulator'
import { listSeeds } from '@waiter/testkit/simulation'
import * as fc from 'fast-check'
import t from 'tap'
import { SPEC } from './simulate.ts'

function setupOf(name: PolicyName, spec: Partial<ScaleSpec> = {}, more: Partial<Setup> = {}): Setup {
  return {
    policy: POLICIES[name],
    spec: { ...SPEC, minInstances: name === 'waiter' ? 1 : 0, ...spec },
    startSeconds: 2,
    startSpread: 0,
    idleTimeoutSeconds: Number.POSITIVE_INFINITY,
    seed: 1,
    ...more,
  }
}

function workloadOf(starts: readonly number[], durations: readonly number[]): Workload {
  const builder = new WorkloadBuilder()
  for (const [index, start] of starts.entries()) builder.add('', start, durations[index % durations.length]!)
  return builder.build()
}

void t.test('U1 requests wait in the order of their arrival, and starts cost time', async t => {
  const run = simulate(
    workloadOf([1, 0, 4, 100], [3]),
    setupOf('waiter', { maxInstances: 1 }, { idleTimeoutSeconds: 60 }),
  )
  t.strictSame([...run.waits], [2, 4, 4, 2])
  t.match(run, { instanceSeconds: 11 + 60 + 5, starts: 2, coldStarts: 3, changes: 3 })
  t.strictSame(summarizeWaits(Float64Array.from({ length: 100 }, (_, index) => Math.max(0, 10 - index))), {
    mean: 0.55,
    p50: 0,
    p95: 5,
    p99: 9,
    max: 10,
  })
})

void t.test('U1 a fixed number of slots waits as the Erlang C formula says', async t => {
  const prng = createPrng(1)
  const builder = new WorkloadBuilder()
  builder.addRate('', 0, 200, 1_000, () => -Math.log(1 - prng.next()) / 100, prng)
  const { waits } = simulate(
    builder.build(),
    setupOf('waiter', { minInstances: 5, maxInstances: 5, concurrencyLevel: 3 }, { startSeconds: 0 }),
  )
  // For a load of 10 on 15 slots, 10.2 % wait, for a fifth of the service time on average.
  t.ok(Math.abs(waits.filter(wait => wait > 0).length / waits.length / 0.102 - 1) < 0.1)
  t.ok(Math.abs(summarizeWaits(waits).mean / (0.102 * 0.002) - 1) < 0.15)
})

void t.test('U2 the baseline bridges gaps that are shorter than a start', async t => {
  const workload = workloadOf([0, 1, 5, 50], [4, 1, 1, 1])
  t.equal(computeBaseline(workload, 1, 2).instanceSeconds, 8 + 3 + 3)
  t.equal(computeBaseline(workload, 2, 2).instanceSeconds, 8 + 3)
  t.equal(computeBaseline(workload, 1, 0).instanceSeconds, 7)
})

void t.test('U3 every policy serves all requests, accounts for their work, and is deterministic', async t => {
  const times = (max: number) =>
    fc.array(
      fc.nat(max * 10).map(tenths => tenths / 10),
      { minLength: 1, maxLength: 60, size: 'max' },
    )
  const names = fc.constantFrom<PolicyName>('adaptive', 'kpa', 'waiter')
  const property = fc.property(
    times(400),
    times(5),
    names,
    fc.constantFrom(1, 3),
    fc.constantFrom(0, 2, 20),
    (starts, durations, name, slots, startSeconds) => {
      const workload = workloadOf(starts, durations)
      const setup = setupOf(
        name,
        { concurrencyLevel: slots },
        { startSeconds, startSpread: 0.2, idleTimeoutSeconds: 90 },
      )
      const run = simulate(workload, setup)
      const requests = workload.services[0]!
      const servedAt = requests.starts.map((start, index) => start + run.waits[index]!)
      return (
        servedAt.every((at, index) => at + 1e-9 >= (servedAt[index - 1] ?? 0)) &&
        run.instanceSeconds * slots + 1e-6 >= requests.durations.reduce((sum, duration) => sum + duration) &&
        simulate(workload, setup).instanceSeconds === run.instanceSeconds
      )
    },
  )
  await t.resolves(
    fc.assert(property, { seed: listSeeds('scaling', 1)[0]!, numRuns: process.env.TEST_LONG ? 3_000 : 100 }),
  )
})
