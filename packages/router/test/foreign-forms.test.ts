import type { CorsPolicy } from '@waiter/services'
import type { TestResponse } from '@waiter/testkit'
import t, { type Test } from 'tap'
import { serveTokens } from './support/service-backend.ts'
import { type StartedRouter, startTestRouter } from './support/started-router.ts'

const LOGIN = 'https://login.example'
const RULES = [{ 'origin-regex': 'https://login\\.example', 'target-path-regex': '/acs', methods: ['POST'] }]
const DESCRIPTION = { cmd: 'serve', cpus: 1, mem: 1, 'run-as-user': 'alice', 'permitted-user': '*' }
const TOKENS = {
  ruled: { 'cors-rules': RULES },
  plain: {},
  open: { authentication: 'disabled' },
  public: { authentication: 'disabled', 'cors-rules': RULES },
  confirmed: { 'cors-rules': [...RULES, { ...RULES[0], credentials: true }] },
}

/** What browsers send with a form that a page of another site posts by going to it. */
const FORM = {
  origin: LOGIN,
  'content-type': 'application/x-www-form-urlencoded',
  'sec-fetch-site': 'cross-site',
  'sec-fetch-mode': 'navigate',
  'sec-fetch-dest': 'document',
}

async function start(t: Test, policy: CorsPolicy): Promise<StartedRouter> {
  const router = await startTestRouter(t, { cors: { policy, exposedHeaders: [], maxAgeSecs: 9 } })
  for (const [token, more] of Object.entries(TOKENS)) {
    const body = JSON.stringify({ ...DESCRIPTION, version: token, ...more })
    await router.call({ method: 'POST', path: `/token?token=${token}`, body })
  }
  return router
}

const post = (
  router: StartedRouter,
  host: string,
  headers: Record<string, string>,
  path = '/acs',
): Promise<TestResponse> =>
  router.call({ method: 'POST', path, headers: { host, 'x-waiter-queue-timeout': '1', ...headers }, body: 'a=1' })

/** A request that got through all gates waits for an instance, which never comes. */
const isAdmitted = ({ status, text }: TestResponse): boolean =>
  status === 503 && /no instance available to handle request/.test(text)

const patterns: CorsPolicy = { kind: 'patterns', allowedOrigins: [] }

t.test('a form post that navigates from another site', async t => {
  const { 'sec-fetch-site': _, 'sec-fetch-mode': __, 'sec-fetch-dest': ___, ...plainHttp } = FORM
  const rows: [story: string, host: string, headers: Record<string, string>, path: string, isAllowed: boolean][] = [
    ['by a rule', 'ruled', FORM, '/acs', true],
    ['over plain http, where browsers tell less', 'ruled', plainHttp, '/acs', true],
    ['as multipart', 'ruled', { ...FORM, 'content-type': 'multipart/form-data; boundary=x' }, '/acs', true],
    ['to another path', 'ruled', FORM, '/pay', false],
    ['from another origin', 'ruled', { ...FORM, origin: 'https://evil.example' }, '/acs', false],
    ['from a page without an origin', 'ruled', { ...FORM, origin: 'null' }, '/acs', false],
    ['by a script', 'ruled', { ...FORM, 'sec-fetch-mode': 'no-cors' }, '/acs', false],
    ['something else than a form', 'ruled', { ...FORM, 'content-type': 'text/plain' }, '/acs', false],
    ['without a rule', 'plain', FORM, '/acs', false],
    ['to a service that is open to anybody', 'open', FORM, '/acs', true],
    ['to that one, by a script', 'open', { ...FORM, 'sec-fetch-mode': 'cors' }, '/acs', false],
  ]
  for (const policy of [patterns, { kind: 'token-parameter' } as const]) {
    const router = await start(t, policy)
    for (const [story, host, headers, path, isAllowed] of rows) {
      // In this mode a rule allows scripts, too.
      const isRuled =
        policy.kind === 'token-parameter' && host === 'ruled' && path === '/acs' && headers.origin === LOGIN
      const answer = await post(router, host, headers, path)
      t.equal(isAdmitted(answer), isAllowed || isRuled, `${policy.kind}: ${story}`)
      t.equal(answer.headers.vary, 'origin')
      if (!isRuled) t.notOk('access-control-allow-origin' in answer.headers, 'the page cannot read the answer')
    }
    t.match(await post(router, 'localhost', FORM, '/token'), { status: 403 }, 'never the API')
  }
  const strict = await start(t, { kind: 'deny-all' })
  for (const host of Object.keys(TOKENS)) t.match(await post(strict, host, FORM), { status: 403 }, host)
})

t.test('a rule lets a page read as its visitor only with credentials: true', async t => {
  const router = await start(t, patterns)
  const script = { ...FORM, 'sec-fetch-mode': 'cors' }
  const rows = [
    ['public', script, 'anonymous'],
    ['public', { ...script, authorization: 'Bearer of-the-page' }, 'anonymous'],
    ['public', { ...script, cookie: 'session=1' }, 'refused'],
    ['ruled', script, 'refused'],
    ['confirmed', { ...script, cookie: 'session=1' }, 'as the visitor'],
    ['confirmed', { ...script, origin: 'https://evil.example' }, 'refused'],
  ] as const
  const rightsOf = ({ status, headers }: TestResponse): string => {
    if (status === 403) return 'refused'
    t.equal(headers['access-control-allow-origin'], LOGIN)
    return headers['access-control-allow-credentials'] === 'true' ? 'as the visitor' : 'anonymous'
  }
  for (const [host, headers, rights] of rows) {
    t.equal(rightsOf(await post(router, host, headers)), rights, `${host}: ${rights}`)
    const preflight = { host, ...headers, 'access-control-request-method': 'POST' }
    t.equal(rightsOf(await router.call({ method: 'OPTIONS', path: '/acs', headers: preflight })), rights)
  }
  const rules = [{ 'origin-regex': 'https://login\\.example' }]
  const body = JSON.stringify({ ...DESCRIPTION, version: '1', authentication: 'disabled', 'cors-rules': rules })
  await router.call({ method: 'POST', path: '/token?token=chat', body })
  const upgrade = {
    host: 'chat',
    origin: LOGIN,
    connection: 'upgrade',
    upgrade: 'websocket',
    'x-waiter-queue-timeout': '1',
  }
  t.ok(isAdmitted(await router.call({ headers: upgrade })))
  for (const login of [{ cookie: 'session=1' }, { authorization: 'Basic YTpi' }])
    t.equal((await router.call({ headers: { ...upgrade, ...login } })).status, 403, 'a WebSocket with a login')
})

t.test('the rejection says how to allow the request', async t => {
  const detailsOf = async (router: StartedRouter, headers: Record<string, string>) =>
    JSON.parse((await post(router, 'plain', { accept: 'application/json', ...headers })).text)['waiter-error'].details
  const script = { ...FORM, 'sec-fetch-mode': 'cors' }
  const byPattern = await start(t, patterns)
  const { advice, rule } = await detailsOf(byPattern, FORM)
  t.match(advice, /cors-rules of the token/)
  t.strictSame(rule, RULES[0])
  t.strictSame((await detailsOf(byPattern, script)).rule, { ...RULES[0], credentials: true })
  t.match(await detailsOf(await start(t, { kind: 'token-parameter' }), script), { rule: RULES[0] })
  t.notOk('advice' in (await detailsOf(await start(t, { kind: 'deny-all' }), FORM)))

  const token = { ...DESCRIPTION, version: 'plain', 'cors-rules': [rule] }
  await byPattern.call({ method: 'POST', path: '/token?token=plain', body: JSON.stringify(token) })
  t.ok(isAdmitted(await post(byPattern, 'plain', FORM)), 'and it does')
})

t.test('a page’s own form, when the page sends no referrer', async t => {
  const router = await start(t, patterns)
  const own = { ...FORM, origin: 'null', 'sec-fetch-site': 'same-origin' }
  const answer = await post(router, 'plain', own, '/save')
  t.ok(isAdmitted(answer))
  t.notOk('access-control-allow-origin' in answer.headers, 'any page may have the origin null')
  t.match(await post(router, 'plain', { ...own, 'sec-fetch-site': 'same-site' }, '/save'), { status: 403 })
  t.match(await post(router, 'localhost', own, '/token?token=plain'), { status: 403 }, 'the API believes no such page')
})

t.test(
  'every response that may depend on the origin has a vary header, even for requests without an origin',
  async t => {
    const router = await start(t, { kind: 'patterns', allowedOrigins: [LOGIN] })
    const ask = await serveTokens(t, router, ['plain'])
    t.equal((await ask('plain')).answer.headers.vary, 'origin')
    t.match((await ask('plain', { origin: LOGIN })).answer.headers, {
      vary: 'origin',
      'access-control-allow-origin': LOGIN,
    })
    for (const path of ['/apps', '/status', '/no-such-path', '/token?token=plain', '/waiter-auth'])
      t.match((await router.call({ path })).headers.vary, /^origin\b/, path)
    const preflight = { origin: LOGIN, 'access-control-request-method': 'GET', host: 'plain' }
    t.equal((await router.call({ method: 'OPTIONS', headers: preflight })).headers.vary, 'origin')
  },
)
