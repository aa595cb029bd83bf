import { createSealedBox } from '@waiter/auth'
import type { Exchange } from '@waiter/proxy'
import { splitCookieName } from '@waiter/services'
import t from 'tap'
import { SERVICE_HOPS_MAX } from '../src/gates/request-loops.ts'
import { FrontEnds, HOP_HEADER } from '../src/routes/front-ends.ts'
import { authenticateByName } from './support/api-keys.ts'
import { AsyncBackend } from './support/async-backend.ts'
import { type Seen, serveTokens } from './support/service-backend.ts'
import { startTestRouter } from './support/started-router.ts'

const OPEN = { cmd: 'serve', cpus: 1, mem: 1, 'permitted-user': '*', authentication: 'disabled' }
const TOKENS = {
  shop: { 'traffic-split': { percent: 100, sticky: 'cookie' } },
  api: { internal: true },
  cart: { affinity: 'cookie' },
  secure: { 'https-redirect': true },
  foreign: { 'run-as-user': 'eve' },
}

/** Starts a router with logins, which trusts no proxy on this machine. */
async function start(t: Parameters<typeof startTestRouter>[0] & Parameters<typeof serveTokens>[0], proxy = '10.0.0.9') {
  const router = await startTestRouter(t, {
    authentication: authenticateByName(['ada', 'eve']),
    trustedProxies: [proxy],
  })
  for (const [token, more] of Object.entries(TOKENS)) {
    const description = { ...OPEN, version: token, 'run-as-user': 'ada', ...more }
    const headers = { authorization: `Bearer ${description['run-as-user']}` }
    await router.call({ method: 'POST', path: `/token?token=${token}`, headers, body: JSON.stringify(description) })
  }
  const backend = new AsyncBackend()
  const hosts = Object.keys(TOKENS).filter(token => token !== 'secure')
  const ask = await serveTokens(t, router, hosts, { authorization: 'Bearer ada' }, backend)
  /** Sends a request as the service does that has got these headers. */
  const passOn = ({ headers }: Seen, host: string, more = {}): Promise<Seen> =>
    ask(host, { ...headers, host, ...more } as never)
  return { router, backend, ask, passOn }
}

t.test('a request that a front end passes on is treated as the first one', async t => {
  const { router, ask, passOn } = await start(t)
  const page = { origin: 'http://shop', 'x-cid': 'the-id', traceparent: 'the-trace', 'x-waiter-total-timeout': '90000' }
  const first = await ask('shop', page)
  const { headers } = await passOn(first, 'api')
  t.match(headers, {
    origin: 'http://shop',
    'x-cid': 'the-id',
    traceparent: 'the-trace',
    'x-waiter-total-timeout': /^\d+$/,
  })
  t.strictSame([headers?.['x-forwarded-for'], headers?.['x-forwarded-host']], ['127.0.0.1', 'shop'])
  t.not(headers?.[HOP_HEADER], first.headers?.[HOP_HEADER], 'a callee cannot pass for its caller')
  const followedLink = await ask('shop', { 'sec-fetch-site': 'cross-site', 'x-waiter-total-timeout': '90000' })
  t.ok((await passOn(followedLink, 'api')).headers, 'a link on another site leads to the callee')
  const plain = { ...(await ask('shop')).headers, host: 'api', 'content-type': 'application/x-www-form-urlencoded' }
  t.equal((await router.call({ method: 'POST', path: '/token', headers: plain as never, body: 'a=1' })).text, '/token')
  const overTls = { 'x-forwarded-proto': 'https', 'x-waiter-queue-timeout': '1' }
  t.equal((await passOn(first, 'secure', overTls)).answer.status, 503, 'it is not sent to HTTPS again')
  t.equal((await ask('secure', overTls)).answer.status, 301)
})

t.test('nobody else passes for a front end', async t => {
  const { ask, passOn } = await start(t)
  const first = await ask('shop', { origin: 'http://shop' })
  const forged = { [HOP_HEADER]: `${first.headers?.[HOP_HEADER]}`.slice(0, -2) }
  t.equal((await passOn(first, 'api', forged)).answer.status, 404)
  t.equal((await passOn(first, 'cart', forged)).answer.status, 403)
  const throughProxy = { 'x-forwarded-for': '127.0.0.1, 192.0.2.7' }
  t.equal(
    (await passOn(first, 'api', throughProxy)).answer.status,
    404,
    'a client of a local proxy with a leaked value',
  )
  const ofEve = await ask('foreign')
  t.equal((await passOn(ofEve, 'api')).answer.status, 404, 'the service of another user')
  const claimed = await passOn(ofEve, 'cart', { 'x-forwarded-host': 'bank.example' })
  t.equal(claimed.headers?.['x-forwarded-host'], 'cart')
})

t.test('the address of a client behind a trusted proxy survives two front ends', async t => {
  const { ask, passOn } = await start(t, '127.0.0.1')
  const first = await ask('shop', { 'x-forwarded-for': '192.0.2.7' })
  const third = await passOn(await passOn(first, 'cart'), 'api')
  t.equal(third.headers?.['x-forwarded-for'], '192.0.2.7, 127.0.0.1')
})

t.test('a front end counts only from where callers inside connect', async t => {
  const box = createSealedBox({ secrets: ['secret'], clusterName: 'waiter', purpose: 'test', charsMax: 1_000 })
  const rows = [
    [undefined, { remoteAddress: '127.0.0.1' }, true],
    [undefined, { remoteAddress: '127.0.0.1', isSecure: true }, false],
    [undefined, { remoteAddress: '10.0.0.1' }, false],
    [9091, { remoteAddress: '10.0.0.1', localPort: 9091 }, true],
    [9091, { remoteAddress: '127.0.0.1', localPort: 9080 }, false],
  ] as const
  const secret = new FrontEnds(box, () => undefined).seal({ serviceId: 'shop-1', user: 'ada', isAfterLoopback: false })
  const head = { get: (name: string) => (name === HOP_HEADER ? secret : '192.0.2.7') }
  for (const [insidePort, connection, counts] of rows)
    t.equal(new FrontEnds(box, () => insidePort).isOf('ada', { head, ...connection } as Exchange), counts)
})

t.test('a service gets and sets the routing cookies of other tokens, and no other cookie of Waiter', async t => {
  const { backend, ask } = await start(t)
  const session = (await ask('cart')).answer.headers['set-cookie']![0]!.replace(/=.*/, '=old')
  const split = `${splitCookieName('shop')}=7`
  const cookies = ['x-waiter-auth=login', session, split, 'a=1']
  backend.pages.set('/', { status: 200, cookies })
  for (const [host, visible] of [
    ['shop', [session, 'a=1']],
    ['cart', [split, 'a=1']],
    ['api', [session, split, 'a=1']],
  ] as const) {
    const { headers, answer } = await ask(host, { cookie: cookies.join('; ') })
    t.equal(headers?.cookie, visible.join('; '), host)
    const set = answer.headers['set-cookie']!.filter(line => cookies.includes(line))
    t.strictSame(set, visible, host)
  }
})

t.test('a service may call itself, but a loop ends with 508 and its cause', async t => {
  const { ask, passOn } = await start(t)
  for (const [next, cause] of [
    ['shop', /first Host, shop, which leads back/],
    ['cart', /The service at cart passes it on/],
  ] as const) {
    let seen = await ask('shop')
    let rounds = 0
    for (; seen.headers !== undefined && rounds < 100; rounds++) seen = await passOn(seen, next)
    t.equal(rounds, SERVICE_HOPS_MAX)
    t.match(seen.answer, { status: 508, text: cause })
  }
  t.ok((await ask('shop', { via: Array(20).fill('1.1 cdn').join(', ') })).headers, 'other proxies do not count')
})
