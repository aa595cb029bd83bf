import { once } from 'node:events'
import { connect } from 'node:http2'
import { createServicesConfig } from '@waiter/services'
import type { TestResponse } from '@waiter/testkit'
import t, { type Test } from 'tap'
import { findSignOfProxy } from '../src/gates/sign-of-proxy.ts'
import { oneUser, startTestRouter } from './support/started-router.ts'

const SHOP = 'shop.example.com'
const TOKEN = { cmd: 'serve', cpus: 1, mem: 1, version: '1', env: { KEY: 'the key of the shop' } }
const ON_THE_FLY = { 'x-waiter-cmd': 'id', 'x-waiter-cpus': '1', 'x-waiter-mem': '1', 'x-waiter-version': '1' }
const FORWARDED = { 'x-forwarded-for': '203.0.113.7' }
const REFUSED = { status: 403, text: /allow-remote-access: true/ }

async function start(t: Test, allowsRemoteAccess: boolean) {
  const router = await startTestRouter(t, {
    services: createServicesConfig({ waiterHostnames: ['localhost', '127.0.0.1', 'waiter.example.com'] }),
    authentication: oneUser(allowsRemoteAccess),
  })
  const write = (token: string, headers: Record<string, string> = {}) =>
    router.call({ method: 'POST', path: `/token?token=${token}`, headers, body: JSON.stringify(TOKEN) })
  const visit = (headers: Record<string, string>) =>
    router.call({ path: '/', headers: { 'x-waiter-queue-timeout': '1', ...headers } })
  for (const token of [SHOP, 'blog']) t.equal((await write(token)).status, 200)
  return { router, write, visit }
}

/** An admitted request waits for an instance, which never comes. */
const isAdmitted = ({ status, text }: TestResponse): boolean => status === 503 && /no instance available/.test(text)

t.test('recognises a proxy by the client that it names, or by the host that it keeps', async t => {
  const rows: [host: string, headers: Record<string, string>, sign: string | undefined][] = [
    ['localhost', {}, undefined],
    ['localhost.', {}, undefined],
    ['127.8.0.1', {}, undefined],
    ['[::1]', {}, undefined],
    ['', {}, undefined],
    ['shop', {}, undefined],
    ['shop.v2', {}, undefined],
    ['shop.localhost', {}, undefined],
    ['shop.127.0.0.1', {}, undefined],
    ['localhost', { 'x-forwarded-proto': 'https' }, undefined],
    ['localhost', { 'x-forwarded-host': 'localhost:3000' }, undefined],
    [SHOP, {}, 'host'],
    ['localhost.example.com', {}, 'host'],
    ['notlocalhost.example', {}, 'host'],
    ['203.0.113.7', {}, 'host'],
    ['[2001:db8::1]', {}, 'host'],
    ['the-machine', {}, 'host'],
    ['localhost', { 'x-forwarded-host': SHOP }, 'x-forwarded-host'],
    ['localhost', FORWARDED, 'x-forwarded-for'],
    ['localhost', { forwarded: 'for=203.0.113.7' }, 'forwarded'],
    ['shop', { 'x-real-ip': '203.0.113.7' }, 'x-real-ip'],
  ]
  const isWaiterHost = (host: string) => host === 'localhost' || host === 'the-machine'
  for (const [host, headers, sign] of rows)
    t.equal(findSignOfProxy({ host, get: name => headers[name] }, isWaiterHost), sign, JSON.stringify([host, headers]))
  const signOf = (httpVersion: string, connection?: string) =>
    findSignOfProxy({ host: '127.0.0.1', httpVersion, get: name => ({ connection })[name] }, isWaiterHost)
  t.equal(signOf('1.0', 'close'), 'connection', 'a bare proxy_pass of nginx')
  t.strictSame([signOf('1.0'), signOf('1.0', 'Keep-Alive'), signOf('1.1', 'close')], [undefined, undefined, undefined])
})

t.test('without logins, the clients of a proxy use services, and manage nothing', async t => {
  const { router, write, visit } = await start(t, false)
  for (const headers of [FORWARDED, { host: 'waiter.example.com' }]) {
    t.match(await write('theirs', headers), REFUSED)
    for (const path of ['/', '/tokens', '/apps', '/settings', '/metrics'])
      t.match(await router.call({ path, headers }), REFUSED, path)
    for (const named of [ON_THE_FLY, { 'x-waiter-token': `blog,${SHOP}` }])
      t.match(await visit({ ...headers, ...named }), REFUSED)
    t.match(await router.call({ path: '/service-id', headers: { ...headers, ...ON_THE_FLY } }), REFUSED)
    t.equal((await router.call({ path: '/status', headers })).status, 200, 'a load balancer may ask')
    t.ok(isAdmitted(await visit({ ...headers, 'x-waiter-token': 'blog' })), 'a proxy may choose a token')
  }
  for (const headers of [{ host: SHOP }, { host: 'blog', ...FORWARDED }]) {
    t.ok(isAdmitted(await visit(headers)))
    t.match(await visit({ ...headers, 'x-waiter-cmd': 'id' }), REFUSED)
    t.match(await write(SHOP, headers), REFUSED)
    for (const path of ['/token', '/waiter-ping']) t.match(await router.call({ path, headers }), REFUSED, path)
  }
  t.match(await router.call({ path: '/token', headers: { host: 'blog' } }), { status: 200, text: /key of the shop/ })
  t.ok(isAdmitted(await visit(ON_THE_FLY)), 'this machine may describe a service')
})

t.test("a proxy that passes on one site's name publishes no other token", async t => {
  const { visit } = await start(t, false)
  for (const headers of [{ host: SHOP }, { host: `${SHOP}.localhost`, ...FORWARDED }]) {
    t.match(await visit({ ...headers, 'x-waiter-token': 'blog' }), REFUSED)
    t.ok(isAdmitted(await visit({ ...headers, 'x-waiter-token': SHOP })), 'the header may repeat the token')
  }
  t.match(await visit({ host: 'nothing.internal', 'x-waiter-token': 'blog' }), REFUSED)
  t.ok(isAdmitted(await visit({ host: 'blog', 'x-waiter-token': SHOP })), 'this machine may name any token')
})

t.test('the clients of a proxy reach only the versions that have an open tag', async t => {
  const { router, visit } = await start(t, false)
  const setOpen = async (open: boolean) => {
    const call = { method: 'PUT', path: '/token-tags?token=blog&tag=next', body: JSON.stringify({ open }) }
    t.equal((await router.call(call)).status, 200)
  }
  const addresses = [
    { host: 'blog---next' },
    { host: 'blog', 'x-waiter-token': 'blog---next' },
    { host: 'blog', 'x-waiter-version': 'next' },
    { 'x-waiter-token': 'blog---next' },
  ]
  await setOpen(false)
  t.match(await router.call({ path: '/', headers: { ...addresses[0], ...FORWARDED } }), REFUSED, 'without any header')
  for (const address of addresses) {
    t.match(await visit({ ...address, ...FORWARDED }), REFUSED)
    t.ok(isAdmitted(await visit(address)), 'this machine may')
  }
  await setOpen(true)
  for (const address of addresses) t.ok(isAdmitted(await visit({ ...address, ...FORWARDED })))
})

t.test('the same holds for WebSockets and HTTP/2', async t => {
  const { router, visit } = await start(t, false)
  const upgrade = {
    connection: 'upgrade',
    upgrade: 'websocket',
    'sec-websocket-version': '13',
    'sec-websocket-key': 'dGhlIHNhbXBsZSBub25jZQ==',
  }
  t.match(await visit({ ...upgrade, ...FORWARDED, ...ON_THE_FLY }), REFUSED)
  const session = connect(`http://127.0.0.1:${router.port}`)
  t.teardown(() => session.destroy())
  const statusOf = (headers: Record<string, string>) =>
    new Promise((resolve, reject) =>
      session
        .request(headers)
        .on('response', answer => resolve(answer[':status']))
        .on('error', reject)
        .resume(),
    )
  t.equal(await statusOf({ ':path': '/tokens' }), 200)
  t.equal(await statusOf({ ':path': '/tokens', ':authority': 'waiter.example.com' }), 403)
  t.equal(await statusOf({ ':path': '/', ...FORWARDED, ...ON_THE_FLY }), 403)
})

t.test("without logins, the machine's other accounts use services, and manage nothing", async t => {
  let uid: number | undefined = 1000
  let lookups = 0
  const find = async () => {
    lookups += 1
    return uid
  }
  const router = await startTestRouter(t, { managingAccounts: { uids: [0, 1000], find }, hasPublicMetrics: true })
  const write = () => router.call({ method: 'POST', path: '/token?token=blog', body: JSON.stringify(TOKEN) })
  const visit = (headers: object) => router.call({ path: '/', headers: { 'x-waiter-queue-timeout': '1', ...headers } })
  t.equal((await write()).status, 200)
  t.ok(isAdmitted(await visit(ON_THE_FLY)))
  const refused = { status: 403, text: /allow-other-accounts: true/ }
  for (uid of [1001, undefined]) {
    t.match(await write(), refused)
    t.match(await visit(ON_THE_FLY), refused)
    t.match(await router.call({ path: '/token?token=blog' }), refused)
    t.match(await router.call({ path: '/waiter-ping', headers: ON_THE_FLY }), refused)
  }
  lookups = 0
  for (const headers of [{ host: 'blog' }, { 'x-waiter-token': 'blog' }]) t.ok(isAdmitted(await visit(headers)))
  for (const path of ['/status', '/metrics']) t.equal((await router.call({ path })).status, 200, path)
  t.equal(lookups, 0, 'visits and scrapes cost no lookup')
  const session = connect(`http://127.0.0.1:${router.port}`)
  t.teardown(() => session.destroy())
  for (uid of [undefined, 1000, 1001]) {
    const [answer] = await once(session.request({ ':path': '/tokens' }).resume(), 'response')
    t.equal(answer[':status'], uid === undefined ? 403 : 200)
  }
  t.equal(lookups, 2, 'a connection is judged only until its account is known')
})

t.test('allow-remote-access lets them manage Waiter', async t => {
  const { write, visit } = await start(t, true)
  t.equal((await write('theirs', { ...FORWARDED, host: 'waiter.example.com' })).status, 200)
  t.ok(isAdmitted(await visit({ ...FORWARDED, ...ON_THE_FLY })))
  t.ok(isAdmitted(await visit({ host: SHOP, 'x-waiter-token': 'blog' })))
})
