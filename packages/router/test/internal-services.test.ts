import type { Exchange } from '@waiter/proxy'
import { createServicesConfig, createSimpleEntitlements } from '@waiter/services'
import { parseRouterService } from '@waiter/services/cluster-names'
import { eventually, request, type TestRequest } from '@waiter/testkit'
import t from 'tap'
import { InternalGate } from '../src/gates/internal-gate.ts'
import { authenticateByName } from './support/api-keys.ts'
import { AsyncBackend } from './support/async-backend.ts'
import { exampleView, startTestRouter } from './support/started-router.ts'

const routerService = { ...parseRouterService('waiter.waiter.svc.cluster.local')!, tokenNamespace: 'apps' }
const services = createServicesConfig({
  waiterHostnames: ['localhost', 'waiter.example.com'],
  routerService,
  platforms: ['pods'],
  platformKinds: { pods: 'kubernetes' },
})
const OPEN = {
  cmd: 'serve',
  cpus: 1,
  mem: 64,
  version: '1',
  'run-as-user': 'ada',
  'permitted-user': '*',
  authentication: 'disabled',
  'queue-timeout-ms': 1,
}
const INTERNAL = { ...OPEN, internal: true }
const as = (user: string) => ({ authorization: `Bearer ${user}` })
type Wanted = Omit<TestRequest, 'port'>

/** Starts a router with a public port, and one backend for all services. */
async function start(t: Parameters<typeof startTestRouter>[0]) {
  const router = await startTestRouter(t, {
    services,
    authentication: authenticateByName(['ada', 'eve']),
    entitlements: createSimpleEntitlements([]),
    insidePort: (): number => router.port,
  })
  const publicPort = await router.router.listen({ host: '127.0.0.1', port: 0 })
  const backend = await new AsyncBackend().start(t)
  backend.pages.set('/', { status: 200 }).set('/status', { status: 200 })
  const inside = (host: string, wanted: Wanted = {}) => router.call({ ...wanted, headers: { host, ...wanted.headers } })
  const outside = (host: string, wanted: Wanted = {}) =>
    request({ ...wanted, port: publicPort, headers: { host, ...wanted.headers } })
  const write = (token: string, body: object) =>
    router.call({ method: 'POST', path: `/token?token=${token}`, headers: as('ada'), body: JSON.stringify(body) })
  /** Writes a token, gives its service an instance, and returns the service's id. */
  const serve = async (token: string, body: object): Promise<string> => {
    await write(token, body)
    const headers = { 'x-waiter-token': token, ...as('ada') }
    await router.call({ path: '/waiter-ping?exclude=service-state', headers: { ...headers, 'x-waiter-timeout': '1' } })
    const id = (await router.call({ path: '/service-id?latest=true', headers })).text
    const { definition } = router.router.table.get(id)!
    const place = { host: '127.0.0.1', port: backend.port, extraPorts: [], startedAtMs: 1, logDirectory: null }
    const leases = [{ ...place, instanceId: `${id}.1`, slots: 10, expired: false }]
    const upserts = [{ definition, leases, summary: exampleView(id).summary }]
    router.router.table.applyAssignment({ isFull: false, upserts, removals: [] })
    return id
  }
  return { router, backend, inside, outside, write, serve }
}

t.test('an internal service answers only inside, under its internal names', async t => {
  const { backend, inside, outside, serve } = await start(t)
  const id = await serve('ledger', { ...INTERNAL, 'https-redirect': true, hosts: ['books', 'books.internal/'] })
  const names = ['ledger', 'Ledger.localhost:80', 'ledger.apps', 'ledger.apps.svc.cluster.local.', 'books.internal']
  for (const host of names) t.equal((await inside(host)).status, 200, host)
  await serve('ledger.example.com', INTERNAL)
  await serve('shop', OPEN)
  const { length } = backend.asked
  // The requests above have filled the cache.
  for (const host of names) t.match(await outside(host), { status: 404, text: /is internal/ }, `${host} outside`)
  t.equal((await inside('ledger.example.com')).status, 404, "an operator's Ingress may publish the token's own name")
  for (const send of [inside, outside])
    for (const host of ['waiter.example.com', 'shop'])
      for (const token of ['ledger', 'shop,ledger', `^SERVICE-ID#${id}`])
        for (const more of [{}, as('ada'), { ...as('ada'), 'x-waiter-env-a': 'b' }]) {
          const { status } = await send(host, { headers: { 'x-waiter-token': token, ...more } })
          t.equal(status, 404, `${send.name} ${host} ${token} ${Object.keys(more)}`)
        }
  const upgrade = { connection: 'upgrade', upgrade: 'websocket', 'sec-websocket-version': '13' }
  const headers = { ...upgrade, 'sec-websocket-key': 'dGhlIHNhbXBsZSBub25jZQ==' }
  t.equal((await outside('ledger', { headers })).status, 404, 'a WebSocket')
  t.equal(backend.asked.length, length, 'none of these has reached the instance')
  for (const send of [inside, outside]) {
    t.equal((await send('shop.apps.svc')).status, 200, `a public service answers ${send.name}`)
    t.equal((await send('waiter.example.com', { headers: { 'x-waiter-token': 'shop' } })).status, 200)
  }
})

t.test('only those who may change the token ping it from outside', async t => {
  const { backend, inside, outside, serve } = await start(t)
  const id = await serve('ledger', INTERNAL)
  const path = '/waiter-ping?exclude=service-state'
  for (const token of ['ledger', `^SERVICE-ID#${id}`]) {
    const ping = (login: object) => outside('localhost', { path, headers: { 'x-waiter-token': token, ...login } })
    const { length } = backend.asked
    t.equal((await ping({})).status, 401)
    t.equal(JSON.parse((await ping(as('eve'))).text)['ping-response'].status, 404)
    t.equal(backend.asked.length, length)
    t.equal(JSON.parse((await ping(as('ada'))).text)['ping-response'].status, 200)
  }
  t.equal((await outside('ledger', { path })).status, 401)
  t.equal((await outside('ledger', { path: '/service-id', headers: as('eve') })).status, 404)
  t.equal(JSON.parse((await inside('ledger', { path })).text)['ping-response'].status, 200)
})

t.test('the address of an asynchronous request works only inside', async t => {
  const { backend, inside, outside, serve } = await start(t)
  await serve('ledger', INTERNAL)
  backend.pages.set('/work', { status: 202, location: '/status' })
  const path = String((await inside('ledger', { path: '/work' })).headers.location)
  t.equal((await outside('ledger', { path })).status, 404)
  t.equal((await inside('waiter.example.com', { path })).status, 404)
  t.equal((await inside('ledger', { path })).status, 200)
})

t.test('from outside, an object without a public name needs a login', async t => {
  const { router, inside, outside, serve } = await start(t)
  const key = 'tokens/cart'
  const makeObject = async (hosts: readonly string[]): Promise<void> => {
    const { value, version } = (await router.store.get(key))!
    await router.store.compareAndSet(
      key,
      version,
      JSON.stringify({ ...JSON.parse(value), 'kubernetes-object': 'uid', scheduler: 'pods', hosts }),
    )
    const isSeen = async () =>
      (await router.call({ path: '/token?token=cart', headers: as('ada') })).text.includes(JSON.stringify(hosts))
    await eventually(async () => (await isSeen()) || undefined, 'the object')
  }
  await serve('cart', OPEN)
  // No instance serves the object's own service, so an admitted request times out in the queue.
  const admitted = async (answer: ReturnType<typeof outside>) => [200, 503].includes((await answer).status)
  const ingress = { 'x-forwarded-for': '192.0.2.1' }
  const byName = { ...ingress, 'x-waiter-token': 'cart' }
  t.ok(
    await admitted(outside('waiter.example.com', { headers: byName })),
    "a token of the API keeps the original's rule",
  )
  for (const hosts of [[], ['basket', 'basket.internal']]) {
    await makeObject(hosts)
    const refusal = { status: 401, text: /hosts: \[NAME\]/ }
    t.match(await outside('waiter.example.com', { headers: byName }), refusal)
    t.match(await outside('cart.apps.svc', { headers: ingress }), refusal)
    t.equal((await outside('waiter.example.com', { path: '/waiter-ping', headers: byName })).status, 401)
    t.ok(await admitted(outside('waiter.example.com', { headers: { ...byName, ...as('eve') } })), 'with a login')
    t.ok(await admitted(inside('cart.apps.svc', { headers: ingress })), 'a pod')
    t.ok(await admitted(outside('cart.apps.svc')), 'a forwarded port')
  }
  await makeObject(['cart.example.com'])
  t.ok(await admitted(outside('cart.example.com', { headers: ingress })))
})

t.test('a change of the key', async t => {
  const { backend, inside, outside, write, serve } = await start(t)
  const first = await serve('ledger', { ...OPEN, 'service-mapping': 'exclusive' })
  t.equal((await outside('ledger')).status, 200)
  await write('ledger', INTERNAL)
  t.equal((await outside('ledger')).status, 404, 'takes effect before the new version runs')
  t.equal((await inside('ledger')).status, 200, 'callers inside get the old one meanwhile')
  const headers = { 'x-waiter-token': `^SERVICE-ID#${first}`, ...as('eve') }
  t.equal((await outside('localhost', { headers })).status, 404, 'the id of the old version')
  await serve('books', INTERNAL)
  await write('books', { ...OPEN, version: '2' })
  const { length } = backend.asked
  t.equal((await outside('books')).status, 503, 'an internal version does not stand in for a public one')
  t.equal(backend.asked.length, length)
})

t.test('without a public port, only direct callers on this machine are inside', async t => {
  const gate = new InternalGate({
    insidePort: () => undefined,
    config: {},
    entitlements: createSimpleEntitlements(),
    frontEnds: { isOf: () => false },
  })
  const admits = (remoteAddress: string, header?: string, isSecure = false): boolean => {
    const head = { host: 'ledger', get: (name: string) => (name === header ? '192.0.2.1' : undefined) }
    return gate.admitsTo({ head, remoteAddress, isSecure } as Exchange, { token: 'ledger', owner: 'ada' })
  }
  for (const address of ['127.0.0.1', '::ffff:127.0.0.8', '::1']) t.ok(admits(address), address)
  for (const address of ['192.0.2.1', '10.0.0.1', '::12']) t.notOk(admits(address), address)
  for (const header of ['x-forwarded-for', 'forwarded']) t.notOk(admits('127.0.0.1', header), header)
  t.notOk(admits('127.0.0.1', undefined, true), 'HTTPS')
})
