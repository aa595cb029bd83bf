/** States that once kept themselves alive after a fault. */
import { type RouteWork, ServiceLearner } from '@waiter/scaling'
import t from 'tap'
import { Limiter } from '../src/learner/limiter.ts'
import { Refusals } from '../src/learner/refusals.ts'
import { RouteHistory } from '../src/learner/route-history.ts'
import { answered, calmRoute, feed, NONE, repeat, seenOf, TICK, workOf } from './observations.ts'
import { run, within } from './world.ts'

function pass(learner: ServiceLearner, seconds: number, work: RouteWork, changes = {}): ServiceLearner {
  repeat(seconds, () => learner.observe(seenOf({ routes: [work], ...changes })))
  return learner
}

t.test('H9 instances are not tried while far fewer requests make progress than there are instances', async t => {
  const load = [
    { seconds: 10, rate: 1 },
    { seconds: 22, rate: 1, dependencySpeed: 0 },
    { seconds: 50, rate: 1 },
  ]
  const { at, instancesMax, share } = run(
    {
      application: { workers: 4 },
      dependency: { querySeconds: 0.26, parallel: 19, loss: 0.02 },
      routes: [{ name: 'query', path: '/', querySeconds: 0.26, spread: 0.7, rate: 22 }],
      patienceSeconds: 10,
      events: [{ atSeconds: 10, kind: 'new-leader' }],
      load,
    },
    { spec: { concurrencyLevel: 4 } },
  )
  within(t, instancesMax - at(32).requested, [0, 3], 'further instances after the pause')
  within(t, share(65), [0.99, 1], 'timely afterwards')
})

t.test('H8 a stall holds requests back from more instances than it has slots', async t => {
  const stall = workOf({ inFlight: 200, waiting: 50, dropped: 5 })
  const { routeLimit } = pass(pass(new ServiceLearner(), 10, answered(10, 0.1)), 8, stall, { healthy: 50 })
  within(t, routeLimit?.inFlight ?? NONE, [4, 25], 'the limit on the route')
})

t.test('H8 after a stall, the requests of one stuck instance do not use up the opening limit', async t => {
  const page = answered(5, 0.02, { route: '/page' })
  const next = new ServiceLearner()
  next.recall({ trouble: { limit: 8, isStalled: false, hasQueued: true, routes: [calmRoute().usual] } })
  const stuck = workOf({ inFlight: 200, waiting: 100 })
  repeat(1, () => next.observe(seenOf({ routes: [stuck, page], healthy: 4, fullest: 200 })))
  t.equal(next.routeLimit, undefined)
  within(t, next.slots, [8, 20], 'slots')
})

t.test('H2 long polls that are well leave a limit that they share with other routes', async t => {
  const [poll, query] = [answered(1, 20, { route: '/poll' }), answered(10, 1)]
  const routes = [feed(new RouteHistory(poll), 5, poll), feed(calmRoute(), 1, query)]
  const limiter = Limiter.forTrouble({ limit: 4, isStalled: false, hasQueued: true, routes: [] }, routes)
  limiter.observe(routes, seenOf({ routes: [poll, query] }), false)
  t.strictSame(limiter.routes, routes.slice(1))
})

t.test('H12 refusals of an instance that works for clients who have left do not delay its level', async t => {
  const refusals = new Refusals()
  let now = 0
  const tick = (work: RouteWork) => {
    now += TICK
    refusals.observe(seenOf({ routes: [work] }), 250, now)
  }
  tick(workOf({ inFlight: 4, sends: 4, crowdAtSends: 6 }))
  repeat(0.5, () => tick(workOf({ inFlight: 4 })))
  tick(workOf({ dropped: 4 }))
  repeat(10, () => tick(workOf({ sends: 1, refusals: 1 })))
  const full = answered(2, 0.1, { inFlight: 4, sends: 3, refusals: 1, crowdAtSends: 8, crowdAtRefusals: 4 })
  for (let count = 0; count < 10 && refusals.check === undefined; count++) tick(full)
  t.equal(refusals.check?.slots, 4)
})

t.test('H11 a test that ends the wait of requests does not confirm an unsure level beside a fresh reserve', async t => {
  const learner = new ServiceLearner()
  learner.recall({ level: 4, isUnsure: true, reserve: 2, reserveAgeSeconds: 0 })
  pass(learner, 6, answered(3, 0.1), { healthy: 2 })
  repeat(8, () => {
    const inFlight = Math.min(12, 2 * learner.slotsEach)
    pass(learner, TICK, answered(inFlight, 0.1, { waiting: 12 - inFlight }), { healthy: 2 })
  })
  t.match(learner.learned, { level: 8, isUnsure: true })
})
