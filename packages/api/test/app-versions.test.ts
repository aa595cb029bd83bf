import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { eventually } from '@waiter/testkit'
import t from 'tap'
import { exampleView, startTestRouter } from '../../router/test/support/started-router.ts'

const ID = 'waiter-service-hello-1'
const TOKEN = { cmd: 'serve', cpus: 1, mem: 256, name: 'hello', 'run-as-user': 'alice' }

t.test('shows the fallback of an unhealthy service on request', async t => {
  const { call, json: get, link } = await startTestRouter(t)
  const ids: string[] = []
  for (const version of ['1', '2']) {
    await call({ method: 'POST', path: '/token?token=app', body: JSON.stringify({ ...TOKEN, version }) })
    ids.push((await call({ path: '/service-id?latest=true', headers: { 'x-waiter-token': 'app' } })).text)
  }
  const [former = '', latest = ''] = ids
  t.not(former, latest)
  const example = exampleView(latest)
  const { etag } = (await call({ path: '/token?token=app' })).headers
  const sourceTokens = [[{ token: 'app', version: String(etag) }]]
  link.services = [{ ...example, summary: { ...example.summary, sourceTokens } }]
  const shown = await get({ path: `/apps/${latest}?include=token-fallback&include=references` })
  t.strictSame(shown['token-fallback'], { 'service-id': former })
  t.strictSame(shown['current-for-tokens'], ['app'])
  t.strictSame((await get({ path: '/apps?include=token-fallback' }))[0]['token-fallback'], { 'service-id': former })
  t.notOk('token-fallback' in (await get({ path: `/apps/${latest}` })), 'only on request')
})

t.test('a ping with debug returns the service id in a header', async t => {
  const { call, json: get } = await startTestRouter(t)
  await call({ method: 'POST', path: '/token?token=app', body: JSON.stringify({ ...TOKEN, version: '1' }) })
  const named = { 'x-waiter-token': 'app', 'x-waiter-timeout': '1' }
  const id = (await call({ path: '/service-id', headers: named })).text
  const debug = await call({ path: '/waiter-ping', headers: { ...named, 'x-waiter-debug': '1' } })
  t.equal(debug.headers['x-waiter-service-id'], id)
  t.equal((await call({ path: '/waiter-ping', headers: named })).headers['x-waiter-service-id'], undefined)
  t.match(await get({ path: '/waiter-ping?exclude=service-state', headers: named }), {
    'ping-response': { result: 'timed-out' },
    'service-description': { version: '1', 'run-as-user': 'alice' },
    'service-state': { result: 'excluded', 'service-id': id },
  })
})

t.test('a ping of a withdrawn single-instance version fails at once', async t => {
  const { call, json: get, store } = await startTestRouter(t)
  for (const version of ['1', '2']) {
    const body = JSON.stringify({ ...TOKEN, version, 'single-instance': true })
    await call({ method: 'POST', path: '/token?token=app', body })
  }
  const headers = { 'x-waiter-token': 'app', 'x-waiter-timeout': '1' }
  const serviceId = (await call({ path: '/service-id?latest=true', headers })).text
  const version = String((await call({ path: '/token?token=app' })).headers.etag)
  const facts = { predecessorId: '', code: 'crash-loop', reason: 'It exits.', atMs: Date.now() }
  const withdrawals = [{ token: 'app', version, serviceId, ...facts }]
  await store.compareAndSet('withdrawals/app', 0, JSON.stringify({ withdrawals }))
  const ping = async () => (await get({ path: '/waiter-ping?exclude=service-state', headers }))['ping-response']
  const refused = await eventually(async () => {
    const response = await ping()
    return response.result === 'timed-out' ? undefined : response
  }, 'the router knows the withdrawal')
  t.match(refused, { status: 503, message: /was withdrawn.*waiter status app/ })
})

t.test('ejects an instance on request, unless it is unknown or in use', async t => {
  const { call, json: get, router } = await startTestRouter(t)
  const { definition, summary } = exampleView(ID)
  const lease = (name: string, port: number) => ({
    instanceId: `${ID}.${name}`,
    host: '127.0.0.1',
    port,
    extraPorts: [],
    slots: 1,
    startedAtMs: port,
    expired: false,
    logDirectory: '/data',
  })
  const leases = [lease('a', 1), lease('b', 2)]
  router.table.applyAssignment({ isFull: true, upserts: [{ definition, leases, summary }], removals: [] })
  const eject = async (id: string, changes: object = {}) => {
    const body = { instance: { id, 'service-id': ID }, 'period-in-ms': 60_000, reason: 'a test', ...changes }
    const { status, text } = await call({ method: 'POST', path: '/eject', body: JSON.stringify(body) })
    return { status, body: JSON.parse(text) }
  }
  t.strictSame(await get({ path: `/ejected/${ID}` }), { 'ejected-instances': [] })
  t.strictSame(await eject(`${ID}.b`), { status: 200, body: { 'instance-id': `${ID}.b`, 'eject-period': 60_000 } })
  t.strictSame(await get({ path: `/ejected/${ID}` }), { 'ejected-instances': [`${ID}.b`] })
  const slot = router.table.get(ID)?.machine.reserve(performance.now())
  t.equal(slot?.instanceId, `${ID}.a`, 'the other one serves')
  const message = 'Unable to eject instance.'
  t.strictSame(await eject(`${ID}.a`), {
    status: 423,
    body: { 'instance-id': `${ID}.a`, message, reason: 'in-use' },
  })
  t.strictSame(await eject('other'), {
    status: 503,
    body: { 'instance-id': 'other', message, reason: 'no-such-instance' },
  })
  t.strictSame(await get({ path: '/ejected/unknown' }), { 'ejected-instances': [] })
  if (slot !== undefined) router.table.get(ID)?.release(slot, 'success')
})

t.test('fallback requests are counted for both versions', async t => {
  const backend = createServer((_, response) => response.end('from the older one')).listen(0, '127.0.0.1')
  await once(backend, 'listening')
  t.teardown(() => backend.close())
  const { call, json: get, router } = await startTestRouter(t)
  const write = (version: string) =>
    call({ method: 'POST', path: '/token?token=app', body: JSON.stringify({ ...TOKEN, version }) })
  const ask = (headers: Record<string, string> = {}) =>
    call({ path: '/', headers: { 'x-waiter-token': 'app', 'x-waiter-queue-timeout': '1', ...headers } })
  await write('1')
  t.equal((await ask()).status, 503, 'now the router knows the first version')
  const [runtime] = router.table.values()
  if (runtime === undefined) throw new Error('no service is known')
  const { definition } = runtime
  const lease = {
    instanceId: `${definition.id}.1`,
    host: '127.0.0.1',
    port: (backend.address() as AddressInfo).port,
    extraPorts: [],
    slots: 1,
    startedAtMs: 1,
    expired: false,
    logDirectory: '/data',
  }
  const { summary } = exampleView(definition.id)
  router.table.applyAssignment({ isFull: true, upserts: [{ definition, leases: [lease], summary }], removals: [] })
  await write('2')
  t.equal((await ask({ 'x-waiter-fallback-period-secs': '0' })).status, 503, 'who does not fall back waits')
  t.equal((await ask()).text, 'from the older one')
  const latest = (await call({ path: '/service-id?latest=true', headers: { 'x-waiter-token': 'app' } })).text
  t.not(latest, definition.id)
  const counts = async (id: string) => (await get({ path: `/state/${id}` })).state['request-counts']
  t.match(await counts(definition.id), { fallback: { source: 0, target: 1 }, successful: 1 })
  t.match(await counts(latest), { fallback: { source: 1, target: 0 }, successful: 0 })
})

t.test('an inactive service can be read and overridden once its id has been requested', async t => {
  const { call, json: get } = await startTestRouter(t)
  await call({ method: 'POST', path: '/token?token=app', body: JSON.stringify({ ...TOKEN, version: '1' }) })
  const id = (await call({ path: '/service-id', headers: { 'x-waiter-token': 'app' } })).text
  t.strictSame(await get({ path: '/apps' }), [])
  const inactive = await get({ path: `/apps/${id}` })
  t.strictSame(inactive.instances, { 'active-instances': [], 'failed-instances': [], 'killed-instances': [] })
  t.match(inactive, {
    status: 'Inactive',
    'service-description': { cmd: 'serve', version: '1' },
    'num-active-instances': 0,
    'resource-usage': { cpus: 0, mem: 0 },
    'last-request-time': '',
  })
  const byDefault = await get({ path: `/apps/${id}?include=effective-parameters` })
  t.hasStrict(byDefault['effective-parameters'], { 'scaling-policy': 'adaptive', 'min-instances': 0 })
  const override = `/apps/${id}/override`
  t.equal((await call({ method: 'POST', path: override, body: '{"min-instances":3}' })).status, 200)
  const overridden = await get({ path: `/apps/${id}?include=effective-parameters` })
  t.equal(overridden['effective-parameters']['min-instances'], 3)
  t.match(await get({ path: `/apps/${id}/suspend` }), { action: 'suspend', success: true })
  t.match((await get({ path: `/apps/${id}` }))['service-suspended-state'], { suspended: true })
  const ping = await get({ path: '/waiter-ping', headers: { 'x-waiter-token': 'app', 'x-waiter-timeout': '1' } })
  t.match(ping['ping-response'], { result: 'waiter-response', status: 503, body: 'Service has been suspended' })
  t.match(await get({ path: `/apps/${id}/resume` }), { action: 'resume', success: true })
  t.match((await get({ path: `/apps/${id}` }))['service-suspended-state'], { suspended: false })
  t.equal((await call({ method: 'DELETE', path: `/apps/${id}` })).status, 404, 'there is nothing to delete')
  t.equal((await call({ path: `/apps/${id}x` })).status, 404, 'nobody knows this one')
})
