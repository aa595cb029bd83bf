/** When a trial of instances gives its verdict, on single observations. */
import t from 'tap'
import { Limiter } from '../src/capacity/limiter.ts'
import { RouteHistory } from '../src/capacity/route-history.ts'
import { Trial, type TrialVerdict } from '../src/capacity/trial.ts'
import { answered, feed, NONE, repeat, seenOf, TICK, workOf } from './observations.ts'

t.test('H9 clients that leave the old queue do not fail a trial before the new instances can answer', async t => {
  const route = feed(new RouteHistory(workOf()), 10, answered(1, 0.5))
  const limiter = Limiter.forSuspects([route])
  limiter.routes = [route]
  const trial = new Trial({
    from: 1,
    to: 4,
    each: 5,
    others: 0,
    knownLevel: NONE,
    before: { throughput: 10, work: 10 },
  })
  let verdict: TrialVerdict | undefined
  const pass = (seconds: number, work = workOf()) =>
    repeat(seconds, () => {
      feed(route, TICK, work)
      verdict ??= trial.observe(seenOf({ routes: [work], healthy: 4 }), limiter)
    })
  pass(0.4, workOf({ inFlight: 50, dropped: 6 }))
  pass(0.2, answered(2, 0.5, { dropped: 6 }))
  t.equal(verdict, undefined)
  pass(3, answered(4, 0.5))
  t.match(verdict, { hasHelped: true, useful: 4 })
})
