import { createSimpleEntitlements } from '@waiter/services'
import t from 'tap'
import { startTestRouter } from '../../../router/test/support/started-router.ts'
import { APP, postToken } from './support.ts'

const router = await startTestRouter(t)
const { call, json } = router
const post = (name: string, token: object) => postToken(router, name, token)
const HEADERS = Object.fromEntries(Object.entries(APP).map(([name, value]) => [`x-waiter-${name}`, String(value)]))

t.test('an administrator names other users only in admin mode, or if that is configured', async t => {
  const bobs = { ...APP, owner: 'bob', 'run-as-user': 'bob' }
  const typo = { ...APP, 'run-as-user': 'alcie' }
  const asBob = { path: '/service-id', headers: { ...HEADERS, 'x-waiter-run-as-user': 'bob' } }
  t.match(await post('own', typo), { status: 403, text: /user 'alice' cannot run as user 'alcie'.*update-mode=admin/s })
  await post('own', APP)
  t.equal((await post('own', typo)).status, 403)
  t.equal((await call(asBob)).status, 403)
  t.equal((await post('bobs', { cpus: 1, owner: 'bob' })).status, 403)
  t.equal((await post('bobs&update-mode=admin', bobs)).status, 200)
  t.equal((await post('bobs', { ...bobs, version: '2' })).status, 200, 'an existing token keeps its users')
  const entitlements = createSimpleEntitlements(['alice'], undefined, { administratorsActForOthers: true })
  const configured = await startTestRouter(t, { entitlements })
  t.equal((await postToken(configured, 'bobs', bobs)).status, 200)
  t.equal((await configured.call(asBob)).status, 200)
})

t.test('a token with capitals is read, deleted and cleaned up by its host', async t => {
  await post('cls-UPper.x', APP)
  const statusOf = async (method: string, query = '', headers = {}) =>
    (await call({ method, path: `/token${query}`, headers: { host: 'cls-UPper.x:80', ...headers } })).status
  const hardDelete = (etag: string) => statusOf('DELETE', '?hard-delete=true', { 'if-match': etag })
  t.equal(await statusOf('GET'), 200)
  t.equal(await hardDelete(''), 412, 'a live token needs its etag')
  t.equal(await statusOf('DELETE'), 200)
  t.strictSame([await statusOf('GET'), await statusOf('GET', '?include=deleted')], [404, 200])
  t.strictSame([await hardDelete('E-wrong'), await hardDelete(''), await hardDelete('')], [412, 200, 404])
})

t.test('x-waiter-authentication is a parameter only at /service-id', async t => {
  const ask = (path: string, value: string) => call({ path, headers: { ...HEADERS, 'x-waiter-authentication': value } })
  const [standard, disabled] = [await ask('/service-id', 'standard'), await ask('/service-id', 'disabled')]
  t.strictSame([standard.status, disabled.status], [200, 200])
  t.not(standard.text, disabled.text)
  t.match(await ask('/service-id', 'other'), { status: 400, text: /disabled.*standard|standard.*disabled/ })
  for (const path of ['/', '/waiter-ping']) t.equal((await ask(path, 'standard')).status, 400, path)
  const stranger = { 'x-waiter-token': `^SERVICE-ID#${disabled.text}`, authorization: 'SingleUser unauthorized' }
  t.equal((await call({ headers: stranger })).status, 401, 'the id does not turn authentication off')
})

t.test('listings accept blank filters, nested parameters and force', async t => {
  await post('says', { name: 'listed', 'permitted-user': '*', env: { A: '1', B: '2', C: '3' } })
  await post('silent', { name: 'listed' })
  const list = (query: string): Promise<{ token: string; parameters: object }[]> =>
    json({ path: `/tokens?name=listed&${query}` })
  const names = async (query: string) => (await list(query)).map(({ token }) => token)
  t.strictSame(await names('permitted-user='), ['silent'])
  t.strictSame(await names('permitted-user=&permitted-user=*'), ['says', 'silent'])
  t.strictSame(await names('env.A='), ['silent'])
  const shown = (await list('parameters=env.A&parameters=env.B')).map(({ parameters }) => parameters)
  t.strictSame(shown, [{ env: { A: '1', B: '2' }, 'env.A': '1', 'env.B': '2' }, {}])
  t.strictSame(await json({ path: '/apps?force=false' }), [])
})

t.test('a token may leave ports to the request', async t => {
  const token = { ...APP, 'health-check-port-index': 1, 'liveness-check-port-index': 1 }
  t.match(await post('ports', token), { status: 200, text: /does not work alone/ })
  t.equal((await post('ports', { ...token, ports: 1 })).status, 400)
  t.equal((await call({ path: '/service-id', headers: { host: 'ports' } })).status, 400)
  t.equal((await call({ path: '/service-id', headers: { host: 'ports', 'x-waiter-ports': '2' } })).status, 200)
})

t.test('a bad value is reported together with a bad key', async t => {
  t.match((await post('bad', { cpus: -1, colour: 1 })).text, /Unsupported key.*Validation failed.*cpus/s)
  t.match((await post('bad', { cpus: -1, root: 'x' })).text, /Cannot modify root.*Validation failed.*cpus/s)
})

t.test('a body is decoded correctly or refused', async t => {
  const text = '{\r\n"cmd": "echo Grüß"}'
  t.match(await post('text', Buffer.from(text, 'latin1')), { status: 400, text: /line 2, column 16 is not UTF-8/ })
  t.equal((await post('text', Buffer.from(text, 'utf16le'))).status, 400)
  t.equal((await call({ path: '/token?token=text' })).status, 404)
  for (const encoding of ['utf8', 'utf16le'] as const) {
    await post(encoding, Buffer.from(`\uFEFF${text}`, encoding))
    t.equal((await json({ path: `/token?token=${encoding}` })).cmd, 'echo Grüß', encoding)
  }
  const report = await call({ method: 'POST', path: '/metrics/external', body: Buffer.from(text, 'latin1') })
  t.match(report, { status: 400, text: /line 2, column 16/ })
})
