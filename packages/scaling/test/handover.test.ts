/** A new version and a new leader go on with a limit that is at work. */
import { type Handover, isAsGood, nextWriteAt, type RouteWork, ServiceLearner } from '@waiter/scaling'
import t from 'tap'
import { answered, NONE, repeat, seenOf, workOf } from './observations.ts'
import { run, within } from './world.ts'

const ROUTE = '/users/alice'
const CALM = answered(10, 0.1, { route: ROUTE })
const WAITING = workOf({ route: ROUTE, inFlight: 1, waiting: 100 })

function pass(learner: ServiceLearner, seconds: number, ...routes: RouteWork[]): ServiceLearner {
  repeat(seconds, () => learner.observe(seenOf({ routes })))
  return learner
}

function stalled(): Handover {
  const stall = workOf({ route: ROUTE, inFlight: 30, waiting: 50, dropped: 1 })
  return pass(pass(new ServiceLearner(), 10, CALM), 8, stall).learned!
}

t.test('H3 only a trouble is handed over, and without the names of its routes', async t => {
  t.equal(pass(new ServiceLearner(), 10, CALM).learned, undefined)
  t.match(stalled(), { trouble: { limit: 2, isStalled: true, routes: [{ inFlight: 10 }] } })
  t.notMatch(JSON.stringify(stalled()), 'alice')
})

t.test('H3 a limit is handed over for 10 s after it has ended, without its evidence', async t => {
  const learner = new ServiceLearner()
  learner.recall(stalled())
  pass(learner, 1, WAITING)
  for (let tick = 0; tick < 300 && learner.slots < NONE; tick++) pass(learner, 0.1, CALM)
  t.match(pass(learner, 9, CALM).learned, { trouble: { isStalled: false, hasQueued: false } })
  t.equal(pass(learner, 2, CALM).learned, undefined)
})

t.test('four handovers may be written at once, and then one every 5 s', async t => {
  const times = []
  for (let [now, dueAt] = [0, -NONE]; now <= 15; now++)
    for (; dueAt <= now; dueAt = nextWriteAt(dueAt, now)) times.push(now)
  t.strictSame(times, [0, 0, 0, 0, 5, 10, 15])
})

t.test('H3 a trouble whose routes do not appear is forgotten after 10 s, with or without instances', async t => {
  for (const healthy of [0, 1]) {
    const learner = new ServiceLearner()
    learner.recall(stalled())
    repeat(9, () => learner.observe(seenOf({ healthy })))
    t.ok(learner.learned?.trouble)
    repeat(2, () => learner.observe(seenOf({ healthy })))
    t.equal(learner.learned, undefined)
    t.notOk(pass(learner, 0.1, WAITING).finding.isStalled)
  }
})

t.test('H3 a rollback takes the trouble over, unless the older version still has requests', async t => {
  for (const isIdle of [true, false]) {
    const learner = pass(pass(new ServiceLearner(), 10, CALM), 5, ...(isIdle ? [] : [CALM]))
    learner.recall(stalled())
    t.equal(pass(learner, 0.1, WAITING).slots, isIdle ? 2 : NONE)
  }
})

t.test('H7 a version that has cured the stall is free within seconds', async t => {
  const learner = new ServiceLearner()
  learner.recall(stalled())
  t.equal(pass(pass(learner, 0.1, WAITING), 3, CALM).slots, NONE)
})

t.test('H3 a stored handover is replaced only if the present one differs much', async t => {
  const trouble = { ...stalled().trouble!, limit: 10 }
  const other = { ...trouble.routes[0]!, key: 1 }
  for (const [name, present, expected] of [
    ['a dip', { trouble: { ...trouble, limit: 6 } }, true],
    ['a cut', { trouble: { ...trouble, limit: 4 } }, false],
    ['the end of a stall', { trouble: { ...trouble, isStalled: false } }, false],
    ['a further route', { trouble: { ...trouble, routes: [...trouble.routes, other] } }, false],
    ['a level', { trouble, level: 2 }, false],
    ['no trouble', undefined, false],
  ] as const)
    t.equal(isAsGood({ trouble }, present), expected, name)
})

for (const kind of ['deployment', 'new-leader'] as const)
  t.test(`H3 a ${kind} in an overload does not flood the database`, async t => {
    const { during, share } = run(
      {
        application: { workers: 8 },
        dependency: { querySeconds: 0.2, parallel: 20, loss: 0.01 },
        routes: [{ name: 'query', path: '/', querySeconds: 0.2, spread: 0.3, rate: 40 }],
        patienceSeconds: 10,
        events: [{ atSeconds: 27, kind }],
        load: [
          { seconds: 15, rate: 1 },
          { seconds: 25, rate: 6 },
          { seconds: 30, rate: 1 },
        ],
      },
      { spec: { concurrencyLevel: 8 } },
    )
    within(t, Math.max(...during(27, 70).map(({ inFlight }) => inFlight)), [10, 200], 'the most requests in flight')
    within(t, share(55), [0.99, 1], 'timely afterwards')
  })
