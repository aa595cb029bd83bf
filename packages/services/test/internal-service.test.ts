import { createSimpleEntitlements, tokenUrls } from '@waiter/services'
import t from 'tap'
import { barsWayBack } from '../src/rollout/going-back.ts'
import { planRollback } from '../src/versions/token-versions.ts'
import { validateTokenBody } from '../src/writes/validate-token-body.ts'
import { complete, config, record, resolve, resolved } from './fixtures.ts'

const internal = { ...complete, internal: true }

t.test('an internal token has no public host names, and one user', async t => {
  const problemOf = (body: Record<string, unknown>): string | undefined => {
    const result = validateTokenBody(body as never, config)
    return result.ok ? undefined : result.error.message
  }
  t.equal(problemOf({ ...internal, hosts: ['db', 'db.internal/api', 'db.localhost'] }), undefined)
  t.match(problemOf({ ...internal, hosts: ['example.com/api'] }), 'cannot have example.com/api in hosts')
  t.match(problemOf({ ...internal, 'run-as-user': '*' }), 'internal needs a concrete run-as-user')
})

t.test('no other token and no header describes the service of an internal token', async t => {
  const tokens = { one: record(internal), two: record(internal) }
  const [one, two] = ['one', 'two'].map(host => resolved({ tokens, host }).serviceId)
  t.not(one, two)
  for (const name of ['x-waiter-internal', 'x-waiter-fixed-port', 'x-waiter-release-cmd'])
    t.equal(resolved({ tokens, host: 'one', with: { [name]: 'false' } }).serviceId, one, `${name} alone is ignored`)
  t.match(resolve({ with: { 'x-waiter-cmd': 'a', 'x-waiter-internal': 'true' } }), {
    error: { message: /Only a token can set internal/ },
  })
})

t.test('going back never makes a service public', async t => {
  const viewer = { requester: 'alice', entitlements: createSimpleEntitlements() }
  const rollBack = (...writes: object[]) => {
    const latest = writes.reduce((previous, write) => record({ ...write, previous }), {}) as ReturnType<typeof record>
    const plan = planRollback({ token: 'db', latest, rollout: undefined, to: undefined, viewer, config })
    return plan.ok ? [plan.value['version'], plan.value['internal']] : plan.error.message
  }
  const second = { ...complete, version: 'v2' }
  t.strictSame(rollBack(complete, second, { ...second, internal: true }), ['v1', true])
  t.strictSame(rollBack(internal, second), ['v1', true])
  t.ok(barsWayBack(internal, second, config), 'a public version is not withdrawn in favour of an internal one')
  t.notOk(barsWayBack(second, internal, config))
})

t.test('RO7 a version without a login is not withdrawn in favour of one that needs a login', async t => {
  const guarded = { ...complete, 'permitted-user': '*' }
  const open = { ...guarded, authentication: 'disabled' as const }
  t.ok(barsWayBack(guarded, open, config))
  t.notOk(barsWayBack(open, open, config))
  t.notOk(barsWayBack(guarded, open, { ...config, oneUser: 'alice' }), 'with one user, no version needs a login')
})

t.test('the URLs of an internal token', async t => {
  const inCluster = 'http://db.apps.svc.cluster.local/'
  t.strictSame(tokenUrls('db', internal, 'http://localhost:9091', inCluster), [inCluster])
  t.strictSame(tokenUrls('db', internal, 'http://localhost:9091'), ['http://db.localhost:9091/'])
  t.strictSame(tokenUrls('db', internal, 'https://waiter.example.com:8443'), ['http://db.localhost/'])
})
