/** When a trial of instances gives its verdict, on single observations. */
import type { RouteWork } from '@waiter/scaling'
import t from 'tap'
import { Limiter } from '../src/learner/limiter.ts'
import { RouteHistory } from '../src/learner/route-history.ts'
import { Sample } from '../src/learner/sample.ts'
import { Trial, type TrialVerdict } from '../src/learner/trial.ts'
import { answered, feed, repeat, seenOf, TICK, workOf } from './observations.ts'

/** One instance has given 10 answers a second, and now there are four. Returns a function that lets time pass. */
function begin(best = 1): (seconds: number, work: RouteWork) => TrialVerdict | undefined {
  const route = feed(new RouteHistory(workOf()), 10, answered(1, 0.5))
  const limiter = Limiter.forTrouble({ limit: 5, isStalled: false, hasQueued: false, routes: [] }, [route])
  const before = new Sample()
  repeat(2, () => before.add([route], TICK))
  const trial = new Trial({ from: 1, to: 4, each: 5, others: 0, before, best })
  let verdict = trial.observe(seenOf({ routes: [route.work], healthy: 4 }), limiter)
  return (seconds, work) => {
    repeat(seconds, () => {
      feed(route, TICK, work)
      verdict ??= trial.observe(seenOf({ routes: [work], healthy: 4 }), limiter)
    })
    return verdict
  }
}

t.test('H9 clients that leave the old queue do not fail a trial before the new instances can answer', async t => {
  const pass = begin()
  pass(0.4, workOf({ inFlight: 50, dropped: 6 }))
  t.equal(pass(0.2, answered(2, 0.5, { dropped: 6 })), undefined)
  t.match(pass(3, answered(4, 0.5)), { hasHelped: true, isSure: true, useful: 4 })
})

t.test('H9 the verdict follows the gain, and is unsure if something else may have ended the queue', async t => {
  const rows: readonly (readonly [name: string, RouteWork, object])[] = [
    ['four times the answers', answered(4, 0.5, { waiting: 50 }), { hasHelped: true, isSure: true }],
    ['twenty times the answers', answered(20, 0.5, { waiting: 50, inFlight: 100 }), { hasHelped: true, isSure: false }],
    ['the load has gone', answered(1, 0.5), { hasHelped: true, isSure: false }],
    ['the same answers', answered(1, 2, { waiting: 50 }), { hasHelped: false, useful: 1 }],
  ]
  for (const [name, work, verdict] of rows) t.match(begin()(15, work), verdict, name)
})

t.test('H9 one burst of answers is no yardstick for a trial', async t => {
  t.match(begin(10)(15, answered(4, 0.5, { waiting: 50 })), { hasHelped: true })
  t.match(
    begin(3.9)(15, answered(4, 0.5, { waiting: 50 })),
    { hasHelped: false },
    'a higher rate that may be real counts',
  )
})

t.test('H9 if answers come in bursts, each instance gets at least 4 requests', async t => {
  const plan = { from: 1, to: 4, each: 1, others: 0, before: new Sample() }
  t.strictSame(
    [1, 10].map(best => new Trial({ ...plan, best }).level),
    [1, 4],
  )
})
