/** What is usual for a route, and when it is a suspect. */
import type { RouteWork } from '@waiter/scaling'
import t from 'tap'
import { RouteHistory } from '../src/learner/route-history.ts'
import { answered, calmRoute, feed, NONE, TICK, workOf } from './observations.ts'
import { within } from './world.ts'

t.test('H1 the base latency of a route is that of its own answers', async t => {
  t.equal(new RouteHistory(workOf()).baseSeconds, NONE)
  for (const latency of [0.1, 0.5, 20]) {
    const { baseSeconds, isSuspect } = feed(new RouteHistory(workOf()), 5, answered(10, latency))
    within(t, baseSeconds / latency, [0.95, 1.15], `${latency} s`)
    t.notOk(isSuspect)
  }
})

t.test('H1 the base follows quicker answers, and slower ones between quick ones', async t => {
  within(t, feed(calmRoute(), 30, answered(10, 0.04)).baseSeconds, [0.04, 0.06], 'quicker')
  const mixed = answered(10, 0.2, { quickestSeconds: 0.1 })
  within(t, feed(calmRoute(), 30, mixed).baseSeconds, [0.17, 0.22], 'slower')
})

t.test('H1 the base does not follow a growing queue', async t => {
  for (const perTick of [1, 5]) {
    const route = calmRoute()
    for (let inFlight = 10; inFlight < 400; inFlight += perTick) feed(route, TICK, answered(10, inFlight / 100))
    within(t, route.baseSeconds, [0.1, 0.15], `${perTick} more in each tick`)
    t.ok(route.isSuspect)
  }
})

t.test('H2 a suspect is slow or silent, and is crowded or loses clients', async t => {
  const rows: readonly (readonly [name: string, RouteWork, isSuspect: boolean])[] = [
    ['as usual', answered(10, 0.1), false],
    ['slow and crowded', answered(10, 1), true],
    ['silent and crowded', workOf({ inFlight: 100 }), true],
    ['slow, and clients leave', answered(1, 1, { dropped: 1 }), true],
    ['silent, and clients leave', workOf({ inFlight: 10, dropped: 1 }), true],
    ['only slow', answered(1, 1), false],
    ['only silent', workOf({ inFlight: 10 }), false],
    ['only crowded', answered(100, 0.1), false],
    ['quick, and clients leave', answered(10, 0.1, { dropped: 1 }), false],
    ['quick answers among slow ones', answered(10, 3, { quickestSeconds: 0.1 }), false],
    ['idle', workOf(), false],
  ]
  for (const [name, work, isSuspect] of rows) t.equal(feed(calmRoute(), 2, work).isSuspect, isSuspect, name)
})

t.test('H2 a route that keeps losing clients is a suspect, and long requests alone make none', async t => {
  const rows: readonly (readonly [name: string, RouteWork, isSuspect: boolean])[] = [
    ['no answer yet', workOf({ inFlight: 500 }), false],
    ['long from the beginning', answered(1, 30), false],
    ['no answer yet, and clients leave', workOf({ inFlight: 30, dropped: 1 }), true],
    ['a base that was measured in a queue', answered(2, 2.5, { dropped: 1 }), true],
  ]
  for (const [name, work, isSuspect] of rows) t.equal(feed(new RouteHistory(work), 20, work).isSuspect, isSuspect, name)
})

t.test('H4 the latency of an excused route becomes its base', async t => {
  const route = feed(calmRoute(), 2, answered(10, 1))
  route.excuse(route.recentSeconds / route.baseSeconds)
  within(t, route.baseSeconds, [0.9, 1.1], 'base')
  t.notOk(feed(route, 5, answered(10, 1)).isSuspect)
  t.ok(feed(route, 2, answered(10, 5)).isSuspect, 'a later queue is still found')
})

t.test('H4 a route that keeps losing clients is tested again after pauses that grow', async t => {
  const losing = answered(1, 2, { dropped: 1 })
  const route = feed(new RouteHistory(workOf()), 5, losing)
  const pauses = Array.from({ length: 5 }, () => {
    route.excuse(1)
    let seconds = 0
    do feed(route, 1, losing)
    while (++seconds < 400 && !route.isSuspect)
    return Math.round(seconds / 10) * 10
  })
  t.strictSame(pauses, [10, 40, 160, 300, 300])
  feed(feed(route, 310, answered(1, 2)), 5, losing).excuse(1)
  t.ok(feed(route, 15, losing).isSuspect, 'after a calm time, they begin anew')
})

t.test('H1 a base that was taken in a bad time falls at once', async t => {
  const route = feed(calmRoute(), 1, answered(10, 1))
  route.excuse(10)
  within(t, route.baseSeconds, [1, 1.2], 'excused')
  within(t, feed(route, 0.5, answered(10, 0.1)).baseSeconds, [0.1, 0.3], 'afterwards')
})
