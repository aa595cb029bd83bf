import t from 'tap'
import type { Page, PageRequest } from '../src/http/ask-page.ts'
import { queryOnVersionHost } from '../src/request/version-host.ts'
import { AddressChecks, type AddressedRequest } from '../src/versions/address-checks.ts'

const address = { from: 'shop---v1.example.com', to: 'shop.example.com' }
type Application = (request: PageRequest & { readonly isOwn: boolean; readonly count: number }) => Partial<Page>

function world(application: Application, { env = {}, metadata = {} } = {}) {
  const [clock, asked] = [{ nowMs: 1 }, [] as PageRequest[]]
  const checks = new AddressChecks({
    askPage: async page => {
      const answer = application({ ...page, isOwn: page.authority === address.to, count: asked.push(page) })
      return { status: 200, headers: {}, body: '', ...answer }
    },
    isHttps: () => true,
    linesOf: () => 'authorization: Basic own\r\nx-forwarded-for: 192.0.2.1\r\nvia: 1.1 router\r\n',
    nowMs: () => clock.nowMs,
  })
  const requestOf = (path: string, method = 'GET') => {
    const head = { method, path, authority: address.from, has: () => method === 'POST' }
    const discovery = { records: [{ token: 'shop' }], version: { found: { id: 'id' } }, metadata }
    const parts = { exchange: { head }, descriptor: { discovery, effective: { env } }, runtime: {} }
    return { parts, address, slot: {} } as unknown as AddressedRequest
  }
  /** Returns the reach with which a request is sent, and waits for any check in the background. */
  const send = async (path = '/', status = 200, method = 'GET') => {
    const request = requestOf(path, method)
    await checks.prepare(request)
    const reach = checks.reachOf(request)
    checks.noteAnswer(request, status)
    await new Promise(setImmediate)
    return reach
  }
  return { send, clock, asked }
}

const linking: Application = ({ authority }) => ({ body: `<form action="https://${authority}/orders">` })

t.test('an application gets its address only as far as its answers show that it accepts it', async t => {
  const cases: Record<string, [expected: string, Application, path?: string]> = {
    'relative links': ['pages', () => ({ body: '<a href="/">' })],
    'a time and a nonce': ['pages', ({ count }) => ({ body: `at ${count}, ${'abcdefghijklmnop'.repeat(count)}` })],
    'absolute links': ['all', linking],
    'a redirect': ['all', ({ authority }) => ({ status: 302, headers: { location: `https://${authority}/login` } })],
    'links with another scheme': ['pages', ({ authority }) => ({ body: `http://${authority}/` })],
    'a fixed origin': ['pages', () => ({ body: `https://${address.to}/` })],
    'a list of origins': ['pages', page => (page.headers['origin'] ? { status: 500 } : linking(page))],
    'a list of hosts': ['none', ({ isOwn }) => ({ status: isOwn ? 200 : 400 })],
    'a list of hosts, and no front page': ['none', ({ isOwn }) => ({ status: isOwn ? 404 : 400 })],
    'a site for each host': ['none', ({ isOwn }) => ({ body: isOwn ? 'The shop' : 'Welcome' })],
    'a site for each first label': ['none', ({ authority = '' }) => ({ body: authority.split('.')[0]! })],
    'an API without a front page': ['all', page => (page.path === '/' ? { status: 404 } : linking(page)), '/v1/prices'],
    'an API for one host': ['none', ({ path, isOwn }) => ({ status: path !== '/' && isOwn ? 200 : 404 }), '/prices'],
    'a link that may work once': ['none', ({ path }) => ({ status: path === '/' ? 404 : 200 }), '/verify/a1b2c3d4'],
    'no answer': ['none', () => JSON.parse('')],
  }
  for (const [what, [expected, application, path]] of Object.entries(cases))
    t.equal(await world(application).send(path), expected, what)
  t.equal(await world(linking, { env: { ORIGIN: `https://${address.to}` } }).send(), 'pages', 'an origin in a setting')
})

t.test("a check has its caller's address, so that it does not pass for a local request", async t => {
  const { send, asked } = world(() => ({ status: 403 }))
  await send('/admin/reset', 403)
  t.strictSame(new Set(asked.map(({ headers }) => headers['x-forwarded-for'])), new Set(['192.0.2.1']))
})

t.test('the owner decides without a check', async t => {
  for (const [wish, expected] of Object.entries({ address: 'all', token: 'none' })) {
    const { send, asked } = world(linking, { metadata: { 'version-host': wish } })
    t.strictSame([await send('/', 403), asked], [expected, []])
  }
})

t.test('a refusal corrects the finding', async t => {
  const forms = world(linking)
  t.strictSame([await forms.send('/', 403, 'POST'), await forms.send()], ['all', 'pages'])
  const routes = world(({ path, isOwn }) => ({ status: path === '/' || (path === '/api' && isOwn) ? 200 : 404 }))
  const reaches = [await routes.send('/none', 404), await routes.send('/api', 404), await routes.send()]
  t.strictSame(reaches, ['pages', 'pages', 'none'])
  routes.clock.nowMs += 600_000
  t.strictSame([await routes.send(), await routes.send()], ['none', 'none'], 'the next check asks for that path')
})

t.test('checks are few, and are repeated later', async t => {
  let status = 404
  const { send, asked, clock } = world(() => ({ status }))
  await Promise.all([send(), send()])
  t.equal(asked.length, 2)
  t.has(asked[0]?.headers, { authorization: 'Basic own', via: '1.1 router', 'x-forwarded-host': address.to })
  for (let n = 0; n < 30; n++) await send(`/page${n}`)
  t.equal(asked.length, 16)
  status = 200
  clock.nowMs += 600_000
  t.equal(await send(), 'pages')
})

t.test("a login's callback moves to the address", async t => {
  const login = (host: string): string => `https://id.test/?redirect_uri=${encodeURIComponent(`https://${host}/back`)}`
  t.equal(queryOnVersionHost(login(address.to), address), login(address.from))
  t.equal(queryOnVersionHost(login(`${address.to}.other.test`), address), undefined)
})
