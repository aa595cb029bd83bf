import { type ServiceDescription, STORE_PREFIXES } from '@waiter/services'
import t, { type Test } from 'tap'
import { BottleneckWorld, Clients } from '../support/bottleneck-world.ts'
import { fakeLearner, NO_WORK } from '../support/fake-learner.ts'
import { service } from '../support/leader-world.ts'
import { begin, NEW_TOKEN } from '../support/scaling-world.ts'

const SESSIONS = {
  'auto-tune': true,
  affinity: 'cookie',
  'load-balancing': 'round-robin',
  'concurrency-level': 250,
  'max-instances': 10,
} as const

function define(keys: ServiceDescription = {}) {
  const definition = service('app', { ...SESSIONS, ...keys })
  // The token does not name the default.
  const { 'load-balancing': _, ...core } = definition.core
  return keys['load-balancing'] === undefined ? { ...definition, core } : definition
}

async function open(t: Test, clients: number, keys: ServiceDescription = {}): Promise<BottleneckWorld> {
  const w = await begin(t, {}, NEW_TOKEN, new BottleneckWorld())
  w.clients = Object.assign(new Clients(w.front, define(keys), clients), { answersPerStep: 1_000 })
  await w.load(4_000)
  return w
}

t.test('the learner of a service with sessions adds instances, but holds no request back', async t => {
  const routeLimit = { routes: ['GET /report'], inFlight: 1, isExact: true }
  const { orders, seen } = fakeLearner(t, { level: 8, slots: 2, slotsEach: 2, routeLimit, slowStart: 4 })
  const w = await open(t, 24)
  await w.load(5_000)
  t.match(seen.at(-1), { hasSessions: true, isTuned: true, routes: [{ route: 'GET /report', inFlight: 24 }] })
  t.strictSame([w.count(), w.slots(), w.clients.waiting], [3, 750, 0])
  t.equal(w.front.routeOrders.get(w.clients.definition.id), undefined)
  orders.scaleOut = 5
  await w.load(1_000)
  t.equal(w.count(), 5)
})

for (const [level, most, first] of [
  [6, 10, 8],
  [1, 10, 4],
  [6, 1, 250],
])
  t.test(`with level ${level} and up to ${most} instances, a cold start gives sessions ${first} slots`, async t => {
    fakeLearner(t, { level })
    const w = await begin(t)
    const app = define({ 'max-instances': most })
    w.front.reportWork(app, NO_WORK)
    await w.serve(app)
    const slots = () => [...w.front.services.get(app.id)!.leases.values()][0]
    t.equal(slots(), first)
    await w.pass(5_000)
    t.equal(slots(), 250)
  })

t.test('the level of a service with sessions is stored for the service and its token', async t => {
  const { recalled } = fakeLearner(t, { learned: { level: 8 }, experience: { level: 8 } })
  const w = await open(t, 1)
  await w.load(3_000)
  t.match(JSON.parse((await w.store.get(`${STORE_PREFIXES.experience}app`))!.value), { level: 8 })
  await w.changeLeader()
  await w.load(1_000)
  t.match(recalled, [{ level: 8 }])
})

for (const [orders, keys, isSpread] of [
  [{}, {}, false],
  [{ isSpread: true }, {}, true],
  [{ level: 20 }, {}, true],
  [{ level: 20, isSpread: true }, { 'load-balancing': 'round-robin' }, false],
] as const)
  t.test(`new sessions are spread with ${JSON.stringify({ ...orders, ...keys })}: ${isSpread}`, async t => {
    fakeLearner(t, orders)
    const w = await open(t, 1, keys)
    t.equal(w.front.isSpread.get(w.clients.definition.id), isSpread)
  })

t.test('an instance above the level takes no new session while a sound one has a free worker', async t => {
  fakeLearner(t, { level: 4 })
  const w = await begin(t)
  const app = define({ 'min-instances': 2, 'max-instances': 2 })
  w.front.reportWork(app, NO_WORK)
  await w.serve(app)
  await w.pass(1_000)
  const [first, second] = w.front.services.get(app.id)!.leases.keys()
  const closedAfter = async (requests: number): Promise<readonly string[]> => {
    await w.send(requests, app)
    await w.pass(1_000)
    return [...w.front.services.get(app.id)!.sessionsOnly]
  }
  t.strictSame(await closedAfter(4), [])
  t.strictSame(await closedAfter(1), [first])
  t.strictSame(await closedAfter(2), [first])
  t.strictSame([w.front.inUse(app.id, first!), w.front.inUse(app.id, second!)], [5, 2])
  w.front.failing.add(second!)
  t.strictSame(await closedAfter(1), [], 'the other instance fails')
  w.front.failing.clear()
  t.strictSame(await closedAfter(1), [first])
  t.strictSame(await closedAfter(10), [], 'both are full')
  t.equal(w.front.waiting, 0)
})
