// Tokens as objects. The test runs a Waiter of its own, because it ends the leader.
import { hash } from 'node:crypto'
import { fileURLToPath } from 'node:url'
import { OBJECT_API_VERSION, OBJECT_KIND } from '@waiter/services'
import { eventually, startWaiter } from '@waiter/testkit'
import t from 'tap'
import { SKIPS_LONG_TESTS } from '../support/long-tests.ts'
import { TEST_MS_MAX } from '../support/time-limit.ts'
import { startApiProxy } from './api-proxy.ts'
import { apply, createNamespace, get, grantIn, IMAGES, kubectl } from './fixture.ts'

const MANY = SKIPS_LONG_TESTS ? 20 : 500
const WAIT = { everyMs: 500, timeoutMs: 120_000 }
const DEFINITION = fileURLToPath(new URL('../../deploy/helm/waiter/crds/waitertokens.yaml', import.meta.url))
const SERVER = `exec node -e 'require("http").createServer((_, response) => response.end(process.env.WORD + process.env.SAID)).listen(8080); process.on("SIGTERM", process.exit)'`
const SPEC = { image: IMAGES.shell, cpus: 0.01, mem: 128, cmd: SERVER, secrets: [{ name: 'words' }] }

t.setTimeout(TEST_MS_MAX)
await kubectl(['apply', '--server-side', '--force-conflicts', `--filename=${DEFINITION}`])
await kubectl(['wait', '--for=condition=Established', `--filename=${DEFINITION}`])
const stack = new AsyncDisposableStack()
t.teardown(() => stack.disposeAsync())
const create = async (prefix: string): Promise<string> => stack.use(await createNamespace(prefix)).name
const [services, team, unlisted] = await Promise.all([create('objects-all'), create('objects'), create('objects-no')])
await apply(
  { apiVersion: 'v1', kind: 'ServiceAccount', metadata: { name: 'waiter', namespace: services } },
  { apiVersion: 'v1', kind: 'Secret', metadata: { name: 'words', namespace: team }, stringData: { WORD: 'secret ' } },
  ...[services, team, unlisted].flatMap(namespace => grantIn(namespace, services)),
)
const proxy = stack.use(await startApiProxy(services, 'waiter'))
const kubernetes = { kubeconfig: proxy.kubeconfig, namespace: services, 'object-namespaces': [team, services] }
const keys = ['admin', 'alice'].map(user => ({ user, sha256: hash('sha256', keyOf(user)) }))
const waiter = stack.use(
  await startWaiter({
    config: {
      'authenticator-config': { kind: 'api-keys', 'api-keys': { keys } },
      'entitlement-config': { simple: { administrators: ['admin'] } },
      'scheduler-config': { kind: 'kubernetes', kubernetes },
    },
  }),
)
const shop = `shop.${team}`

await t.test(
  'an object is ready while it is idle, and a request starts it with the Secret of its namespace',
  async t => {
    const spec = { ...SPEC, version: 'one', env: { SAID: 'one' } }
    await apply(...[unlisted, services, team].map(namespace => objectOf('shop', spec, namespace)))
    await waitFor('shop', 'condition=Ready')
    const row = (await inTeam('get', 'wt', 'shop', '--no-headers')).split(/\s+/).slice(0, 6)
    t.strictSame(row, ['shop', `http://${shop}/`, 'one', '0', 'True', 'Idle'])
    t.equal((await call('alice', 'GET', '/', { 'x-waiter-token': shop })).text, 'secret one')
    t.equal((await get(`--namespace=${team}`, 'pods', '--selector=waiter/object=shop')).items.length, 1)
    for (const namespace of [unlisted, services]) t.equal(await hasToken(`shop.${namespace}`), false, namespace)
    const { status } = await get(`--namespace=${unlisted}`, 'wt', 'shop')
    t.match(status.conditions, [{ type: 'Ready', status: 'Unknown', reason: 'NotSeen', message: /objectNamespaces/ }])
    t.match(await kubectl(['explain', 'waitertoken.spec.concurrency-level']), /How many requests/)
  },
)

await t.test('the API changes nothing, and lends the rights of the namespace to nobody', async t => {
  const body = { image: IMAGES.shell, cpus: 0.01, mem: 128, version: 'api' }
  const writes = [
    ['POST', `/token?token=${shop}`, body],
    ['POST', `/token?token=${shop}&update-mode=admin`, body],
    ['DELETE', `/token?token=${shop}`],
    ['DELETE', `/token?token=${shop}&hard-delete=true`],
    ['POST', `/token-rollback?token=${shop}`],
    ['POST', `/token-secrets?token=${shop}`, { set: [{ name: 'A', value: 'b' }] }],
  ] as const
  for (const [method, path, json] of writes) {
    const { status, text } = await call('admin', method, path, {}, json)
    t.strictSame([status, text.includes(`WaiterToken ${team}/shop`)], [409, true], `${method} ${path}`)
  }
  const user = `namespace ${team}`
  t.equal((await call('admin', 'POST', '/token?token=mine', {}, { ...body, 'run-as-user': user })).status, 403)
  t.equal((await call('admin', 'GET', '/', { 'x-waiter-token': shop, 'x-waiter-cmd': 'true' })).status, 400)
  t.match((await call('admin', 'GET', `/token?token=${shop}`)).text, `"owner":"${user}"`)
})

await t.test('Ready follows an update without a request, and a bad version names the one that serves', async t => {
  await apply(objectOf('shop', { ...SPEC, version: 'two', env: { SAID: 'two' } }))
  await waitFor('shop', 'condition=Ready')
  t.equal((await call('alice', 'GET', '/', { 'x-waiter-token': shop })).text, 'secret two')
  await apply(objectOf('shop', { ...SPEC, version: 'bad', cmd: 'echo no database; exit 3' }))
  await waitFor('shop', 'jsonpath={.status.conditions[0].reason}=Withdrawn')
  const { status } = await get(`--namespace=${team}`, 'wt', 'shop')
  t.strictSame([status.observedGeneration, status.servingVersion, status.conditions[0].status], [3, 'two', 'False'])
  t.match(status.conditions[0].message, /^Version bad was withdrawn\. .*3.* Version two still serves\.$/)
  t.equal((await call('alice', 'GET', '/', { 'x-waiter-token': shop })).text, 'secret two')
  await inTeam('annotate', 'wt/shop', 'waiter/show-output=true')
  const shows = (text: RegExp, ...args: string[]) =>
    eventually(async () => text.test(await inTeam(...args)) || undefined, `kubectl to show ${text}`, WAIT)
  await shows(/<==\nno database$/m, 'get', 'wt/shop', '--output=jsonpath={.status.output}')
  await shows(/Warning +Withdrawn .* waiter +Version bad was withdrawn/, 'describe', 'wt/shop')
})

await t.test('an object that is created again starts afresh', async t => {
  await kubectl(['replace', '--force', '--filename=-'], { input: JSON.stringify(objectOf('shop', SPEC)) })
  await waitFor('shop', 'condition=Ready')
  t.match((await get(`--namespace=${team}`, 'wt', 'shop')).status.servingVersion, /^1-[0-9a-f]{8}$/)
  await inTeam('delete', 'wt', 'shop')
  await eventually(async () => !(await hasToken(shop)) || undefined, 'the token to be deleted', WAIT)
  await inTeam('wait', '--for=delete', 'replicasets,pods', '--selector=waiter/object=shop', '--timeout=120s')
})

await t.test(
  'nobody else gets a name of the namespace, and an object takes no host name from another owner',
  async t => {
    const body = { image: IMAGES.shell, hosts: ['alice.example'] }
    t.equal((await call('alice', 'POST', `/token?token=taken.${team}`, {}, body)).status, 403)
    t.equal((await call('alice', 'POST', '/token?token=hers', {}, body)).status, 200)
    await apply(objectOf('host', { ...SPEC, hosts: ['alice.example'] }))
    await waitFor('host', 'jsonpath={.status.conditions[0].reason}=NameTaken')
    await inTeam('delete', 'wt', 'host')
    t.match((await call('alice', 'GET', '/token?token=hers')).text, '"owner":"alice"')
  },
)

if (SKIPS_LONG_TESTS) t.pass('the next test with 500 objects', { skip: SKIPS_LONG_TESTS })
await t.test(`${MANY} objects become ready, and cause no calls afterwards, also under a new leader`, async t => {
  const items = Array.from({ length: MANY }, (_, index) => objectOf(`many-${index}`, { image: IMAGES.shell }))
  await kubectl(['create', '--validate=false', '--filename=-'], {
    input: JSON.stringify({ apiVersion: 'v1', kind: 'List', items }),
    timeoutMs: WAIT.timeoutMs,
  })
  const countIdle = async (): Promise<number> => (await inTeam('get', 'wt')).match(/ True +Idle /g)?.length ?? 0
  await eventually(async () => (await countIdle()) === MANY || undefined, 'all objects to be ready', {
    ...WAIT,
    everyMs: 2_000,
  })
  const before = proxy.calls.length
  t.equal(proxy.calls.filter(one => /^PATCH .*many-/.test(one)).length, MANY, 'one write for each object')

  const [leader] = waiter.processes('control')
  process.kill(leader!.pid, 'SIGSTOP')
  await inTeam('delete', 'wt', 'many-0')
  process.kill(leader!.pid, 'SIGKILL')
  await eventually(
    async () => (await hasToken(`many-0.${team}`)) === false || undefined,
    'the new leader to delete the token',
    WAIT,
  )
  // Objects are reconciled in order, so the new leader has looked at all others before this one.
  await apply(objectOf('last', { image: IMAGES.shell }))
  await waitFor('last', 'condition=Ready')
  // The path of an Event does not name its object. Events only follow writes of a status, which this would show.
  const later = proxy.calls.slice(before).filter(one => !/\/leases|\/events$|many-0\b|\blast\b/.test(one))
  t.strictSame(
    later.filter(one => !one.startsWith('GET ') || one.includes('many-')),
    [],
  )
  t.equal(await hasToken('hers'), true)
})

await t.test(
  'only an administrator can delete a token as an orphan, and an object that exists brings it back',
  async t => {
    const path = `/token?token=last.${team}&orphan=true`
    t.equal((await call('alice', 'DELETE', path)).status, 409)
    t.equal((await call('admin', 'DELETE', path)).status, 200)
    await eventually(async () => (await hasToken(`last.${team}`)) || undefined, 'the token to come back', WAIT)
  },
)

function objectOf(name: string, spec: object, namespace = team): object {
  return { apiVersion: OBJECT_API_VERSION, kind: OBJECT_KIND, metadata: { name, namespace }, spec }
}

function inTeam(...args: string[]): Promise<string> {
  return kubectl([`--namespace=${team}`, ...args], { timeoutMs: WAIT.timeoutMs + 10_000 })
}

async function waitFor(name: string, condition: string): Promise<void> {
  await inTeam('wait', `--for=${condition}`, `wt/${name}`, '--timeout=120s').catch(async cause => {
    throw new Error(`${await inTeam('get', 'wt', name, '--output=wide')}\n${waiter.log().slice(-4_000)}`, { cause })
  })
}

function keyOf(user: string): string {
  return `the-key-of-${user}-in-the-test-of-objects`
}

function call(user: string, method: string, path: string, headers: object = {}, json?: object) {
  const all = { authorization: `Bearer ${keyOf(user)}`, 'content-type': 'application/json', ...headers }
  return waiter.request({ method, path, headers: all, ...(json && { body: JSON.stringify(json) }) })
}

/** Returns undefined while the store does not answer. */
async function hasToken(token: string): Promise<boolean | undefined> {
  const { status } = await call('admin', 'GET', `/token?token=${token}`)
  return status < 500 ? status === 200 : undefined
}
