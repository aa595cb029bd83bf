/** The rules H1 to H12, in the simulator's world and on single observations. */
import { type Observation, POLICIES, type ScaleSpec, ServiceCapacity, slotsOfInstance } from '@waiter/scaling'
import { type Application, runScenario, type Scenario } from '@waiter/scaling/simulator'
import fc from 'fast-check'
import t from 'tap'
import { Sampler } from '../src/capacity/sampler.ts'
import { SPEC } from './simulate.ts'

type Sketch = Partial<Omit<Scenario, 'application'>> & Pick<Scenario, 'load'> & { application?: Partial<Application> }

function run(sketch: Sketch, spec: Partial<ScaleSpec> = {}, isAutoTuned = true) {
  const application = { startCpuSeconds: 0.1, startWaitSeconds: 0.2, ...sketch.application }
  const states = []
  const result = runScenario(
    { name: '', patienceSeconds: 3, ...sketch, application },
    {
      policy: POLICIES.adaptive,
      spec: { ...SPEC, minInstances: 0, maxInstances: 500, concurrencyLevel: 250, ...spec },
      isAutoTuned,
      cores: 2,
      freesSlots: application.workers === undefined,
      seed: 1,
      onDecision: (at, { capacity, ...counts }) => {
        const { slots, level, growthLimit, finding } = capacity
        states.push({ at, ...counts, slots, level, cause: growthLimit?.cause, finding })
      },
    },
  )
  const between = (from: number, to: number) => result.results.filter(({ at }) => at >= from && at < to)
  const timely = (from: number, to: number) => between(from, to).filter(({ seconds }) => seconds < 3).length
  return {
    ...result,
    states,
    at: (seconds: number) => states.find(({ at }) => at >= seconds),
    rate: (from: number, to: number) => timely(from, to) / (to - from),
    share: (from: number, to: number) => timely(from, to) / between(from, to).length,
  }
}

const NO_WORK = { arrivals: 0, answers: 0, answerSeconds: 0, answerSquares: 0, dropped: 0, pendingSeconds: 0 }

function seenOf(changes: Partial<Observation>): Observation {
  const counts = { pending: 0, streams: 0, waiting: 0, healthy: 1, requested: 1 }
  return { seconds: 0.1, work: NO_WORK, concurrencyLevel: 250, control: 'level', ...counts, ...changes }
}

/** A tenth of a second in which `pending` requests of `seconds` each run, and others wait. */
function steady(pending: number, seconds: number): Observation {
  const answers = Math.round((0.1 * pending) / seconds)
  const times = { answerSeconds: answers * seconds, answerSquares: answers * seconds ** 2 }
  return seenOf({ pending, waiting: 50, work: { ...NO_WORK, answers, ...times, pendingSeconds: 0.1 * pending } })
}

const DATABASE = { querySeconds: 0.05, parallel: 4, loss: 0.02 }
const ONE_WORKER = { application: { workers: 1, waitSeconds: 0.1 }, load: [{ seconds: 25, rate: 60 }] }

t.test("H1 a sample lasts as long as a request, and is steady if Little's law holds", async t => {
  const sampler = new Sampler()
  const samples = Array.from({ length: 21 }, () => sampler.add(steady(200, 2), false))
  t.strictSame(samples.slice(0, 19).filter(Boolean), [])
  t.match(samples.find(Boolean), { time: 2, isSteady: true, isQueued: true, isDropping: false })
  t.equal(Math.round(samples.find(Boolean).rate), 100)
  const growing = { ...steady(20, 0.01), work: { ...steady(20, 0.01).work, pendingSeconds: 9 } }
  t.equal([1, 2, 3].map(() => new Sampler().add({ ...growing, seconds: 0.3 }, false))[0].isSteady, false)
})

t.test('H2 a dependency that is merely slow gets all its requests', async t => {
  const load = [
    { seconds: 10, rate: 40 },
    { seconds: 15, rate: 40, dependencySpeed: 1 / 15 },
  ]
  const tuned = run({ dependency: { querySeconds: 0.1 }, load })
  t.ok(tuned.share(10, 25) > 0.97, `${tuned.share(10, 25)}`)
  t.ok(run({ dependency: { querySeconds: 0.1 }, load }, { concurrencyLevel: 20 }, false).share(10, 25) > 0.97)
})

t.test('H3 an instance that takes more at once gets more, and the limit stays within concurrency-level', async t => {
  const { results, at } = run({ application: { waitSeconds: 0.1 }, load: [{ seconds: 5, rate: 2_000 }] })
  t.ok(Math.max(...results.map(({ seconds }) => seconds)) < 1.3)
  t.equal(at(0.2).slots, 4)
  t.strictSame(
    [0, 1, 2].map(index => [
      slotsOfInstance(7, index, 3, 250),
      slotsOfInstance(2, index, 3, 9),
      slotsOfInstance(99, index, 3, 9),
    ]),
    [
      [3, 1, 9],
      [2, 1, 9],
      [2, 1, 9],
    ],
  )
})

t.test('H4 a full database gets no more queries than raise its answers', async t => {
  const { rate, at, share } = run({
    dependency: DATABASE,
    load: [
      { seconds: 25, rate: 130 },
      { seconds: 10, rate: 20 },
    ],
  })
  t.ok(rate(10, 22) > 70, `${rate(10, 22)} of 80 a second`)
  t.ok(at(20).slots <= 8, `${at(20).slots} slots`)
  t.equal(share(30, 35), 1)
})

t.test('H5 a dip corrects a base time that included a queue, and the ceiling follows a faster dependency', async t => {
  const { rate } = run({
    dependency: { querySeconds: 0.04, parallel: 6, loss: 0.02 },
    load: [
      { seconds: 12, rate: 400 },
      { seconds: 20, rate: 400, dependencySpeed: 3 },
    ],
  })
  t.ok(rate(24, 30) > 360, `${rate(24, 30)} of 400 a second`)
})

t.test('H6 auto-tune starts instances for a small level, but none while no request waits', async t => {
  const { share, at } = run(ONE_WORKER)
  t.equal(share(0, 25), 1)
  t.ok(at(20).level <= 4 && at(20).healthy >= 6, JSON.stringify(at(20)))
  t.equal(at(20).finding.ceiling, undefined, 'instances help, so there is no bottleneck to report')
  t.equal(run({ ...ONE_WORKER, load: [{ seconds: 30, rate: 8 }] }).instancesMax, 1)
  t.ok(run(ONE_WORKER, { concurrencyLevel: 20 }, false).states.every(({ level }) => level === Number.POSITIVE_INFINITY))
})

t.test('H7 a burst on two cores gets few instances', async t => {
  const application = { cpuSeconds: 0.03, startWaitSeconds: 2 }
  const burst = run({ application, load: [{ seconds: 10, rate: 0.1, burst: 200 }], patienceSeconds: 60 })
  t.ok(burst.results.every(({ seconds }) => seconds < 10))
  t.ok(burst.instancesMax <= 4, `${burst.instancesMax}`)
})

t.test('H8 instances that add no answers stop, are reported, and are tried again', async t => {
  const { states } = run({ dependency: DATABASE, load: [{ seconds: 25, rate: 130 }] })
  const verdict = states.find(({ cause }) => cause === 'no-gain')
  t.equal(verdict.finding.growth.hasHelped, false)
  t.ok(states.some(({ at, cause }) => at > verdict.at && cause === 'step'))
  t.ok(states.findLast(({ cause }) => cause === 'no-gain').requested <= 2)
})

t.test('H9 requests that are long by nature get their slots before the first answer', async t => {
  const sketch = {
    application: { waitSeconds: 20 },
    load: [{ seconds: 1, rate: 0.1, burst: 200 }],
    patienceSeconds: 99,
  }
  for (const { results } of [run(sketch), run(sketch, { concurrencyLevel: 10 }, false)])
    t.ok(Math.max(...results.map(({ seconds }) => seconds)) < 30)
})

t.test('H10 work for clients that have left gets no instances, and the service recovers from a stall', async t => {
  const { at, share, instancesMax } = run({
    dependency: { querySeconds: 0.1, parallel: 4, loss: 0.03 },
    load: [
      { seconds: 12, rate: 20 },
      { seconds: 8, rate: 20, dependencySpeed: 0 },
      { seconds: 15, rate: 20 },
    ],
    retries: 2,
  })
  t.match(at(19), { cause: 'stall', finding: { isStalled: true } })
  t.ok(instancesMax <= 4, `${instancesMax}`)
  t.equal(share(28, 35), 1)
})

t.test('H11 streams keep their slots, and instances that they fill are not limited', async t => {
  const capacity = new ServiceCapacity(seenOf({}))
  capacity.observe(seenOf({ streams: 100 }))
  t.ok(capacity.slots > 100)
  capacity.observe(seenOf({ streams: 250, waiting: 900 }))
  t.strictSame([capacity.slots, capacity.growthLimit], [Number.POSITIVE_INFINITY, undefined])
})

t.test('H12 a new leader keeps the number that it finds, and a new version begins with the old ceiling', async t => {
  const found = seenOf({ healthy: 10, requested: 10, pending: 10, waiting: 1_500, concurrencyLevel: 1, seconds: 0 })
  const leader = new ServiceCapacity(found)
  leader.observe(found)
  t.equal(leader.growthLimit.atMost, 10)
  const old = new ServiceCapacity(seenOf({}))
  for (let step = 0; step < 2; step++) old.observe(steady(20, 0.1))
  const next = new ServiceCapacity(seenOf({}))
  next.inherit(old)
  next.observe(seenOf({}))
  t.strictSame([old.slots, next.slots], [80, 80])
})

t.test('any observations leave a service at least one slot and one instance', async t => {
  const count = fc.oneof(fc.nat(3), fc.nat(300))
  const step = fc.record({
    ...{ answers: count, dropped: count, pending: count, waiting: count, streams: count, healthy: fc.nat(9) },
    ...{ seconds: fc.constantFrom(0, 0.1, 0.25, 3), time: fc.constantFrom(0, 0.001, 0.1, 9), starting: fc.nat(2) },
  })
  const control = fc.constantFrom('instances', 'ceiling', 'level')
  const property = fc.property(fc.array(step, { maxLength: 60, size: 'max' }), control, (steps, control) => {
    const capacity = new ServiceCapacity(seenOf({ control }))
    return steps.every(({ answers, dropped, time, starting, ...counts }) => {
      const times = { answerSeconds: answers * time, answerSquares: answers * time * time }
      const work = { arrivals: answers, answers, dropped, ...times, pendingSeconds: counts.pending * counts.seconds }
      capacity.observe(seenOf({ ...counts, work, control, requested: counts.healthy + starting }))
      return capacity.slots >= 1 && capacity.level >= 1 && (capacity.growthLimit?.atMost ?? 1) >= 1
    })
  })
  t.equal(fc.check(property, { seed: 1, numRuns: 500 }).counterexample, null)
})
