/** A few quick answers must neither hide a flood nor keep a stall from ending it. */
import type { RouteWork } from '@waiter/scaling'
import t from 'tap'
import { Limiter } from '../src/learner/limiter.ts'
import { Opening } from '../src/learner/opening.ts'
import { RouteHistory } from '../src/learner/route-history.ts'
import { Sample } from '../src/learner/sample.ts'
import { Stall } from '../src/learner/stall.ts'
import { answered, calmRoute, feed, repeat, seenOf, TICK, workOf } from './observations.ts'
import { within } from './world.ts'

/** A fifth of the usual answers come, and are as quick as ever. */
const FLOOD = answered(2, 0.1, { arrivals: 10, inFlight: 200, waiting: 50 })
const STUCK = workOf({ inFlight: 200, waiting: 50, dropped: 5 })

function limiterOf(limit: number, routes: readonly RouteHistory[], isStalled = false): Limiter {
  return Limiter.forTrouble({ limit, isStalled, hasQueued: isStalled, routes: [] }, routes)
}

function pass(limiter: Limiter, seconds: number, work: RouteWork, healthy = 1): Limiter {
  const route = limiter.routes[0]!
  repeat(seconds, () => limiter.observe([feed(route, TICK, work)], seenOf({ routes: [work], healthy }), false))
  return limiter
}

t.test(
  'H2 a route that gives few answers for its requests in flight is a suspect, although they are quick',
  async t => {
    const route = feed(calmRoute(), 30, FLOOD)
    t.strictSame([route.isSlow, route.isSilent, route.isLosing], [false, false, false])
    t.strictSame([route.isSwamped, route.isSuspect], [true, true])
    within(t, route.usualInFlight, [10, 15], 'the flood does not become usual')
  },
)

t.test('H2 a route is not swamped by long polls, by streams or by less load', async t => {
  for (const [name, work] of [
    ['long polls beside the usual throughput', answered(10, 0.1, { arrivals: 20, inFlight: 1_000 })],
    ['streams', { ...FLOOD, streams: 190 }],
    ['answers explain the requests in flight', { ...FLOOD, inFlight: 60 }],
    ['fewer arrivals', answered(2, 0.1, { inFlight: 200 })],
  ] as const)
    t.notOk(feed(calmRoute(), 2, work).isSuspect, name)
})

t.test('H2 for 30 s after a stall, a route is swamped even if it keeps pace', async t => {
  const [route, work] = [feed(calmRoute(), 3, STUCK), answered(2, 0.1, { inFlight: 200 })]
  route.losses.forget()
  t.ok(feed(route, 29, work).isSwamped)
  t.notOk(feed(route, 2, work).isSwamped)
})

t.test('H4 time raises the limit of a swamped route, and no sample, trial or instance does', async t => {
  const limiter = pass(limiterOf(200, [feed(calmRoute(), 1, FLOOD)]), 1.5, FLOOD)
  t.ok(limiter.last, 'it has had a sample')
  t.equal(limiter.limit, 200, 'samples')
  limiter.raise(300)
  t.equal(limiter.limit, 200, 'a trial')
  t.equal(pass(limiter, TICK, FLOOD, 250).limit, 200, 'instances')
  within(t, pass(limiter, 0.6, FLOOD).limit, [300, 400], 'after 2 s')
})

t.test('H4 a swamped route whose answers are late gets a round of them before its limit rises', async t => {
  const late = answered(1, 5, { arrivals: 10, inFlight: 200, waiting: 50 })
  const limiter = limiterOf(200, [feed(calmRoute(), 2, late)])
  const silent = workOf({ arrivals: 10, inFlight: 200, waiting: 50 })
  t.equal(pass(limiter, 6, silent).limit, 200)
  within(t, pass(limiter, 1, silent).limit, [300, 400], 'after the round')
})

/** A tick with 20 requests, of which so many are answered quickly. The others are stuck. */
const mixed = (quick: number) => answered(quick, 0.01, { arrivals: 20, sends: 20, inFlight: 100, dropped: 1 })

function stallOf(work: RouteWork, areLeftOut = false) {
  const routes = [feed(calmRoute(), 3, work)]
  routes[0]!.instants.recall(areLeftOut)
  const stall = new Stall(routes)
  return (seconds: number, next = work): number => {
    repeat(seconds, () => stall.observe(routes, new Sample().add([feed(routes[0]!, TICK, next)], TICK), stall.limit))
    return stall.limit
  }
}

t.test('H7 the limit of a stall halves, and does so the slower the more quick requests it costs', async t => {
  // Stuck requests of a kind that was never answered may just be slower than their clients bear.
  for (const [quick, wereAnswered, range] of [
    [15, true, [0.45, 0.55]],
    [19, true, [0.95, 1.01]],
    [15, false, [0.95, 1.01]],
  ] as const) {
    const limitAfter = stallOf(mixed(quick), wereAnswered)
    const first = limitAfter(1)
    within(t, limitAfter(9) / first, range, `the share that is left after 9 s, with ${quick} quick requests of 20`)
  }
})

t.test('H7 a route with 95 % quick requests is not held at a small limit for long', async t => {
  const limitAfter = stallOf({ ...mixed(0), dropped: 5 })
  t.equal(limitAfter(5), 0, 'while the stuck requests block all others')
  within(t, limitAfter(2, mixed(19)), [80, 100], 'the limit on 100 stuck requests')
})

t.test('H7 a route that is well leaves a stall as soon as it answers', async t => {
  for (const [page, expected] of [
    [answered(10, 0.1), 1],
    [workOf({ waiting: 5 }), 2],
    [FLOOD, 2],
  ] as const) {
    const routes = [feed(calmRoute(), 3, STUCK), feed(calmRoute(), 1, page)]
    const limiter = limiterOf(1, routes, true)
    limiter.observe(routes, seenOf({ routes: [STUCK, page] }), false)
    t.strictSame(limiter.routes, routes.slice(0, expected))
  }
})

t.test('H7 a limit that was just cut delays a stall only if the answers can bear it', async t => {
  for (const [arrivals, isStalled] of [
    [10, false],
    [200, true],
  ] as const) {
    const queue = (latency: number) => answered(arrivals, latency, { arrivals: 4 * arrivals })
    const limiter = limiterOf(100_000, [calmRoute()])
    for (let step = 0; step < 100 && limiter.isOpening; step++) pass(limiter, TICK, queue(0.3 * 1.08 ** step))
    t.ok(limiter.steering, 'the limit is cut')
    pass(limiter, 6, workOf({ inFlight: 2_000, waiting: 50, dropped: 50 }))
    t.equal(limiter.stall !== undefined, isStalled, `a limit of ${limiter.limit}`)
  }
})

t.test('H7 the late answers of a deep queue do not pass for quick requests in a stall', async t => {
  const route = feed(calmRoute(), 5, answered(10, 8, { inFlight: 500 }))
  t.equal(new Stall([route]).limit, 0)
})

t.test('H4 a limit does not rise for quick answers while most requests in flight have had none', async t => {
  for (const [inFlight, expected] of [
    [30, 3],
    [200, 1],
  ] as const) {
    const routes = [feed(calmRoute(), TICK, answered(100, 0.03, { inFlight, inFlightSeconds: TICK * inFlight }))]
    t.equal(new Opening('suspicion').judge(new Sample().add(routes, TICK), routes, true, false), expected)
  }
})

t.test('H2 clients that leave long polls show no stall, because they have waited in a router first', async t => {
  const polls = feed(new RouteHistory(workOf()), 30, answered(1, 20, { inFlight: 40 }))
  const { isLosing, losses } = feed(polls, 10, workOf({ inFlight: 40, dropped: 1 }))
  t.strictSame([isLosing, losses.isStalled], [false, false])
})

t.test('H4 an overload in which the load has tripled counts as a queue at once', async t => {
  const route = calmRoute()
  const limiter = limiterOf(1_000, [route])
  for (let tick = 1; tick < 50 && limiter.steering === undefined; tick++)
    pass(limiter, TICK, answered(10, 0.3 * 1.3 ** tick, { arrivals: 60, sends: 60, inFlight: 50 * tick }))
  t.strictSame([limiter.steering !== undefined, limiter.hasQueued], [true, true])
})
