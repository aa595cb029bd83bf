/** Instant answers, such as cache hits, must neither hide a queue nor be held back for nothing. */
import { LATENCY_OFFSET_SECONDS, type RouteWork, ServiceLearner } from '@waiter/scaling'
import t from 'tap'
import { RouteHistory } from '../src/learner/route-history.ts'
import { answered, feed, NONE, repeat, seenOf, TICK, workOf } from './observations.ts'
import { run, within } from './world.ts'

/** A tick with so many answers of 5 ms, beside others that take `latency`. */
function beside(instants: number, others: number, latency: number, changes: Partial<RouteWork> = {}): RouteWork {
  const work = answered(others, latency)
  const [answers, instantLogSeconds] = [instants + others, instants * Math.log(0.005 + LATENCY_OFFSET_SECONDS)]
  const counts = { answers, arrivals: answers, sends: answers, logSeconds: work.logSeconds + instantLogSeconds }
  return { ...work, ...counts, quickestSeconds: 0.005, instants, instantLogSeconds, ...changes }
}

const cached = () => feed(new RouteHistory(workOf()), 10, beside(5, 5, 0.3))

function pass(learner: ServiceLearner, seconds: number, work: RouteWork): ServiceLearner {
  repeat(seconds, () => learner.observe(seenOf({ routes: [work] })))
  return learner
}

t.test('H1 instant answers are left out only if the other requests do the work', async t => {
  for (const [name, work, expected] of [
    ['half are cache hits', beside(5, 5, 0.3), true],
    ['a long tail', beside(9, 1, 0.3), false],
    ['answers on both sides of the border', beside(5, 5, 0.04), false],
    ['long polls', beside(5, 5, 20), false],
    ['no instant answers', answered(10, 0.3), false],
  ] as const)
    t.equal(feed(new RouteHistory(workOf()), 10, work).instants.areLeftOut, expected, name)
  within(t, cached().baseSeconds, [0.29, 0.33], 'the base latency is that of the others')
})

t.test('H1 a quick route that has queued for a while is not taken for one with cache hits', async t => {
  const route = feed(new RouteHistory(workOf()), 10, beside(10, 0, 0))
  feed(feed(route, 3, answered(10, 0.5)), 0.2, beside(10, 0, 0))
  t.notOk(route.instants.areLeftOut)
})

t.test('H2 cache hits do not refute a queue of the other requests', async t => {
  t.ok(feed(cached(), 1, beside(20, 5, 3)).isSuspect)
  const delayed = beside(20, 5, 3, { quickestOtherSeconds: 0.06 })
  t.ok(feed(cached(), 1, delayed).isSuspect, 'nor does one that a new instance has delayed')
})

t.test('H1 a route whose other answers have gone counts its instant ones again, even if it was slow', async t => {
  const learner = pass(pass(new ServiceLearner(), 10, beside(5, 5, 0.3)), 1, beside(5, 5, 2, { inFlight: 60 }))
  t.ok(learner.slots < NONE, 'it is a suspect')
  pass(learner, 30, beside(10, 0, 0, { inFlight: 60, inFlightSeconds: 6 }))
  t.strictSame([learner.slots, learner.learned], [NONE, undefined])
})

t.test('H1 instant answers stay left out while the other requests are sent, but not answered', async t => {
  t.ok(feed(cached(), 30, beside(5, 0, 0, { arrivals: 10, sends: 10, inFlight: 60 })).instants.areLeftOut)
  t.notOk(feed(cached(), 30, beside(5, 0, 0, { inFlight: 60 })).instants.areLeftOut, 'no others are sent')
})

t.test('H3 a new leader goes on leaving instant answers out, and keeps the base latency', async t => {
  const queued = beside(5, 5, 1.5)
  const route = feed(new RouteHistory(workOf()), 0.1, queued)
  route.recall(cached().usual)
  within(t, feed(route, 3, queued).baseSeconds, [0.29, 0.33], 'base latency')
  t.ok(route.isSuspect)
})

t.test('H7 a stall lets cache hits pass if they outnumber the stuck requests', async t => {
  const stuck = beside(7, 0, 0, { arrivals: 10, sends: 10, inFlight: 90, inFlightSeconds: 9, dropped: 3 })
  const learner = pass(new ServiceLearner(), 10, beside(7, 3, 0.3))
  for (let tick = 0; tick < 100 && !learner.finding.isStalled; tick++) pass(learner, TICK, stuck)
  t.ok(learner.finding.isStalled)
  within(t, learner.slots, [40, 60], 'the first limit on 90 stuck requests')
  within(t, pass(learner, 5, stuck).slots, [20, 30], 'it halves in about 5 s')
})

t.test('H5 a flood of queries is cut, although cache hits share their route', async t => {
  const { share, abandonedUntil } = run({
    dependency: { querySeconds: 0.24, parallel: 44, loss: 0.01 },
    routes: [
      { name: 'query', path: '/', querySeconds: 0.24, spread: 0.7, rate: 40 },
      { name: 'hit', path: '/', waitSeconds: 0.01, rate: 10 },
    ],
    patienceSeconds: 10,
    load: [
      { seconds: 20, rate: 1 },
      { seconds: 20, rate: 6 },
      { seconds: 30, rate: 1 },
    ],
  })
  within(t, abandonedUntil.at(-1) ?? 0, [0, 55], 'the end of the abandoned work')
  within(t, share(55), [0.99, 1], 'timely afterwards')
})

t.test('H1 instant answers that a new instance delays do not pull the base latency down', async t => {
  const route = feed(new RouteHistory(workOf()), 10, beside(5, 5, 0.17))
  within(t, feed(route, 5, answered(5, 0.06, { sends: 10, inFlight: 200 })).baseSeconds, [0.17, 0.19], 'base latency')
})

t.test('H3 a new version leaves instant answers out from its first observation on', async t => {
  const learner = new ServiceLearner()
  learner.recall({ trouble: { limit: 100, isStalled: false, hasQueued: false, routes: [cached().usual] } })
  learner.observe(seenOf())
  pass(learner, TICK, beside(200, 0, 0, { sends: 300, inFlight: 100, inFlightSeconds: 3, waiting: 50 }))
  t.equal(learner.slots, 100)
})
