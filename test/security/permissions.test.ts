import { createHash } from 'node:crypto'
import { isPermitted, type PermissionName, type Role } from '@waiter/services'
import { startWaiter, type TestResponse } from '@waiter/testkit'
import t, { type Test } from 'tap'
import { helloService, serviceIdOf } from '../support/services.ts'

/** Alice has a token, a service and its instance; what may others do with them, by every operation of the API? */
const SECRET = 'hunter2 of alice'
const USERS = { alice: 'manager', bob: 'user', carol: 'editor', root: 'administrator' } as const
type User = keyof typeof USERS
const hash = (text: string): string => createHash('sha256').update(text).digest('hex')
const as = (user: User): Record<string, string> => ({
  authorization: `Basic ${Buffer.from(`${user}:key of ${user}`).toString('base64')}`,
  accept: 'application/json',
})

const waiter = await startWaiter({
  config: {
    'authenticator-config': {
      kind: 'api-keys',
      'api-keys': { keys: Object.keys(USERS).map(user => ({ user, sha256: hash(`key of ${user}`) })) },
    },
    'entitlement-config': { simple: { administrators: ['root'] } },
  },
})
t.teardown(() => waiter.stop())

const hers = helloService('hers', {
  'run-as-user': 'alice',
  'permitted-user': 'alice',
  editor: 'carol',
  'min-instances': 1,
  env: { PASSWORD: SECRET },
})
const post = (token: string, body: Readonly<Record<string, unknown>>): Promise<TestResponse> =>
  waiter.request({ method: 'POST', path: `/token?token=${token}`, headers: as('alice'), body: JSON.stringify(body) })
/** Preparation is no test. */
function expectStatus(answer: TestResponse, status: number): TestResponse {
  if (answer.status !== status) throw new Error(`${answer.status}, not ${status}: ${answer.text}`)
  return answer
}
expectStatus(await post('hers', hers), 200)
const failing = { ...hers, name: 'failing', cmd: 'echo "cannot log in with $PASSWORD" >&2; exit 3' }
expectStatus(await post('failing', failing), 200)

const of = (token: string): Record<string, string> => ({ 'x-waiter-token': token })
expectStatus(await waiter.request({ headers: { ...as('alice'), ...of('hers') } }), 200)
const failed = expectStatus(await waiter.request({ headers: { ...as('alice'), ...of('failing') } }), 503)
const serviceId = await serviceIdOf(waiter, { ...as('alice'), ...of('hers') })
const failingId = await serviceIdOf(waiter, { ...as('alice'), ...of('failing') })
const described = await waiter.request({ path: `/apps/${serviceId}`, headers: as('alice') })
const [instance] = JSON.parse(described.text).instances['active-instances']

interface Operation {
  readonly method: string
  readonly pattern: string
  readonly permission: PermissionName
}
const document = JSON.parse((await waiter.request({ path: '/openapi.json' })).text)
const operations: readonly Operation[] = Object.entries<Record<string, { 'x-permission': PermissionName }>>(
  document.paths,
).flatMap(([pattern, methods]) =>
  Object.entries(methods).map(([method, about]) => ({
    method: method.toUpperCase(),
    pattern,
    permission: about['x-permission'],
  })),
)

/** What an operation needs beside the names of alice's things. Everything that waits does so for a moment. */
const QUERIES: Readonly<Record<string, string>> = {
  '/apps/instances': 'watch=true&run-as-user=*&streaming-timeout=1',
  '/apps/{id}/logs': `instance-id=${instance.id}&host=${instance.host}`,
  '/apps/{id}/await/{goal-state}': 'timeout=1',
  '/apps': 'run-as-user=*&include=effective-parameters',
  '/tokens': 'parameters=env&parameters=previous',
  '/token': 'token=hers&include=metadata',
  '/logs': 'token=hers',
  '/token-demand': 'token=hers',
  '/token-history': 'token=hers',
  '/overview': 'owner=*',
  '/explain': 'name=failing',
  '/advice': 'name=failing',
  '/history': 'token=hers',
  '/token-versions': 'token=hers',
  '/token-check': 'token=hers',
  '/token-deploy': 'token=failing',
  '/token-deployments': 'token=hers&id=a-deployment',
  '/token-release-step': 'token=hers',
  '/token-rollback': 'token=hers',
  '/token-withdraw': 'token=hers&status=500',
  '/token-retry': 'token=hers',
  '/token-restart': 'token=failing',
  '/token-tags': 'token=hers&tag=No-Tag',
  '/token-tags-check': 'token=hers',
  '/token-promotion': 'token=hers&tag=none',
  '/token-unlock': 'token=hers',
  '/token-secrets': 'token=hers',
  // An error repeats the query. The name is encoded, so that this does not count as telling whose the logins are.
  '/registry-logins': 'owner=%61lice&registry=registry.test',
  '/data-directories': 'token=hers',
  '/data-directories/take-over': 'token=hers',
  '/hidden-files': 'token=hers',
  '/temporary-files': 'token=hers',
  '/releases/{id}': 'token=hers',
}
const RELEASE = `sha256:${'0'.repeat(64)}`
const TASK = `run-${'0'.repeat(32)}.no-host`
const BODIES: Readonly<Record<string, unknown>> = {
  '/token': { ...hers, version: '2' },
  '/registry-logins': { username: 'robot', password: SECRET },
  '/token-check': { description: hers },
  '/token-tags-check': { description: hers },
  '/tasks': { token: 'hers' },
  '/tasks/{id}': { token: 'hers', command: 'true' },
  '/image-check': { token: 'hers', image: 'shop', description: hers },
  '/builds': { token: 'hers', source: RELEASE, command: 'true', description: hers },
  '/eject': { instance: { id: instance.id, 'service-id': serviceId }, 'period-in-ms': 1, reason: 'test' },
  '/metrics/external': {
    cluster: 'waiter',
    'service-metrics': { [serviceId]: { [instance.id]: { 'updated-at': new Date().toISOString(), metrics: {} } } },
  },
}
const PARTS: Readonly<Record<string, string>> = {
  'service-id': serviceId,
  iid: instance.id,
  'goal-state': 'exist',
  path: 'x',
}
/** About the caller himself, or a host's own pages. Asynchronous requests need an address that only its client has. */
const IS_OF_NOBODY = /^\/(?:waiter-(?:auth|consent|interstitial|async)|\.well-known|oidc)/

async function call(operation: Operation, user: User | undefined): Promise<TestResponse> {
  const { method, pattern, permission } = operation
  const id = pattern.includes('/releases/') ? RELEASE : pattern.startsWith('/tasks/') ? TASK : serviceId
  const parts: typeof PARTS = { ...PARTS, id }
  const path = pattern.replaceAll(/\{([a-z-]+)\}/g, (_, name: string) => encodeURIComponent(parts[name] ?? 'x'))
  const query = QUERIES[pattern] ?? ''
  const headers = {
    ...(user === undefined ? { accept: 'application/json' } : as(user)),
    // A version that there is not: who may change the token hears of that, and nothing is changed.
    ...(pattern === '/token' && method !== 'GET' ? { 'if-match': 'E-0' } : {}),
    ...(permission === 'use' ? { ...of('hers'), 'x-waiter-timeout': '1000' } : {}),
  }
  const body =
    method === 'POST' || (['/tasks/{id}', '/token-tags'].includes(pattern) && method === 'PUT')
      ? { body: JSON.stringify(BODIES[pattern] ?? {}) }
      : {}
  return await waiter.request({ method, path: query === '' ? path : `${path}?${query}`, headers, ...body })
}

/** A ping tells in its answer what a request would have come to. */
function statusOf({ status, text }: TestResponse): number {
  return text.startsWith('{"ping-response"') ? JSON.parse(text)['ping-response'].status : status
}

async function checkAll(t: Test, users: readonly (User | undefined)[], wanted: readonly Operation[]): Promise<void> {
  for (const operation of wanted)
    for (const user of users) {
      // Alice alone may use her service: she is its `permitted-user`.
      const own: Role = user === undefined ? 'stranger' : USERS[user]
      const role = user === 'alice' && operation.permission === 'use' ? 'permitted' : own
      const answer = await call(operation, user)
      const status = statusOf(answer)
      const isRefused = status === 401 || status === 403
      const story = `${operation.method} ${operation.pattern} (${operation.permission}) as ${user ?? 'a stranger'}`
      t.equal(!isRefused, isPermitted(operation.permission, role), `${story}: ${status}`)
      if (!isPermitted('read-env', own)) t.notMatch(answer.text, SECRET, `${story} shows no secret`)
      if (user === undefined) t.notMatch(answer.text, 'alice', `${story} does not tell whose it is`)
    }
}

const aboutOthers = operations.filter(({ pattern }) => !IS_OF_NOBODY.test(pattern))

t.test('other users', async t => {
  t.ok(operations.length > 50 && operations.every(({ permission }) => permission !== undefined))
  await checkAll(t, [undefined, 'bob', 'carol'], aboutOthers)
  t.equal((await waiter.request({ headers: { ...as('alice'), ...of('hers') } })).status, 200, 'all is as it was')
})

t.test('the output of a failed start', async t => {
  t.match(failed.text, SECRET, 'its owner is told at once')
  const paths = [
    `/apps/${failingId}`,
    `/state/${failingId}`,
    '/apps?run-as-user=*',
    '/state/maintainer',
    '/explain?name=failing',
  ]
  for (const path of paths)
    for (const user of ['alice', 'root', 'bob', 'carol'] as const) {
      const { text } = await waiter.request({ path, headers: as(user) })
      const isEditor = user === 'carol' && path.startsWith('/explain')
      t.equal(text.includes(SECRET), user === 'alice' || user === 'root' || isEditor, `${path} as ${user}`)
    }
  const { text } = await waiter.request({ headers: { ...as('bob'), ...of('failing') } })
  t.notMatch(text, SECRET)
})

t.test("services that other users build on the owner's token", async t => {
  const open = { ...hers, 'permitted-user': '*' }
  t.equal((await post('open', open)).status, 200)
  const print = { 'x-waiter-cmd': 'env >&2; exit 3' }
  const own = await waiter.request({ headers: { ...as('alice'), ...of('open'), ...print } })
  t.match(own, { status: 503, text: SECRET })
  const others = await waiter.request({ headers: { ...as('bob'), ...of('open'), ...print } })
  t.match(others, { status: 503, text: /WAITER_SERVICE_ID/ })
  t.notMatch(others.text, SECRET)
})

t.test('the owner and administrators', async t => {
  const isLast = ({ method, pattern }: Operation): boolean => method === 'DELETE' || /kill|suspend|drain/.test(pattern)
  const reads = aboutOthers.filter(operation => !isLast(operation))
  await checkAll(t, ['alice', 'root'], reads)
  await checkAll(t, ['root', 'alice'], aboutOthers.filter(isLast))
})
