/** How many instances a service may have, and the trials that raise that number. */
import { ServiceLearner } from '@waiter/scaling'
import t from 'tap'
import { limitByHosts, TunedGrowth } from '../src/learner/growth-limit.ts'
import { InstanceTrials } from '../src/learner/instance-trials.ts'
import { Level } from '../src/learner/level.ts'
import { Limiter } from '../src/learner/limiter.ts'
import { Pauses } from '../src/learner/pauses.ts'
import { StepAudit } from '../src/learner/step-audit.ts'
import { answered, calmRoute, feed, NONE, repeat, seenOf, workOf } from './observations.ts'
import { SPEC } from './simulate.ts'
import { DATABASE, ONE_WORKER, run, type State, within } from './world.ts'

/** Returns the states in which a trial has just ended. */
function verdictsOf(states: readonly State[]) {
  return states.flatMap(({ at, finding: { growth } }, index) =>
    growth !== undefined && growth !== states[index - 1]?.finding.growth ? [{ at, ...growth }] : [],
  )
}

t.test('H9 a pause doubles up to its limit, and begins anew after a reset', async t => {
  for (const [backoff, expected] of [
    [new Pauses(10), [10, 20, 40, 80, 160, 160]],
    [new Pauses(1, 10), [1, 2, 4, 8, 10, 10]],
  ] as const) {
    const pause = () => {
      backoff.postpone(1_000)
      return backoff.dueAt - 1_000
    }
    t.strictSame(expected.map(pause), expected)
    backoff.reset()
    t.strictSame([backoff.dueAt, pause()], [0, expected[0]])
  }
})

t.test('H9 trials that help multiply the instances by 1.5 to 4, and follow each other at once', async t => {
  const verdicts = verdictsOf(run({ ...ONE_WORKER, load: [{ seconds: 15, rate: 120 }] }).states)
  for (const { from, to, hasHelped, answersBefore, answersAfter } of verdicts.slice(0, 2)) {
    within(t, to / from, [1.5, 4], `from ${from}`)
    t.ok(hasHelped && answersAfter > answersBefore)
  }
  within(t, verdicts[1]!.at - verdicts[0]!.at, [0, 6], 'seconds between the verdicts')
})

t.test('H9 instances that add no answers stop, are reported, and are tried ever more rarely', async t => {
  const { states, at, during } = run({ dependency: DATABASE, load: [{ seconds: 100, rate: 130 }] })
  const verdicts = verdictsOf(states)
  t.strictSame(
    verdicts.slice(0, 4).map(({ hasHelped }) => hasHelped),
    [false, false, false, false],
  )
  for (const [index, pause] of [10, 20, 40].entries()) {
    within(t, verdicts[index + 1]!.at - verdicts[index]!.at, [pause, pause + 10], `pause ${index}`)
    t.equal(at(verdicts[index]!.at + 8).growthLimit?.cause, 'no-gain')
    within(t, at(verdicts[index]!.at + 8).requested, [1, 2], 'instances')
  }
  t.ok(during(10, 100).some(({ finding }) => finding.ceiling !== undefined))
})

t.test('H10 requests that a limit holds back justify no instance', async t => {
  const learner = new ServiceLearner()
  repeat(0.5, () => learner.observe(seenOf({ routes: [workOf({ inFlight: 4, waiting: 5_000 })] })))
  t.strictSame(learner.growthLimit, { atMost: 1, cause: 'more-slots' })
  t.equal(learner.narrow(SPEC).maxInstances, 1)
  t.equal(learner.narrow({ ...SPEC, minInstances: 3 }).maxInstances, 3, "the service's minimum still holds")
})

t.test('H10 requests that wait for the level get instances, although their route is a suspect', async t => {
  const level = new Level()
  level.learn(10, 0, true)
  const work = answered(3, 1.3, { inFlight: 40, waiting: 50 })
  const routes = [feed(calmRoute(), 1, work)]
  const [limiter, seen] = [Limiter.forSuspects(routes), seenOf({ routes: [work], healthy: 4, probeSeconds: 0.2 })]
  limiter.observe(routes, seen, false)
  const learned = { level, limiter, trials: new InstanceTrials(limiter, level) }
  t.strictSame(new TunedGrowth().limit(seen, learned, routes, 0), { atMost: 6, cause: 'more-slots' })
})

t.test('H10 there is no trial without a queue, or while the instances keep pace', async t => {
  for (const sketch of [
    { ...ONE_WORKER, load: [{ seconds: 30, rate: 4 }] },
    { dependency: DATABASE, load: [{ seconds: 30, rate: 40 }] },
  ]) {
    const { states, instancesMax } = run(sketch)
    t.strictSame([instancesMax, verdictsOf(states)], [1, []])
  }
})

t.test('H10 before the first healthy instance, 2 are allowed, and twice as many every 2 s up to 16', async t => {
  const learner = new ServiceLearner()
  const limits = [0, 2, 2, 2, 2, 60].map(seconds => {
    learner.observe(seenOf({ seconds, healthy: 0, routes: [workOf({ waiting: 5_000 })] }))
    return learner.growthLimit
  })
  t.strictSame(
    limits,
    [2, 4, 8, 16, 16, 16].map(atMost => ({ atMost, cause: 'first-start' })),
  )
})

t.test('H10 a new service with short requests gets at most 16 instances, however slowly they start', async t => {
  for (const startWaitSeconds of [2, 12]) {
    const sketch = { application: { waitSeconds: 0.1, startWaitSeconds }, load: [{ seconds: 14, rate: 200 }] }
    const { states } = run({ ...sketch, patienceSeconds: 60 }, { spec: { concurrencyLevel: 10 } })
    const starting = states.filter(({ healthy }) => healthy === 0).map(({ requested }) => requested)
    within(t, Math.max(...starting), [1, 16], `a start of ${startWaitSeconds} s`)
  }
})

t.test('H10 while requests wait, a further step needs more answers, or a pause', async t => {
  for (const [answers, seconds, atMost] of [
    [8, 3, 32],
    [2, 3, 8],
    [2, 25, 16],
  ] as const) {
    const audit = new StepAudit()
    const pass = (healthy: number, count: number) =>
      audit.observe(seenOf({ routes: [answered(count, 0.1, { waiting: 99 })], healthy }))
    repeat(3, () => pass(2, 2))
    repeat(seconds, () => pass(8, answers))
    t.equal(pass(8, answers), atMost, `${answers} answers in each tick for ${seconds} s`)
  }
})

t.test('H14 a service may have 16 instances, or twice as many as have begun to start', async t => {
  for (const [requested, held, filledCores, atMost] of [
    [0, 0, 0, 16],
    [8, 0, 0, 16],
    [16, 0, 0, 32],
    [16, 14, 0, 16],
    [16, 5, 0, 16],
    [40, 20, 0, 40],
    [41, 1, 0, 52],
    [40, 10, 2, 30],
    [40, 0, 2, 80],
    [16, 4, 1, 16],
  ] as const) {
    const seen = { requested, held, filledCores }
    t.strictSame(limitByHosts(seen), { atMost, cause: 'hosts' }, JSON.stringify(seen))
  }
})

t.test('H14 without auto-tune, a token always has the slots of its concurrency-level', async t => {
  const learner = new ServiceLearner()
  const stall = workOf({ inFlight: 200, waiting: 50, dropped: 5 })
  repeat(3, () => learner.observe(seenOf({ routes: [answered(10, 0.1)] })))
  repeat(3, () => learner.observe(seenOf({ routes: [stall] })))
  t.ok(learner.slots < 200, 'with the key, this stall is limited')
  for (const healthy of [1, 0, 3]) {
    learner.observe(seenOf({ routes: [stall], healthy, filledCores: 2, isTuned: false }))
    const { slots, level, routeLimit, finding, growthLimit, isLosingClients } = learner
    t.strictSame(
      [slots, level, routeLimit, finding, growthLimit, isLosingClients],
      [NONE, NONE, undefined, {}, { atMost: 16, cause: 'hosts' }, false],
    )
  }
})
