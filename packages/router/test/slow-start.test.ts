import type { RouteOrders } from '@waiter/protocol'
import t, { type Test } from 'tap'
import type { FakeExchange } from './support/fake-exchange.ts'
import { completed, notSent, type World, world } from './support/request-world.ts'

const TUNED = { 'auto-tune': true, 'concurrency-level': 1_000 }
const NO_ORDERS: RouteOrders = { hasOtherPolicy: false, hasFewerSlots: false, limitedRoutes: [], inFlight: 0 }

const order = (w: World, slowStart: number) => w.assign({ a: 500, b: 500 }, {}, { ...NO_ORDERS, slowStart })
const send = (w: World, count: number, path = '/') => Array.from({ length: count }, () => w.request({ path }))
const inFlight = (w: World) => w.runtime.machine.slotsInUse
const sendHead = (fake: FakeExchange, status: number, fields: Record<string, string> = {}) =>
  fake.targets.at(-1)!.onResponseHead?.(status, name => fields[name], 0)

/** Wakes a service for which so many requests wait. */
function wake(t: Test, count: number, first: number): [World, FakeExchange[]] {
  const w = world(t, TUNED)
  const fakes = send(w, count)
  order(w, first)
  return [w, fakes]
}

t.test('the window holds all routes together, and a quick answer makes room for two more', async t => {
  const [w, fakes] = wake(t, 10, 2)
  send(w, 10, '/new')
  t.equal(inFlight(w), 2)
  fakes[0]!.end(completed(200))
  t.equal(inFlight(w), 4)
  fakes[1]!.end(completed(503))
  t.ok(inFlight(w) <= 4, 'a refusal is no answer')
})

t.test("a slow answer opens nothing, unless the router's lag explains it", async t => {
  const after = (lagMs: number): number => {
    const [w, fakes] = wake(t, 20, 2)
    w.nowMs += 50
    fakes[0]!.end(completed(200))
    w.runtime.loadRow(lagMs)
    w.nowMs += 150
    fakes[1]!.end(completed(200))
    return inFlight(w)
  }
  t.strictSame([after(0), after(40)], [4, 6])
})

t.test('a router that lags behind with many services ends the slow start for good', async t => {
  const after = (lagMs: number, services: number): number => {
    const [w, fakes] = wake(t, 20, 2)
    w.runtime.loadRow(lagMs, services)
    w.runtime.loadRow(0, services)
    fakes[0]!.end(completed(200))
    return inFlight(w)
  }
  t.strictSame([after(80, 100), after(80, 2), after(15, 100), after(5, 100)], [19, 4, 19, 4])
})

t.test('the window opens with time from the first request on, and ends by itself', async t => {
  const [w] = wake(t, 0, 2)
  w.pass(3_000)
  send(w, 900)
  t.strictSame([inFlight(w), w.runtime.machine.wakeAtMs], [2, w.nowMs + 50])
  w.pass(500)
  t.equal(inFlight(w), 3)
  w.pass(3_500)
  order(w, 2)
  send(w, 50)
  t.equal(inFlight(w), 950)
})

t.test('another part applies only until the window has begun', async t => {
  const [w] = wake(t, 0, 2)
  order(w, 3)
  const fakes = send(w, 20)
  t.equal(inFlight(w), 3)
  fakes[0]!.end(completed(200))
  order(w, 1)
  fakes[1]!.end(completed(200))
  order(w, 50)
  t.equal(inFlight(w), 7)
})

t.test('upgraded connections and answered event streams leave the window', async t => {
  const [w, fakes] = wake(t, 20, 1)
  sendHead(fakes[0]!, 101)
  t.equal(inFlight(w), 1 + 3)
  sendHead(fakes[1]!, 200, { 'content-type': 'text/event-stream' })
  t.equal(inFlight(w), 1 + 3)
  fakes[1]!.targets[0]!.onResponseBody?.()
  t.equal(inFlight(w), 2 + 5)
})

t.test('a retry stays within the window', async t => {
  const [w, fakes] = wake(t, 5, 1)
  fakes[0]!.end(notSent())
  t.strictSame([inFlight(w), w.runtime.machine.waiting], [1, 4])
})

t.test('the window ends with the order, and the next cold start gets a new one', async t => {
  const [w, fakes] = wake(t, 20, 2)
  order(w, 0)
  t.equal(inFlight(w), 20)
  for (const fake of fakes) fake.end(completed(200))
  w.assign({}, { healthy: 0 })
  send(w, 20)
  order(w, 2)
  t.equal(inFlight(w), 2)
})

t.test('the window ends with the leader, and does not begin anew if that comes back', async t => {
  const [w] = wake(t, 20, 2)
  w.table.leaderLost()
  t.equal(inFlight(w), 20)
  order(w, 2)
  send(w, 5)
  t.equal(inFlight(w), 25)
  order(w, 0)
  order(w, 26)
  send(w, 5)
  t.equal(inFlight(w), 26)
})

t.test('a limit on routes takes over', async t => {
  const [w] = wake(t, 20, 2)
  send(w, 5, '/other')
  w.assign({ a: 500, b: 500 }, {}, { ...NO_ORDERS, limitedRoutes: ['GET /'], inFlight: 3 })
  t.equal(inFlight(w), 3 + 5)
})

t.test('even a single request of a slow start is sorted', async t => {
  const [w] = wake(t, 0, 4)
  w.request().end(completed(200))
  t.has(w.runtime.loadRow().routes?.[0], { route: 'GET /', sends: 1, answers: 1 })
})
