import t from 'tap'
import { exampleView, startTestRouter } from '../../../router/test/support/started-router.ts'
import { APP, as, postToken, TWO_USERS } from './support.ts'

const SECRET = 'hunter2'
const ID = 'waiter-service-hello'
const TIME = '2023-11-14T22:13:20.900Z'
const REPORT = { 'updated-at': TIME, metrics: { 'active-request-count': 2 }, note: SECRET }

const router = await startTestRouter(t, TWO_USERS)
const get = (path: string, user = 'alice') => router.json({ path, headers: as(user) })
const stateOf = async (path: string, user = 'alice') => (await get(`/state/${path}`, user)).state
const report = (metrics?: object) =>
  router.call({
    method: 'POST',
    path: '/metrics/external',
    headers: as('alice'),
    body: JSON.stringify({ cluster: 'waiter', 'service-metrics': metrics }),
  })

const env = { PASSWORD: SECRET }
const { etag } = (await postToken(router, 'hello', { ...APP, env })).headers
const view = exampleView(ID)
const definition = { id: ID, core: { ...view.definition.core, env }, effective: { ...view.definition.effective, env } }
const problem = { key: 'bad-startup-command', message: 'No', details: { stderr: [SECRET], stdout: [SECRET] } }
const summary = { ...view.summary, startOutput: SECRET, problem }
const instances = view.instances.map(record => ({ ...record, stderrTail: SECRET }))
const running = { ...view, definition, summary, instances, externalMetrics: router.link.externalRows }
router.router.table.applyAssignment({ isFull: true, upserts: [{ definition, summary, leases: [] }], removals: [] })
t.beforeEach(() => {
  router.link.services = [running]
})
await report({ [ID]: { [`${ID}.1`]: REPORT } })

t.test('the state of a service lists unhealthy instances, and exists for any id', async t => {
  const listed = (await stateOf(ID))['responder-state']['id->instance']
  t.strictSame(Object.keys(listed), [`${ID}.1`, `${ID}.2`])
  t.equal(listed[`${ID}.2`]['healthy?'], false)
  t.hasStrict(await stateOf(`waiter-service-unknown-${'0'.repeat(32)}`), {
    'autoscaler-state': null,
    'service-maintainer-state': { 'maintainer-chan-available': false },
  })
  t.strictSame(await stateOf('statsd'), {})
})

t.test('token-watch-maintainer', async t => {
  const state = await stateOf('token-watch-maintainer')
  t.strictSame(Object.keys(state), ['last-update-time', 'synced?', 'token-count', 'watch-count'])
  t.strictSame([state['synced?'], state['token-count']], [true, (await stateOf('kv-store')).cache.count])
  const [entry] = await get('/tokens?include=metadata')
  const hello = { ...entry, 'last-update-time': Date.parse(entry['last-update-time']) }
  t.strictSame((await stateOf('token-watch-maintainer?include=token-%3Eindex'))['token->index'], { hello })
})

t.test('instance-tracker', async t => {
  const plain = await stateOf('instance-tracker')
  t.strictSame(Object.keys(plain), ['last-update-time', 'watch-count', 'supported-include-params'])
  const all = await stateOf(`instance-tracker?include=${plain['supported-include-params']}&include=id->failed-date`)
  t.strictSame(Object.keys(all['id->healthy-instance']), [`${ID}.1`])
  t.strictSame(Object.keys(all['id->failed-instance']), [`${ID}.3`])
  t.match(all['instance-failure-handler'], {
    type: String,
    'last-error-time': TIME,
    'id->failed-date': { [`${ID}.3`]: TIME },
  })
})

t.test('external metrics', async t => {
  t.equal((await report()).text, '{"no-op":true}')
  const bareDate = await report({ s1: { i1: { ...REPORT, 'updated-at': '2023-11-14' } } })
  t.match(bareDate, { status: 400, text: "Invalid 's1.i1.updated-at' field" })
  const shownTo = async (user: string) => (await stateOf('router-metrics', user))['external-metrics']
  t.strictSame(await shownTo('alice'), { [ID]: { [`${ID}.1`]: REPORT } })
  t.strictSame(await shownTo('bob'), { [ID]: { [`${ID}.1`]: { 'updated-at': TIME, metrics: REPORT.metrics } } })
})

t.test("no page of /state shows another user's env, output or reports", async t => {
  const { paths } = await get('/openapi.json')
  const pagesWithSecret = async (user: string): Promise<string[]> => {
    const found: string[] = []
    for (const name of [ID, ...Object.keys((await get('/state')).details)]) {
      const included = paths[`/state/${name}`]?.get.parameters[0].schema.items.enum ?? []
      if (JSON.stringify(await stateOf(`${name}?include=${included}`, user)).includes(SECRET)) found.push(name)
    }
    return found
  }
  t.strictSame(await pagesWithSecret('alice'), [ID, 'instance-tracker', 'maintainer', 'router-metrics'])
  t.strictSame(await pagesWithSecret('bob'), [])
})

t.test('a service has its tokens before it runs, after its deletion, and after a start by id', async t => {
  const id = (await router.call({ path: '/service-id', headers: { host: 'hello', ...as('alice') } })).text
  const sources = [{ token: 'hello', version: String(etag) }]
  const expected = { 'current-for-tokens': ['hello'], references: [{ token: { sources } }], 'source-tokens': [sources] }
  t.hasStrict(await get(`/apps/${id}?include=references`), expected)
  const raw = [{ token: `^SERVICE-ID#${ID}`, version: '' }]
  router.link.services = [{ ...view, summary: { ...view.summary, sourceTokens: [] }, otherReferences: [raw, sources] }]
  t.hasStrict(await get('/apps?token=hello&include=references'), [expected])
  t.equal((await router.call({ method: 'DELETE', path: `/apps/${ID}?force=true`, headers: as('alice') })).status, 200)
  router.link.services = []
  t.hasStrict(await get(`/apps/${ID}`), { status: 'Inactive', 'source-tokens': [sources, raw] })
})
