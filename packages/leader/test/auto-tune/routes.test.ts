import { createRouteNews, type RouteRow } from '@waiter/protocol'
import { type Observation, ServiceLearner } from '@waiter/scaling'
import t from 'tap'
import { splitLimit } from '../../src/services/route-orders.ts'
import { LEADER_ROUTES_MAX, RouteTotals } from '../../src/services/route-totals.ts'
import { service } from '../support/leader-world.ts'
import type { ModelRouter } from '../support/model-router.ts'
import { begin } from '../support/scaling-world.ts'

const WORK = { pending: 0, dropped: 0, answers: 0, answerMs: 0, lagMs: 0, left: 0 }

const rowOf = (route: string, changes: Partial<RouteRow> = {}): RouteRow => ({
  route,
  inFlight: 0,
  streams: 0,
  waiting: 0,
  ...createRouteNews(),
  ...changes,
})

t.test('the figures of all routers are summed, and requests count as constant until the next report', async t => {
  const totals = new RouteTotals()
  totals.set('r1', [rowOf('a', { inFlight: 2, answers: 1, quickestSeconds: 3 }), rowOf('b', { left: 1 })], 0)
  totals.set('r2', [rowOf('a', { inFlight: 1, streams: 1, waiting: 4, answers: 2, quickestSeconds: 2 })], 0)
  t.strictSame(totals.take(1_000), [
    rowOf('a', { inFlight: 3, streams: 1, waiting: 4, answers: 3, quickestSeconds: 2, inFlightSeconds: 3 }),
    rowOf('b', { left: 1 }),
  ])
  totals.set('r1', [rowOf('a', { inFlightSeconds: 3.5 })], 2_000)
  t.strictSame(totals.take(2_000), [rowOf('a', { inFlight: 1, streams: 1, waiting: 4, inFlightSeconds: 2.5 })])
  totals.drop('r2', 3_000)
  t.strictSame(totals.take(4_000), [rowOf('a', { inFlightSeconds: 1 })])
  t.ok(totals.isEmpty)
})

t.test('routes beyond the limit count as `other`', async t => {
  const totals = new RouteTotals()
  for (let at = 0; at < LEADER_ROUTES_MAX + 5; at++) totals.set(`r${at}`, [rowOf(`GET /${at}`, { waiting: 1 })], 0)
  t.strictSame(totals.take(0).slice(LEADER_ROUTES_MAX), [rowOf('other', { waiting: 5 })])
})

t.test("a router's part of a limit follows its demand, is rounded up, and is at least 1", async t => {
  const rows = [
    [10, 5, 5, 10],
    [10, 1, 3, 4],
    [10, 0, 3, 1],
    [10, 0, 0, 5],
    [0, 1, 1, 1],
    [Number.POSITIVE_INFINITY, 1, 1, 0xffffffff],
  ] as const
  for (const [limit, demand, inAll, expected] of rows) t.equal(splitLimit(limit, demand, inAll, 2), expected)
})

t.test('the learner sees the routes, and its limit reaches the routers and ends there', async t => {
  let limit: ServiceLearner['routeLimit']
  let seen: Observation | undefined
  const { observe } = ServiceLearner.prototype
  t.teardown(() => {
    ServiceLearner.prototype.observe = observe
  })
  ServiceLearner.prototype.observe = function (observation) {
    seen = observation
    Object.defineProperty(this, 'routeLimit', { value: limit, configurable: true })
  }
  const w = await begin(t)
  const tuned = service('tuned', { 'auto-tune': true, 'max-instances': 1 })
  const routers = [w.front, w.router('b')]
  routers[1]!.sourceTokens = w.front.sourceTokens
  for (const router of routers) router.request(tuned)
  const report = (router: ModelRouter, waiting: number): void => {
    const known = router.services.get(tuned.id)!
    known.traffic = {
      ...known.traffic,
      work: WORK,
      routes: [rowOf('GET /slow', { waiting }), rowOf('GET /', { waiting: 9 })],
    }
    router.request(tuned)
  }
  const partsAfter = async (...demands: number[]): Promise<unknown[]> => {
    for (const [at, router] of routers.entries()) report(router, demands[at]!)
    await w.pass(200)
    return routers
      .map(router => router.routeOrders.get(tuned.id))
      .map(orders => (orders?.limitedRoutes.length ? orders.inFlight : 'none'))
  }
  t.strictSame(await partsAfter(3, 1), ['none', 'none'])
  t.strictSame(
    seen?.routes?.map(({ route, waiting }) => `${route} ${waiting}`),
    ['GET /slow 4', 'GET / 18'],
  )
  limit = { routes: ['GET /slow'], inFlight: 8 }
  t.strictSame(await partsAfter(3, 1), [6, 2])
  t.strictSame(await partsAfter(0, 5), [1, 8])
  limit = { routes: ['GET /slow'], inFlight: 1, isExact: true }
  t.strictSame(await partsAfter(0, 5), [0, 1], 'a limit with evidence is exact')
  routers[1]!.disconnect()
  t.equal((await partsAfter(1, 5))[0], 1, 'a lost router keeps no permit')
  routers[1]!.attach()
  await w.quiesce()
  limit = undefined
  t.strictSame(await partsAfter(0, 5), ['none', 'none'])
})
