import { createRouteNews, type RouteOrders } from '@waiter/protocol'
import { FAILURE_KINDS } from '@waiter/services'
import t, { type Test } from 'tap'
import type { FakeExchange } from './support/fake-exchange.ts'
import { completed, unanswered, type World, world } from './support/request-world.ts'

const TUNED = { 'auto-tune': true, 'concurrency-level': 10 }
const PRESSED: RouteOrders = { hasOtherPolicy: false, hasFewerSlots: true, limitedRoutes: [], inFlight: 0 }
const LIMITED: RouteOrders = { ...PRESSED, limitedRoutes: ['GET /slow'], inFlight: 1 }
const GONE = { kind: 'client-gone', phase: 'response' } as const
const FORWARDED = { 'x-forwarded-for': '198.51.100.1' }
const STREAM = { 'content-type': 'text/event-stream' }

const routesOf = (w: World, lagMs = 0) => w.runtime.loadRow(lagMs).routes ?? []
const targetOf = (fake: FakeExchange) => fake.targets.at(-1)!
const sendHead = (fake: FakeExchange, status: number, fields: Record<string, string> = {}) =>
  targetOf(fake).onResponseHead?.(status, name => fields[name], 0)
const answerAfter = (seconds: number) => ({
  answers: 1,
  logSeconds: Math.log(seconds + 0.01),
  quickestSeconds: seconds,
  ...(seconds < 0.03
    ? { instants: 1, instantLogSeconds: Math.log(seconds + 0.01) }
    : { quickestOtherSeconds: seconds }),
})

function begin(t: Test, orders?: RouteOrders, changes: object = {}): World {
  const w = world(t, { ...TUNED, ...changes })
  w.assign({ a: 10 }, {}, orders)
  return w
}

t.test('each end of a request counts for its route', async t => {
  const answer = answerAfter(2)
  const abandon = (fake: FakeExchange, status?: number, hasAnswered?: boolean) => {
    fake.end({ ...GONE, isBackendBusy: true })
    targetOf(fake).onBackendFree?.(status, hasAnswered)
  }
  const rows: readonly (readonly [string, ((fake: FakeExchange) => unknown)[], object])[] = [
    ['an answer', [fake => fake.end(completed(404))], answer],
    ['a head', [fake => sendHead(fake, 200), fake => targetOf(fake).onResponseBody?.()], { inFlight: 1 }],
    ["a stream's head", [fake => sendHead(fake, 200, STREAM)], { inFlight: 1 }],
    [
      'a stream',
      [fake => sendHead(fake, 200, STREAM), fake => targetOf(fake).onResponseBody?.()],
      { ...answer, inFlight: 1, streams: 1 },
    ],
    [
      'an ended stream',
      [
        fake => sendHead(fake, 200, STREAM),
        fake => targetOf(fake).onResponseBody?.(),
        fake => fake.end(completed(200)),
      ],
      answer,
    ],
    ['an upgrade', [fake => sendHead(fake, 101)], answer],
    ['asynchronous work', [fake => sendHead(fake, 202, { location: '/status/1' })], answer],
    ['an upload', [fake => targetOf(fake).onRequestSent?.(), fake => fake.end(completed(200))], answerAfter(0)],
    ['429', [fake => fake.end(completed(429))], { refusals: 1 }],
    ['503', [fake => fake.end(completed(503))], { refusals: 1 }],
    [
      'RESOURCE_EXHAUSTED',
      [fake => sendHead(fake, 200, { 'grpc-status': '8' }), fake => fake.end(completed(200))],
      { refusals: 1 },
    ],
    ['500', [fake => fake.end(completed(500))], {}],
    ['a time-out', [fake => fake.end({ kind: 'response-timeout' })], {}],
    ['a broken connection', [fake => fake.end(unanswered(false))], {}],
    ['a client that leaves', [fake => fake.end({ ...GONE, isBackendBusy: true })], { dropped: 1, inFlight: 1 }],
    ['a late answer', [fake => abandon(fake, 200, true)], { dropped: 1, ...answer }],
    ['an early head, then nothing', [fake => sendHead(fake, 200), abandon], { dropped: 1 }],
    [
      'leaving in the body',
      [fake => sendHead(fake, 200), fake => targetOf(fake).onResponseBody?.(), fake => fake.end(GONE)],
      {},
    ],
  ]
  for (const [name, steps, expected] of rows) {
    const w = begin(t, PRESSED, { 'backend-proto': 'h2c' })
    const fake = w.request({ path: '/w?db=1' })
    w.nowMs += 2_000
    for (const step of steps) step(fake)
    const sent = { ...createRouteNews(), arrivals: 1, sends: 1, inFlightSeconds: 2 }
    t.strictSame(routesOf(w), [{ route: 'GET /w?db', inFlight: 0, streams: 0, waiting: 0, ...sent, ...expected }], name)
  }
})

t.test('a client that has outlasted the others in the queue is not dropped', async t => {
  const w = begin(t, LIMITED)
  w.runtime.machine.isNewestFirst = true
  const [first, patient] = [w.request({ path: '/slow' }), w.request({ path: '/slow' })]
  w.nowMs += 10_000
  first.end(completed(200))
  w.nowMs += 1_000
  patient.leave()
  t.has(routesOf(w)[0], { sends: 2, left: 1, dropped: 0 })
})

t.test('a patient stream gives its share back with its first event', async t => {
  const w = begin(t, LIMITED)
  w.runtime.machine.isNewestFirst = true
  const [first, patient] = [w.request({ path: '/slow' }), w.request({ path: '/slow' })]
  w.nowMs += 10_000
  first.end(completed(200))
  const { route } = targetOf(patient).share
  const counts = [route.patient]
  sendHead(patient, 200, STREAM)
  targetOf(patient).onResponseBody()
  counts.push(route.patient)
  patient.end(completed(200))
  t.strictSame([...counts, route.patient], [1, 0, 0])
})

t.test("very early and very late leavers are not dropped, and the router's lag does not count", async t => {
  const w = begin(t, PRESSED)
  routesOf(w, 25)
  const [failed, early, slow, late] = [w.request(), w.request(), w.request(), w.request()]
  w.nowMs += 400
  failed.end(completed(500))
  early.leave()
  slow.end(completed(200))
  w.nowMs += 15_000
  late.leave()
  t.has(routesOf(w)[0], { left: 2, dropped: 0, ...answerAfter(0.3) })
  t.strictSame(routesOf(w), [])
})

t.test("the router's lag does not make an answer instant", async t => {
  for (const [tookMs, seconds] of [
    [170, 0.03],
    [20, 0.02],
  ] as const) {
    const w = begin(t, PRESSED)
    routesOf(w, 50)
    const fake = w.request()
    w.nowMs += tookMs
    fake.end(completed(200))
    t.has(routesOf(w)[0], { instants: 0, ...answerAfter(seconds) }, `${tookMs} ms`)
  }
})

t.test('a refusal names the crowd that its request met', async t => {
  const w = begin(t, PRESSED)
  const fakes = [w.request(), w.request({ path: '/b' }), w.request()]
  fakes[2]!.end(completed(429))
  t.has(routesOf(w)[0], { sends: 2, crowdAtRefusals: 2 })
})

t.test('requests whose refusal is under way do not count in the crowd, unless it is slow', async t => {
  for (const [tookMs, crowd, refusedBeside] of [
    [20, 3, 3],
    [2_000, 6, 0],
  ] as const) {
    const w = begin(t, PRESSED)
    const fakes = Array.from({ length: 4 }, () => w.request())
    w.nowMs += tookMs
    for (const fake of fakes.slice(1)) fake.end(completed(429))
    t.has(routesOf(w)[0], { refusals: 3, crowdAtRefusals: crowd, refusedBeside }, `${tookMs} ms`)
  }
})

t.test('requests are sorted only under pressure, and only with auto-tune and adaptive', async t => {
  const crowd = (w: World) => [w.request(), w.request(), w.request()].map(fake => fake.end(completed(200)))
  const rows: readonly (readonly [string, World, (w: World) => unknown, boolean])[] = [
    ['calm', begin(t), w => w.request(), false],
    ['three at once', begin(t), crowd, true],
    ['a minute later', begin(t), w => [crowd(w), w.pass(60_000)], false],
    ['a refusal', begin(t), w => w.request().end(completed(429)), true],
    ['a cold start', world(t, TUNED), () => undefined, true],
    ['fewer slots', begin(t, PRESSED), w => w.pass(600_000), true],
    ['a lost leader', begin(t, PRESSED), w => [w.table.leaderLost(), w.pass(60_000)], false],
    ['no auto-tune', begin(t, PRESSED, { 'auto-tune': false }), crowd, false],
    ['kpa', begin(t, undefined, { 'scaling-policy': 'kpa' }), crowd, false],
    ['an unset policy that is not adaptive', begin(t, { ...PRESSED, hasOtherPolicy: true }), crowd, false],
  ]
  for (const [name, w, prepare, expected] of rows) {
    prepare(w)
    w.request({ path: '/probe' })
    t.equal(
      routesOf(w).some(({ route }) => route === 'GET /probe'),
      expected,
      name,
    )
  }
})

t.test('only with auto-tune has a client given up that leaves between the head and the body', async t => {
  for (const [isTuned, hasBody, expected] of [
    [true, false, 1],
    [true, true, 0],
    [false, false, 0],
  ] as const) {
    const w = begin(t, undefined, { 'auto-tune': isTuned })
    const fake = w.request()
    sendHead(fake, 200)
    if (hasBody) targetOf(fake).onResponseBody?.()
    fake.end(GONE)
    t.has(w.runtime.loadRow().work, { left: expected, dropped: expected })
  }
})

t.test('a held request waits like any other, until there is room or no leader', async t => {
  const w = begin(t, LIMITED)
  const slow = Array.from({ length: 6 }, () => w.request({ path: '/slow' }))
  const forwarded = () => slow.map(({ targets }) => targets.length).join('')
  t.equal(w.request({ path: '/quick' }).targets.length, 1)
  slow[1]!.leave()
  const { outstanding, waiting, routes } = w.runtime.loadRow()
  t.strictSame([forwarded(), outstanding, waiting], ['100000', 6, 4])
  t.has(routes?.[0], { route: 'GET /slow', inFlight: 1, waiting: 4, left: 1, arrivals: 6, sends: 1 })
  slow[0]!.end({ ...GONE, isBackendBusy: true })
  t.equal(forwarded(), '100000', 'the instance still works')
  targetOf(slow[0]!).onBackendFree?.()
  t.equal(forwarded(), '101000')
  sendHead(slow[2]!, 101)
  t.equal(forwarded(), '101100', 'an upgraded connection does not count')
  w.table.leaderLost()
  t.equal(forwarded(), '101111')
})

t.test('a new leader gets the requests of routes, but no old news', async t => {
  const w = begin(t, PRESSED)
  w.request()
  t.has(w.table.collectLoads(true)[0]?.routes?.[0], { arrivals: 1 })
  w.request().end(completed(200))
  w.nowMs += 9_000
  t.strictSame(w.table.collectLoads(true)[0]?.routes, [
    { route: 'GET /', inFlight: 1, streams: 0, waiting: 0, ...createRouteNews() },
  ])
})

t.test('a light client goes before the backlog of a heavy one', async t => {
  const w = world(t, TUNED)
  const heavy = Array.from({ length: 5 }, () => w.request({ client: 'heavy' }))
  const light = w.request({ client: 'light' })
  w.assign({ a: 2 })
  t.equal([...heavy, light].map(({ targets }) => targets.length).join(''), '100001')
})

t.test('the first requests of a named session stay in order, whatever their routes and addresses', async t => {
  const w = world(t, { ...TUNED, affinity: 'header:x-session' })
  const nothing = () => undefined
  const steps = { takeSlot: () => '', dropSlot: () => false, onResponseHead: nothing, end: nothing, restart: nothing }
  const session = { ...steps, instanceId: undefined, isEstablished: false, key: 'k' }
  const fakes = ['/slow', '/slow', '/quick'].map(path => w.request({ path, client: path, session }))
  w.assign({ a: 2 }, {}, LIMITED)
  t.equal(fakes.map(({ targets }) => targets.length).join(''), '110')
})

t.test('waiting requests are counted apart once twenty have come, all from one address', async t => {
  const countOf = (clients: readonly string[], everyMs = 1_000, headers = {}): number => {
    const w = begin(t, PRESSED)
    for (const client of clients) {
      w.nowMs += everyMs
      w.request({ client, headers })
    }
    return w.runtime.loadRow(0).failureCounts?.[FAILURE_KINDS.indexOf('one-address')] ?? 0
  }
  const many = (client: string, count = 30): string[] => new Array<string>(count).fill(client)
  t.equal(countOf(many('10.0.0.1')), 11)
  t.equal(countOf(many('10.0.0.1', 19)), 0)
  t.equal(countOf(['10.0.0.2', ...many('10.0.0.1')]), 0, 'clients can be told apart')
  t.equal(countOf(many('10.0.0.1'), 100), 0, 'a burst may be the first of many clients')
  t.equal(countOf(many('alice')), 0, 'a user is no address')
  t.equal(countOf(many('192.0.2.1')), 0, 'a crawler is no proxy')
  t.equal(countOf(many('192.0.2.1'), 1_000, FORWARDED), 11, 'unless it names its clients')
})

t.test("a client's requests count on all routes, but not its open streams, nor those of a proxy", async t => {
  const rows = [
    ['a client', {}, {}, 'visitor'],
    ['a proxy', FORWARDED, {}, 'heavy'],
    ['a stream', {}, STREAM, 'heavy'],
  ] as const
  for (const [name, headers, responseHeaders, expected] of rows) {
    const w = begin(t, PRESSED)
    w.assign({ a: 2 }, {}, PRESSED)
    w.nowMs += 10_000
    const [lasting, ending] = ['/a', '/b'].map(path => w.request({ path, client: 'heavy', headers }))
    sendHead(lasting!, 200, responseHeaders)
    targetOf(lasting!).onResponseBody?.()
    w.request({ path: '/c', client: 'heavy', headers })
    const visitor = w.request({ path: '/d', client: 'visitor' })
    ending!.end(completed(200))
    t.equal(visitor.targets.length > 0 ? 'visitor' : 'heavy', expected, name)
  }
})

t.test('the 429s of a single client are answers, and those of several or of a balancer are refusals', async t => {
  const key = (value: string, client = '10.0.0.1') => ({ client, headers: { 'x-api-key': value } })
  const [one, other, inner] = [{ client: '192.0.2.1' }, { client: '192.0.2.2' }, { client: '10.0.0.1' }]
  const behind = (address: string) => ({ ...one, headers: { 'x-forwarded-for': address } })
  const retry = { 'retry-after': '1' }
  const rows = [
    ['one address', [one, one, one], 429, {}, 0, 0],
    ['one user', [{ client: 'alice' }, { client: 'alice' }], 429, {}, 0, 0],
    ['one address with 503', [one, one, one], 503, retry, 0, 3],
    ['two addresses', [one, other, one, one], 429, retry, 0, 3],
    ['two addresses, far apart', [one, other, one], 429, {}, 10_000, 0],
    ['one address after another has stopped', [other, one, one, one, one], 429, {}, 4_000, 2],
    ['two keys at one address', [key('a', '192.0.2.1'), key('b', '192.0.2.1')], 429, retry, 0, 1],
    ['one client behind a proxy', [behind('198.51.100.1'), behind('198.51.100.1')], 429, {}, 0, 0],
    ['two clients behind a proxy', [behind('198.51.100.1'), behind('198.51.100.2')], 429, {}, 0, 1],
    ['a balancer that names nobody', [inner, inner, inner], 429, retry, 0, 3],
    ['a service that calls with its key', [key('a'), key('a')], 429, {}, 0, 2],
    ['a rate limit for that key', [key('a'), key('a')], 429, retry, 0, 0],
  ] as const
  for (const [name, requests, status, fields, everyMs, refusals] of rows) {
    const w = begin(t, PRESSED)
    for (const request of requests) {
      w.nowMs += everyMs
      const fake = w.request(request)
      sendHead(fake, status, fields)
      fake.end(completed(status))
    }
    t.has(routesOf(w)[0], { refusals, answers: requests.length - refusals }, name)
  }
})

t.test('a request is timed until it leaves its instance, and a slow one counts even if it was not sorted', async t => {
  const OPEN = Number.POSITIVE_INFINITY
  const abandon = (fake: FakeExchange) => fake.end({ ...GONE, isBackendBusy: true })
  const rows: readonly (readonly [string, RouteOrders | undefined, (fake: FakeExchange) => unknown, unknown[]])[] = [
    ['an answer', PRESSED, fake => fake.end(completed(200)), ['GET /w', 2, 0, 2]],
    ['an answer that was not sorted', undefined, fake => fake.end(completed(200)), ['GET /w', 2, 0, 2]],
    ['a failure', PRESSED, fake => fake.end(completed(500)), ['GET /w', OPEN, 0, 2]],
    ['an upgrade that was not sorted', undefined, fake => sendHead(fake, 101), ['', OPEN, 0, 2]],
    ['a client that leaves', PRESSED, fake => fake.end(GONE), ['GET /w', 2, 1, 2]],
    ['an instance that works on', PRESSED, abandon, ['GET /w', OPEN, 0, OPEN]],
    ['a late answer', PRESSED, fake => [abandon(fake), targetOf(fake).onBackendFree?.(200, true)], ['GET /w', 2, 0, 2]],
  ]
  for (const [name, orders, end, expected] of rows) {
    const w = begin(t, orders)
    const fake = w.request({ path: '/w' })
    w.nowMs += 2_000
    end(fake)
    const { names, figures } = w.runtime.loadRow().timings!
    const [, route = 0, sent = 0, judged = 0, lost, ended = 0] = figures
    t.strictSame([names[route], Math.round(judged - sent), lost, Math.round(ended - sent)], expected, name)
  }
})

t.test('a router that lags reports no times', async t => {
  const w = begin(t, PRESSED)
  w.request({ path: '/w' })
  t.strictSame(
    [10, 80].map(lagMs => w.runtime.loadRow(lagMs).timings !== undefined),
    [true, false],
  )
})
