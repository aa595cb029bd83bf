/** How a limit begins, opens, steers and ends, on single observations. */
import { type RouteWork, ServiceCapacity, slotsOfInstance } from '@waiter/scaling'
import t from 'tap'
import { Opening } from '../src/capacity/opening.ts'
import { Sample } from '../src/capacity/sample.ts'
import { Steering } from '../src/capacity/steering.ts'
import { answered, calmRoute, feed, NONE, repeat, seenOf, TICK, workOf } from './observations.ts'
import { within } from './world.ts'

function pass(capacity: ServiceCapacity, seconds: number, ...routes: RouteWork[]): ServiceCapacity {
  repeat(seconds, () => capacity.observe(seenOf({ routes })))
  return capacity
}

/** A service that has had 10 requests of 0.1 s in flight for a while. */
const warm = (...others: RouteWork[]) => pass(new ServiceCapacity(), 10, answered(10, 0.1), ...others)

/** Returns a second of a route whose base latency is 0.1 s. */
function sampleOf(work: RouteWork) {
  const routes = [feed(calmRoute(), 1, work)]
  const sample = new Sample()
  repeat(1, () => sample.add(routes, TICK))
  return { sample, routes }
}

t.test('H3 a limit on suspects begins above their requests in flight', async t => {
  for (const inFlight of [30, 100, 1_000]) {
    const capacity = warm()
    t.equal(capacity.slots, NONE)
    for (let tick = 0; tick < 20 && capacity.slots === NONE; tick++) pass(capacity, TICK, workOf({ inFlight }))
    within(t, capacity.slots, [inFlight + 1, 2 * inFlight + 120], `${inFlight} in flight`)
  }
})

t.test('H3 a cold start begins at 4 for all routes, and a new leader with what it finds', async t => {
  const routes = ['/a', '/b'].map(route => workOf({ route, waiting: 100 }))
  const cold = new ServiceCapacity()
  for (const healthy of [0, 1]) {
    cold.observe(seenOf({ routes, healthy }))
    t.equal(cold.slots, 4, `${healthy} healthy`)
  }
  const leader = new ServiceCapacity()
  leader.observe(seenOf({ routes: [workOf({ inFlight: 300, waiting: 1_500 })], healthy: 10 }))
  t.strictSame([leader.slots, leader.growthLimit?.atMost], [300, 10])
})

t.test('H3 a route that gives no answer in the first 0.9 s goes free', async t => {
  const polls = workOf({ inFlight: 4, waiting: 100 })
  const capacity = pass(new ServiceCapacity(), 0.8, polls)
  within(t, capacity.slots, [4, 20], 'before')
  pass(capacity, 0.4, polls)
  t.strictSame([capacity.slots, capacity.routeLimit], [NONE, undefined])
})

t.test('H4 a limit opens by 3 while latency stays, and by 1.7 once it lengthens', async t => {
  for (const [latency, factor] of [
    [0.1, 3],
    [0.19, 1.7],
  ] as const) {
    const { sample, routes } = sampleOf(answered(30, latency, { waiting: 50 }))
    t.equal(new Opening(true).judge(sample, routes, true), factor)
  }
})

t.test('H4 the evidence of a queue is longer latency without more throughput, or clients that leave', async t => {
  const rows: readonly (readonly [name: string, RouteWork, isQueue: boolean])[] = [
    ['latency lengthens, throughput stays', answered(10, 1), true],
    ['throughput rises too', answered(30, 1), false],
    ['a wait of 0.2 s', answered(10, 0.3), false],
    ['clients leave slow instances', answered(2, 1, { dropped: 3 }), true],
  ]
  for (const [name, work, isQueue] of rows) {
    const { sample, routes } = sampleOf(work)
    const opening = new Opening(false, { throughput: 100, slowdown: 1, inFlight: 10 })
    t.equal(opening.judge(sample, routes, true) === 'queue', isQueue, name)
  }
})

t.test('H6 a new limit is given up if it costs throughput, but only in its first 1.5 s', async t => {
  const cause = sampleOf(answered(10, 1)).sample
  const judge = (steering: Steering, work: RouteWork) => {
    const { sample, routes } = sampleOf(work)
    return steering.judge(sample, routes, 0, true, false)
  }
  const [costly, harmless] = [answered(2, 1), answered(10, 0.2)]
  t.equal(judge(Steering.begin(cause, 10, true).steering, costly), 'costly')
  const { steering } = Steering.begin(cause, 10, true)
  for (const second of [1, 2]) t.type(judge(steering, harmless), 'number', `second ${second}`)
  t.not(judge(steering, costly), 'costly')
})

t.test('H7 a silence raises a limit that holds requests back, and never lowers it', async t => {
  const capacity = pass(warm(), 1, workOf({ inFlight: 30 }))
  const limits = [capacity.slots]
  repeat(10, () => limits.push(pass(capacity, TICK, workOf({ inFlight: capacity.slots, waiting: 500 })).slots))
  t.ok(limits.every((limit, index) => limit >= (limits[index - 1] ?? 0)))
  within(t, limits.at(-1)! / limits[0]!, [4, 1_000], 'growth')
})

t.test('H7 the limit falls while clients leave silent instances, and the first answer ends that', async t => {
  const capacity = pass(warm(), 1, workOf({ inFlight: 30 }))
  const stall = workOf({ inFlight: 30, waiting: 50, dropped: 2 })
  within(t, pass(capacity, 8, stall).slots, [1, 3], 'in the stall')
  t.match(capacity.finding, { isStalled: true, hold: { evidence: 'stall' } })
  t.ok(capacity.isLosingClients)
  pass(capacity, TICK, answered(1, 0.1, { inFlight: 4, waiting: 50 }))
  t.equal(capacity.finding.isStalled, undefined)
  within(t, capacity.slots, [4, NONE], 'after the first answer')
})

t.test('H9 a stall tries one further instance', async t => {
  const capacity = pass(warm(), 8, workOf({ inFlight: 30, waiting: 5_000, dropped: 2 }))
  t.equal(capacity.growthLimit?.atMost, 2)
})

t.test('H8 the limit is given as slots only while no other route has requests', async t => {
  const [silent, page] = [workOf({ inFlight: 100 }), answered(5, 0.02, { route: '/page' })]
  const alone = pass(warm(), 1, silent)
  within(t, alone.slots, [100, 250], 'slots')
  t.equal(alone.routeLimit, undefined)
  const beside = pass(warm(page), 1, silent, page)
  t.strictSame([beside.slots, beside.routeLimit], [NONE, { routes: ['/'], inFlight: alone.slots }])
})

t.test('H8 slots are shared evenly, and each instance gets 1 to concurrency-level', async t => {
  for (const [slots, expected] of [
    [8, [3, 3, 2]],
    [1, [1, 1, 1]],
    [NONE, [5, 5, 5]],
  ] as const)
    t.strictSame(
      [0, 1, 2].map(index => slotsOfInstance(slots, index, 3, 5)),
      expected,
    )
})
