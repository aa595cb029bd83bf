import t from 'tap'
import { beginsLikeJson, ownerOfPath, readShared, readSharedPreflight } from '../src/pipeline/shared-paths.ts'
import { headOf } from './support/fake-exchange.ts'
import { serveTokens } from './support/service-backend.ts'
import { startTestRouter } from './support/started-router.ts'

const FORM = 'application/x-www-form-urlencoded'
const discoveryOf = (metadata: object) => ({ ok: true, value: { records: [{}], metadata } }) as never
const PLAIN = { discovery: discoveryOf({}), hasIdentityProvider: false }
const OWN = { discovery: discoveryOf({ 'own-paths': true }), hasIdentityProvider: false }

t.test('decides whether Waiter or the application handles a shared path', async t => {
  const rows: [
    story: string,
    method: string,
    path: string,
    type: string | undefined,
    host: typeof PLAIN,
    owner: string,
  ][] = [
    ['a form', 'POST', '/token', FORM, PLAIN, 'body'],
    ['a form with a character set', 'POST', '/token', `${FORM}; charset=utf-8`, PLAIN, 'body'],
    ['a form with files', 'POST', '/token', 'multipart/form-data; boundary=x', PLAIN, 'body'],
    ['JSON', 'POST', '/token', 'application/json', PLAIN, 'waiter'],
    ['a body without a type', 'POST', '/token', undefined, PLAIN, 'waiter'],
    ['a form for a token that is named', 'POST', '/token?token=other', FORM, PLAIN, 'waiter'],
    ['a form with another parameter', 'POST', '/token?tokens=x', FORM, PLAIN, 'body'],
    ['reading', 'GET', '/token', undefined, PLAIN, 'waiter'],
    ['writing by PUT', 'PUT', '/token', FORM, PLAIN, 'waiter'],
    ['a form elsewhere', 'POST', '/service-id', FORM, PLAIN, 'waiter'],
    ['own paths: reading', 'GET', '/token', undefined, OWN, 'application'],
    ['own paths: a token that is named', 'POST', '/token?token=other', 'application/json', OWN, 'application'],
    ['own paths: the id', 'GET', '/service-id', undefined, OWN, 'application'],
    ['own paths: the name', 'GET', '/app-name', undefined, OWN, 'application'],
    ['own paths: a login that comes back', 'GET', '/oidc/v1/callback', undefined, OWN, 'application'],
    [
      'a login that comes back to Waiter',
      'GET',
      '/oidc/v1/callback',
      undefined,
      { ...OWN, hasIdentityProvider: true },
      'waiter',
    ],
    [
      'a host that is no token',
      'POST',
      '/token',
      FORM,
      { ...PLAIN, discovery: { ok: true, value: { records: [] } } as never },
      'waiter',
    ],
  ]
  for (const [story, method, path, type, host, owner] of rows) {
    const head = headOf({ method, path, headers: type === undefined ? {} : { 'content-type': type } })
    t.equal(ownerOfPath(readShared(head, false), host), owner, story)
  }
  const form = headOf({ method: 'POST', path: '/token', headers: { 'content-type': FORM } })
  t.equal(ownerOfPath(readShared(form, true), PLAIN), 'waiter', 'a form with headers for Waiter')
})

t.test('classifies the request that a CORS preflight announces', async t => {
  const ownerOf = (method: string, headers: string): string => {
    const fields = { 'access-control-request-method': method, 'access-control-request-headers': headers }
    return ownerOfPath(readSharedPreflight(headOf({ method: 'OPTIONS', path: '/token', headers: fields })), PLAIN)
  }
  t.equal(ownerOf('POST', 'authorization'), 'body', 'a form, with the password of the page')
  t.equal(ownerOf('POST', 'Authorization, Content-Type'), 'waiter')
  t.equal(ownerOf('POST', 'x-waiter-token'), 'waiter')
  t.equal(ownerOf('DELETE', ''), 'waiter')
})

t.test('detects a body that begins like JSON', async t => {
  const octet = (text: string): number | undefined => Buffer.from(text)[0]
  for (const text of ['{"cmd"', '\n  {', ' {', '\uFEFF{']) t.ok(beginsLikeJson(octet(text), FORM), JSON.stringify(text))
  for (const text of ['username=a', '', '%7B=1', '=']) t.notOk(beginsLikeJson(octet(text), FORM), JSON.stringify(text))
  t.notOk(beginsLikeJson(octet('\r\n--x'), 'multipart/form-data; boundary=x'), 'a form may begin with an empty line')
})

t.test('an application logs its users in at /token; descriptions go to Waiter', async t => {
  const router = await startTestRouter(t)
  const description = { cmd: 'serve', cpus: 1, mem: 1, version: '1', 'run-as-user': 'alice' }
  const write = (path: string, host: string, body: unknown, type?: string) =>
    router.call({
      method: 'POST',
      path,
      headers: { host, ...(type === undefined ? {} : { 'content-type': type }) },
      body: typeof body === 'string' ? body : JSON.stringify(body),
    })
  for (const token of ['site', 'api'])
    await write(`/token?token=${token}`, 'localhost', { ...description, version: token })
  const ask = await serveTokens(t, router, ['site', 'api'])

  const login = await write('/token', 'site', 'username=johndoe&password=secret', FORM)
  t.match([login.status, login.text], [404, '/token'], 'the backend’s own answer')
  t.equal((await write('/token', 'site.localhost', 'username=a', FORM)).text, '/token')
  t.equal((await write('/token', 'site', '', FORM)).text, '/token', 'an empty form')
  for (const type of [undefined, 'application/json', FORM])
    t.match(await write('/token', 'site', { ...description, version: `as ${type}` }, type), {
      status: 200,
      text: /Successfully updated site/,
    })
  t.match(await write('/token', 'no-such-host', 'username=a', FORM), { status: 400, text: /Invalid JSON payload/ })
  t.match(await write('/token', 'localhost', 'username=a', FORM), { status: 400, text: /Invalid JSON payload/ })

  t.match((await router.call({ path: '/service-id', headers: { host: 'api' } })).text, /^waiter-service-/)
  await write('/token?token=api', 'localhost', { ...description, version: 'api', 'own-paths': true })
  for (const path of ['/service-id', '/app-name', '/oidc/v1/callback', '/token?token=api'])
    t.equal((await router.call({ path, headers: { host: 'api' } })).text, path.replace(/\?.*/, ''), path)
  t.match((await ask('api', { 'x-waiter-debug': '1' })).answer, { status: 404 })
  const byHeader = await router.call({ path: '/service-id', headers: { host: 'api', 'x-waiter-token': 'site' } })
  t.match(byHeader.text, /^waiter-service-/, 'a request that names a token is for Waiter')
  for (const path of ['/waiter-auth', '/.well-known/auth/expires-at'])
    t.equal((await router.call({ path, headers: { host: 'api' } })).status, 200, `${path} stays Waiter’s`)
})
