/** The rules H1 to H16, in the simulator's world and on single observations. */
import { type Observation, POLICIES, type ScaleSpec, ServiceCapacity, slotsOfInstance } from '@waiter/scaling'
import { type Application, runScenario, type Scenario } from '@waiter/scaling/simulator'
import fc from 'fast-check'
import t from 'tap'
import { Belief } from '../src/capacity/belief.ts'
import { Ceiling } from '../src/capacity/ceiling.ts'
import { Estimate } from '../src/capacity/estimate.ts'
import { LevelTrial } from '../src/capacity/level-trial.ts'
import { Sampler } from '../src/capacity/sampler.ts'
import { FIRST_CHANCES } from '../src/capacity/shapes.ts'
import { NO_WORK, seenOf } from './observations.ts'
import { SPEC } from './simulate.ts'

type Sketch = Partial<Omit<Scenario, 'application'>> & Pick<Scenario, 'load'> & { application?: Partial<Application> }

function run(sketch: Sketch, spec: Partial<ScaleSpec> = {}, isAutoTuned = true, host = {}) {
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
      ...host,
      onDecision: (at, { capacity, ...counts }) => {
        const { slots, level, growthLimit, finding } = capacity
        states.push({ at, ...counts, slots, level, ...growthLimit, finding })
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

/** A tenth of a second in which `pending` requests of `seconds` each run, and others wait. */
function steady(pending: number, seconds: number): Observation {
  const answers = Math.round((0.1 * pending) / seconds)
  const times = { answerSeconds: answers * seconds, answerSquares: answers * seconds ** 2 }
  return seenOf({ pending, waiting: 50, work: { ...NO_WORK, answers, ...times, pendingSeconds: 0.1 * pending } })
}

const DATABASE = { querySeconds: 0.05, parallel: 4, loss: 0.02 }
const ONE_WORKER = { application: { workers: 1, waitSeconds: 0.1 }, load: [{ seconds: 25, rate: 60 }] }

t.test('H1 a sample waits for a round of answers, but not for a long queue', async t => {
  const secondsOfSample = (seen: Observation, baseSeconds: number) => {
    const sampler = new Sampler()
    for (let count = 0; count < 100; count++) {
      sampler.add(seen, 1, false)
      const sample = sampler.take(baseSeconds, false)
      if (sample !== undefined) return Math.round(10 * sample.seconds) / 10
    }
    return undefined
  }
  t.equal(secondsOfSample(steady(200, 2), 2), 1.6, 'long requests')
  t.equal(secondsOfSample(steady(200, 2), 0.1), 0.5, 'short requests in a long queue')
  t.equal(secondsOfSample(steady(20, 0.01), 0.01), 0.3, 'many answers')
  t.equal(secondsOfSample({ ...steady(20, 0.01), waiting: 0 }, 0.01), 2, 'no queue')
})

t.test('H2 the samples tell the workers of an instance from a shared limit', async t => {
  const believe = (usefulOf: (pending: number, instances: number) => number) => {
    const first = { time: (0.1 * 2) / usefulOf(2, 1), count: 40, pending: 2, isSteady: true }
    const belief = new Belief(FIRST_CHANCES, first)
    for (const [pending, instances] of [
      [2, 1],
      [8, 1],
      [32, 1],
      [32, 3],
      [96, 3],
      [12, 3],
      [6, 1],
      [96, 3],
    ]) {
      const answers = usefulOf(pending, instances) / 0.1
      const sample = { seconds: 1, answers, time: pending / answers, variance: 0, pending, instances, starts: 0 }
      belief.learn({ ...sample, isQueued: true, isDisturbed: false }, { isLoadTheCause: true, waste: 0 })
    }
    const { workers, room } = new Estimate(belief, seenOf({ healthy: 3 }))
    return { workers: Math.round(workers.middle), room: Math.round(room.middle) }
  }
  t.strictSame(
    believe((pending, instances) => Math.min(pending, 4 * instances)),
    { workers: 4, room: 13 },
  )
  t.equal(believe(pending => Math.min(pending, 8)).room, 8)
  t.equal(believe(pending => pending).room, Number.POSITIVE_INFINITY)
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

t.test('H2 rare long requests do not pass for a queue inside the instance', async t => {
  const sketch = {
    application: { waitSeconds: 0.2, spread: 1.3 },
    load: [{ seconds: 8, rate: 200 }],
    patienceSeconds: 99,
  }
  const most = Array.from({ length: 12 }, (_, seed) => run(sketch, {}, true, { seed }).instancesMax)
  t.ok(Math.max(...most) <= 10, most.join())
})

t.test('H2 starts that slow the requests down do not justify further starts', async t => {
  const sketch = { ...ONE_WORKER, application: { ...ONE_WORKER.application, startCpuSeconds: 0.3 } }
  const most = [1, 2, 3, 4].map(
    seed => run(sketch, {}, true, { seed, cores: 1.5, hostKind: 'kubernetes' }).instancesMax,
  )
  t.ok(most.reduce((a, b) => a + b) / most.length < 20, most.join())
})

t.test('H3 a full database that becomes quicker is not flooded', async t => {
  const sketch = {
    application: { spread: 0.3, startCpuSeconds: 0.46, startWaitSeconds: 0 },
    dependency: { querySeconds: 0.13, parallel: 40, loss: 0.02 },
    load: [
      { seconds: 12, rate: 203 },
      { seconds: 15, rate: 203, dependencySpeed: 0.25 },
      { seconds: 18, rate: 203 },
    ],
    patienceSeconds: 5,
  }
  const shares = [1, 2, 3, 4].map(seed => run(sketch, {}, true, { seed }).share(33, 45))
  t.ok(Math.min(...shares) > 0.9, shares.join())
  const ceiling = new Ceiling(seenOf({}))
  ceiling.review({ seconds: 1, answers: 400, time: 0.1, pending: 40, isQueued: true }, undefined, true, true)
  ceiling.update(seenOf({ pending: 40 }), undefined, true, true)
  t.equal(ceiling.limit, 60)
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
  const verdict = states.find(({ cause, finding }) => cause === 'no-gain' && finding.growth)
  t.equal(verdict.finding.growth.hasHelped, false)
  const smallest = states.find(({ at, requested }) => at > verdict.at && requested <= 2)
  t.ok(states.some(({ at, requested }) => at > smallest.at && requested > smallest.requested))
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

t.test('H9 a stall with patient clients does not become a lasting overload', async t => {
  const load = [
    { seconds: 12, rate: 20 },
    { seconds: 8, rate: 20, dependencySpeed: 0 },
    { seconds: 30, rate: 20 },
  ]
  const { results, share } = run({
    dependency: { querySeconds: 0.1, parallel: 4, loss: 0.03 },
    load,
    patienceSeconds: 30,
  })
  t.ok(results.every(({ seconds }) => Number.isFinite(seconds)))
  t.equal(share(42, 50), 1)
})

t.test('H9 a burst of long requests is not taken for a stall', async t => {
  const load = [
    { seconds: 9, rate: 5 },
    { seconds: 1, rate: 0.01 },
    { seconds: 1, rate: 5, burst: 200, dependencySpeed: 0.005 },
    { seconds: 30, rate: 0.01, dependencySpeed: 0.005 },
  ]
  const { at } = run({ dependency: { querySeconds: 0.1 }, load, patienceSeconds: 99 })
  t.equal(at(15).waiting, 0)
})

t.test('H4 instances that are slow while cold are not left with one slot each', async t => {
  const warmUp = { requests: 40, factor: 3 }
  const application = { workers: 4, cpuSeconds: 0.002, waitSeconds: 0.1, spread: 0.7, startCpuSeconds: 2, warmUp }
  const { states, share } = run({ application, load: [{ seconds: 30, rate: 80 }] })
  const growing = states.filter(({ healthy, waiting, cause }) => healthy > 1 && waiting > 0 && cause === 'step')
  t.ok(growing.filter(({ slots, healthy }) => slots <= healthy).length < growing.length / 10)
  t.equal(share(20, 30), 1)
})

t.test('H4 requests that are long among short ones keep their slots', async t => {
  const application = { waitSeconds: 0.5, spread: 2 }
  const { states, instancesMax } = run({ application, load: [{ seconds: 60, rate: 100 }], patienceSeconds: 600 })
  t.strictSame(
    states.filter(({ at, waiting }) => at > 15 && waiting > 0),
    [],
  )
  t.ok(instancesMax <= 4, `${instancesMax}`)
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

t.test('H10 a stall does not end the starts that began before it', async t => {
  const capacity = new ServiceCapacity(seenOf({}))
  for (let step = 0; step < 10; step++) capacity.observe({ ...steady(4, 0.1), requested: 4 })
  const work = { ...NO_WORK, left: 3, dropped: 3 }
  for (let step = 0; step < 20; step++) capacity.observe(seenOf({ work, pending: 4, waiting: 50, requested: 6 }))
  t.strictSame(capacity.growthLimit, { atMost: 4, cause: 'stall' })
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
  t.ok(old.slots > 20, `${old.slots}`)
  t.equal(next.slots, old.slots)
})

t.test('H6 requests do not queue inside an instance while others are idle', async t => {
  const { results } = run({ ...ONE_WORKER, application: { workers: 2, waitSeconds: 0.1 } })
  const late = results.filter(({ at }) => at > 15).map(({ seconds }) => seconds)
  t.ok(late.filter(seconds => seconds < 0.15).length > 0.9 * late.length)
})

t.test('H13 the instances that worked off the first queue stop with it', async t => {
  const { states } = run({ ...ONE_WORKER, application: { ...ONE_WORKER.application, startWaitSeconds: 2 } })
  const trimmed = states.find(({ cause, atMost, requested }) => cause === 'enough' && atMost < requested)
  t.ok(trimmed.requested > 10, `${trimmed.requested} instances ran`)
  t.ok(states.find(({ at }) => at > trimmed.at + 1).requested < trimmed.requested)
})

t.test("H13 a moment's queue stops no instance, so steady load does not start and stop them in turn", async t => {
  const { states } = run({ ...ONE_WORKER, load: [{ seconds: 120, rate: 60 }] })
  t.strictSame(
    states.filter(({ at, cause, atMost, requested }) => at > 30 && cause === 'enough' && atMost < requested),
    [],
  )
})

t.test('H15 twice the slots are tried until requests become slower', async t => {
  const trial = new LevelTrial()
  const review = (time: number, level: number, more = {}) => {
    const sample = { time, variance: 0, answers: 100, pending: 12, ...more }
    return [trial.review(sample, level, seenOf({ healthy: 4 })), trial.isRunning]
  }
  t.strictSame(review(0.1, 2, { isQueued: true }), [false, false])
  t.strictSame(review(0.1, 2, { pending: 2 }), [false, false], 'no instance would use the slots')
  t.strictSame(review(0.5, 2), [false, false], 'long requests')
  t.strictSame(review(0.1, 2), [false, true])
  t.strictSame(review(0.105, 2, { answers: 50 }), [false, true], 'short samples add up')
  t.strictSame(review(0.105, 2, { answers: 50 }), [true, false])
  t.strictSame(review(0.105, 4), [false, false])
  t.strictSame(review(0.105, 4), [false, true])
  t.strictSame(review(0.15, 4), [false, false])
  review(0.1, 4)
  t.strictSame(review(0.1, 4), [false, false], 'no trial follows one that has failed')
})

t.test('H15 a long queue ends the trials, and brief requests get none', async t => {
  const trial = new LevelTrial()
  const review = () => trial.review({ time: 0.1, variance: 0, answers: 100, pending: 12 }, 2, seenOf({ healthy: 4 }))
  review()
  review()
  trial.watch(seenOf({ waiting: 1, pending: 12 }))
  t.ok(trial.isRunning)
  trial.watch(seenOf({ waiting: 13, pending: 12 }))
  t.strictSame([review(), review(), review(), trial.isRunning], [false, false, false, false])
  const { states } = run({ application: { workers: 1, waitSeconds: 0.05 }, load: [{ seconds: 60, rate: 50 }] })
  t.ok(states.every(({ at, level }) => at < 15 || level <= 2))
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
      const work = {
        arrivals: answers,
        answers,
        left: dropped,
        dropped,
        ...times,
        pendingSeconds: counts.pending * counts.seconds,
      }
      capacity.observe(seenOf({ ...counts, work, control, requested: counts.healthy + starting }))
      return capacity.slots >= 1 && capacity.level >= 1 && (capacity.growthLimit?.atMost ?? 1) >= 1
    })
  })
  t.equal(fc.check(property, { seed: 1, numRuns: process.env.TEST_LONG ? 500 : 150 }).counterexample, null)
})

t.test('H14 a cold service whose requests fill the cores gives most of the answers that they allow', async t => {
  const { states, instancesMax, rate } = run({
    application: { cpuSeconds: 0.02, waitSeconds: 0.3, startCpuSeconds: 0.8, warmUp: { requests: 20, factor: 3 } },
    load: [{ seconds: 25, rate: 180 }],
  })
  t.ok(states.some(({ cause }) => cause === 'full-cpu'))
  t.ok(instancesMax <= 6, `${instancesMax}`)
  t.ok(rate(0, 22) > 55, `${rate(0, 22)} of 100`)
})

t.test('H16 a router that lags does not cost an instance that answers at once its slots', async t => {
  /** Sends 1,000 requests a second after a backlog, and returns the queue that is left after a minute. */
  const findLastQueue = (isLagKnown: boolean) => {
    const capacity = new ServiceCapacity(seenOf({ seconds: 0 }))
    let waiting = 5_000
    for (let step = 0; step < 600; step++) {
      // A request holds its slot for a turn of the router, which other services make longer for the first 20 s.
      const turn = Math.min(0.1, 0.002 * 1.02 ** step)
      const answers = Math.min(waiting + 100, Math.round((0.1 * Math.min(250, capacity.slots)) / turn), 110)
      waiting += 100 - answers
      const held = answers * turn
      const times = { answerSeconds: held, answerSquares: held * turn, pendingSeconds: held }
      const work = { ...NO_WORK, ...times, arrivals: 100, answers, lagSeconds: isLagKnown ? held / 3 : 0 }
      capacity.observe(seenOf({ work, waiting, pending: Math.ceil(held / 0.1) }))
    }
    return waiting
  }
  t.equal(findLastQueue(true), 0)
  const unexplained = findLastQueue(false)
  t.ok(unexplained > 1_000, `without the lag, the longer times pass for a queue in the instance: ${unexplained}`)
})

t.test('H16 a calm service with instant answers has slots for a pause of the routers', async t => {
  const slotsAfter = (seconds: number) => {
    const capacity = new ServiceCapacity(seenOf({ seconds: 0 }))
    for (let step = 0; step < 100; step++) capacity.observe({ ...steady(1, seconds), waiting: 0 })
    return capacity.slots
  }
  t.ok(slotsAfter(0.001) >= 100, '1,000 answers a second')
  t.equal(slotsAfter(0.05), 20, 'slower requests keep the usual limit')
})

t.test('H16 instant answers get those slots as soon as a backlog has gone', async t => {
  const slotsAfter = (seconds: number) => {
    const capacity = new ServiceCapacity(seenOf({ seconds: 0 }))
    for (let step = 0; step < 20; step++) capacity.observe({ ...steady(1, seconds), waiting: 100 })
    for (let step = 0; step < 5; step++) capacity.observe({ ...steady(1, seconds), waiting: 0 })
    return capacity.slots
  }
  t.ok(slotsAfter(0.001) >= 100)
  t.ok(slotsAfter(0.005) <= 20, 'slower ones may have a bottleneck')
})
