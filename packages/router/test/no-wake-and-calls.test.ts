import { once } from 'node:events'
import { createServer, type ServerResponse } from 'node:http'
import { createServer as createHttp2Server } from 'node:http2'
import type { AddressInfo, Server, Socket } from 'node:net'
import type { ServiceSummary } from '@waiter/protocol'
import { keyOfEntry, STORE_PREFIXES } from '@waiter/services'
import { eventually } from '@waiter/testkit'
import t, { type Test } from 'tap'
import { RUNNING_CALLS_MAX } from '../src/schedules/scheduled-calls.ts'
import { exampleView, startTestRouter } from './support/started-router.ts'

const SERVICE = { cmd: 'serve', cpus: 0.1, mem: 64, version: '1', 'run-as-user': 'alice', 'permitted-user': '*' }
const RULES = { 'no-wake': [{ path: '/robots.txt', body: '<script>1</script>' }] }
const PROBLEM = { key: 'bad-startup-command', message: 'It exits', details: {} } as ServiceSummary['problem']
const ENTRY = { cron: '0 * * * *', call: '/job' }
const ORDER = { token: 'shop', key: keyOfEntry(ENTRY), due: 3_600_000 }

type Listener = (request: unknown, response: ServerResponse) => void

/** Starts a router with the token `shop`, and a backend that answers when the test says so. */
async function begin(t: Test, keys: object, create: (listener: Listener) => Server = createServer) {
  const started = await startTestRouter(t)
  const { router, call, store } = started
  started.link.followService = (id = '') =>
    queueMicrotask(() => {
      if (!router.table.statusOf(id).exists)
        router.table.applyAssignment({ isFull: false, upserts: [], removals: [id] })
    })
  const held: ServerResponse[] = []
  const backend = create((_, response) => void held.push(response)).listen(0, '127.0.0.1')
  const sockets: Socket[] = []
  backend.on('connection', socket => sockets.push(socket))
  await once(backend, 'listening')
  t.teardown(() => {
    backend.close()
    for (const socket of sockets) socket.destroy()
  })
  const { port } = backend.address() as AddressInfo
  const write = async (changes: object = {}): Promise<void> => {
    const body = JSON.stringify({ ...SERVICE, ...keys, ...changes })
    const headers = { 'content-type': 'application/json' }
    const answer = await call({ method: 'POST', path: '/token?token=shop', headers, body })
    if (answer.status !== 200) throw new Error(answer.text)
  }
  await write()
  const runtime = () => [...router.table.values()][0]!
  const opened = t.capture(router.table, 'open', router.table.open)
  const assign = (count: number, changes: Partial<ServiceSummary> = {}, marks: object = {}): void => {
    const lease = { instanceId: 'i', host: '127.0.0.1', port, slots: 1, startedAtMs: 0, expired: false }
    const leases = count === 0 ? [] : [{ ...lease, ...marks, extraPorts: [], logDirectory: null }]
    const summary = { ...exampleView('x').summary, healthy: count, ...changes }
    const upserts = [{ definition: opened.calls[0]!.args[0], leases, summary }]
    router.table.applyAssignment({ isFull: false, upserts, removals: [] })
  }
  const crawl = () => call({ path: '/robots.txt', headers: { host: 'shop', accept: 'text/html' } })
  const storeCall = () =>
    store.compareAndSet(
      `${STORE_PREFIXES.schedules}shop`,
      0,
      JSON.stringify({ [ORDER.key]: { last: { due: ORDER.due, state: 'pending' } } }),
    )
  const untilResult = () =>
    eventually(async () => {
      const { last } = JSON.parse((await store.get(`${STORE_PREFIXES.schedules}shop`))!.value)[ORDER.key]
      return last.state === 'running' ? undefined : last
    }, 'the result')
  return { ...started, backend, held, write, runtime, assign, crawl, storeCall, untilResult }
}

t.test('the fixed answer is no page, comes after the access checks, and shows no waiting page', async t => {
  const w = await begin(t, { ...RULES, 'interstitial-secs': 60 })
  w.router.table.applyAssignment({ isFull: true, upserts: [], removals: [] })
  t.match(await w.crawl(), {
    status: 200,
    text: '<script>1</script>',
    headers: { 'content-type': 'text/plain', 'x-content-type-options': 'nosniff', 'x-waiter-asleep': 'true' },
  })
  w.assign(0, { problem: PROBLEM })
  t.equal((await w.crawl()).status, 503, 'a service that cannot start is not asleep')
  await w.write({ 'permitted-user': 'bob' })
  t.equal((await w.crawl()).status, 403)
  await w.write({ maintenance: { message: 'Soon' } })
  t.equal((await w.crawl()).status, 503)
  t.strictSame(w.link.needs, [])
})

t.test('forwarded requests are in no load report, and a queued one does not restart the service', async t => {
  const w = await begin(t, RULES)
  await w.crawl()
  w.assign(1)
  const forwarded = w.crawl()
  const response = await eventually(() => w.held[0], 'the request at the instance')
  const queued = w.crawl()
  await eventually(() => w.runtime().machine.waiting === 1 || undefined, 'the second request to wait')
  const expectNoLoad = (): void => {
    const { outstanding, outstandingMs, waiting, total, finished, lastRequestMs } = w.runtime().loadRow()
    t.strictSame([outstanding, outstandingMs, waiting, total, finished, lastRequestMs], [0, 0, 0, 0, 0, 0])
  }
  expectNoLoad()
  w.assign(0)
  t.equal((await queued).headers['x-waiter-asleep'], 'true')
  response.end('real')
  t.equal((await forwarded).text, 'real')
  expectNoLoad()
  t.strictSame([w.link.needs, w.runtime().isInUse], [[], false])
})

t.test('the sender of a request that finds its service quiet is noted, without the query', async t => {
  const w = await begin(t, RULES, () => createServer((_, response) => response.end()))
  await w.crawl()
  w.assign(1)
  await w.crawl()
  const headers = { host: 'shop', 'user-agent': 'Probe/1' }
  await w.call({ path: '/health?key=secret', headers })
  w.runtime().lastArrivalMs = Number.POSITIVE_INFINITY // However slow this test is, the service is not quiet.
  await w.call({ path: '/busy', headers })
  const noted = w.router.table.quietSenders.list(w.runtime().id)
  t.strictSame(
    noted.map(({ method, path, agent }) => [method, path, agent]),
    [['GET', '/health', 'Probe/1']],
  )
})

t.test('fixed answers leave nothing behind for a service that does not exist', async t => {
  const w = await begin(t, RULES)
  await w.crawl()
  await w.crawl()
  t.equal(w.router.table.size, 0)
})

t.test('queued requests go after ordinary ones, and leave them half of the queue', async t => {
  const w = await begin(t, { ...RULES, 'max-queue-length': 2 })
  await w.crawl()
  w.assign(1)
  const untilWaiting = (count: number) => eventually(() => w.runtime().machine.waiting === count || undefined, 'a wait')
  const answers = [w.crawl(), w.crawl()]
  await untilWaiting(1)
  t.equal((await w.crawl()).headers['x-waiter-asleep'], 'true')
  answers.push(w.call({ path: '/cart', headers: { host: 'shop' } }))
  await untilWaiting(2)
  for (const index of [0, 1, 2]) (await eventually(() => w.held[index], 'a request')).end()
  await Promise.all(answers)
  t.strictSame(
    w.held.map(({ req }) => req.url),
    ['/robots.txt', '/cart', '/robots.txt'],
  )
})

t.test('a request for which no slot becomes free gets the fixed answer, and is counted once', async t => {
  const w = await begin(t, { ...RULES, 'queue-timeout-ms': 600 })
  await w.crawl()
  w.assign(1, {}, { isSessionsOnly: true })
  t.match(await w.crawl(), { status: 200, headers: { 'x-waiter-asleep': 'true' } })
  t.strictSame([w.router.table.noWakeCounts, w.runtime().isInUse], [{ answered: 2, forwarded: 0 }, false])
})

t.test('a call needs its record, is sent once however often it is ordered, and counts as a request', async t => {
  const w = await begin(t, { schedule: [ENTRY] })
  const order = () => w.router.answer('scheduled-call', ORDER)
  t.equal(await order(), false)
  await w.storeCall()
  t.strictSame((await Promise.all([order(), order(), order()])).sort(), [false, false, true])
  t.strictSame([w.link.needs.length, w.runtime().loadRow().outstanding], [1, 1])
  w.assign(1)
  ;(await eventually(() => w.held[0], 'the call')).destroy()
  t.match(await w.untilResult(), { state: 'failed', reason: /connection/ })
  t.strictSame([await order(), w.held.length, w.runtime().loadRow().outstanding], [false, 1, 0])
})

t.test('a call ends, and frees its slot, if the instance switches protocols', async t => {
  const w = await begin(t, { schedule: [ENTRY] })
  await w.storeCall()
  await w.router.answer('scheduled-call', ORDER)
  w.assign(1)
  ;(await eventually(() => w.held[0], 'the call')).writeHead(101, { connection: 'upgrade', upgrade: 'x' }).end()
  t.match(await w.untilResult(), { state: 'failed' })
  t.equal(w.runtime().isInUse, false)
})

const createH2c = (listener: Listener): Server => createHttp2Server().on('request', listener as () => void)

t.test('a call over HTTP/2 carries no user, and follows no redirect', async t => {
  const w = await begin(t, { schedule: [ENTRY], 'backend-proto': 'h2c' }, createH2c)
  await w.storeCall()
  await w.router.answer('scheduled-call', ORDER)
  w.assign(1)
  const response = await eventually(() => w.held[0], 'the call')
  const { method, url, headers } = response.req
  t.strictSame([method, url, headers['x-waiter-auth-principal']], ['POST', '/job', undefined])
  response.writeHead(307, { location: '/other' }).end()
  t.match(await w.untilResult(), { state: 'answered', status: 307 })
  t.equal(w.held.length, 1)
})

t.test('a call over HTTP/2 waits for another instance if its connection is refused', async t => {
  const w = await begin(t, { schedule: [ENTRY], 'backend-proto': 'h2c' }, createH2c)
  w.backend.close()
  await w.storeCall()
  await w.router.answer('scheduled-call', ORDER)
  const released = t.capture(w.runtime(), 'release', w.runtime().release)
  w.assign(1)
  t.equal(await eventually(() => released.calls[0]?.args[1], 'the first attempt to end'), 'connect-failed')
})

t.test('a call that waits for an instance is dropped when maintenance begins', async t => {
  const w = await begin(t, { schedule: [ENTRY] })
  await w.storeCall()
  await w.router.answer('scheduled-call', ORDER)
  await w.write({ maintenance: { message: 'Soon' } })
  w.assign(1)
  t.match(await w.untilResult(), { state: 'failed', reason: /token was changed/ })
  t.strictSame(w.held, [])
})

t.test('a call that waits for a version that cannot start goes to the one that serves by then', async t => {
  const w = await begin(t, { schedule: [ENTRY], 'fallback-period-secs': 0 })
  await w.storeCall()
  await w.router.answer('scheduled-call', ORDER)
  await w.write({ version: '2' })
  w.assign(0, { problem: PROBLEM })
  await eventually(() => new Set(w.link.needs).size === 2 || undefined, 'the other version to be asked for')
  t.strictSame(
    [...w.router.table.values()].map(({ counts }) => counts.outstanding),
    [0, 1],
  )
})

t.test('a call that waits for a start moves to a single-instance update, and ends with maintenance', async t => {
  const w = await begin(t, { schedule: [ENTRY], 'single-instance': true })
  await w.storeCall()
  await w.router.answer('scheduled-call', ORDER)
  await w.write({ version: '2' })
  await eventually(() => new Set(w.link.needs).size === 2 || undefined, 'the new version to be asked for')
  await w.write({ version: '3', maintenance: { message: 'Soon' } })
  t.match(await w.untilResult(), { state: 'failed', reason: /token was changed/ })
  t.equal(new Set(w.link.needs).size, 2, 'it starts nothing during the maintenance')
})

t.test("one owner's hanging calls leave another owner a share", async t => {
  const w = await begin(t, { schedule: [ENTRY] })
  const shop = JSON.parse((await w.store.get(`${STORE_PREFIXES.tokens}shop`))!.value)
  await w.store.compareAndSet(`${STORE_PREFIXES.tokens}his`, 0, JSON.stringify({ ...shop, owner: 'bob' }))
  const order = async (token: string, due: number): Promise<unknown> => {
    const key = STORE_PREFIXES.schedules + token
    const record = JSON.stringify({ [ORDER.key]: { last: { due, state: 'pending' } } })
    await w.store.compareAndSet(key, (await w.store.get(key))?.version ?? 0, record)
    return await w.router.answer('scheduled-call', { ...ORDER, token, due })
  }
  let begun = 0
  for (let due = 0; due <= RUNNING_CALLS_MAX; due++) begun += Number(await order('shop', due))
  t.strictSame([begun, await order('his', 0)], [RUNNING_CALLS_MAX, true])
})
