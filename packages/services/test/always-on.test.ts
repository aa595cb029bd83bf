import {
  isKillInForce,
  nextRollout,
  planAlwaysOnToken,
  planKeptService,
  type TokenRecord,
  tokenEtag,
  type VersionLookup,
  validateServicesConfig,
  type WantedService,
} from '@waiter/services'
import t from 'tap'
import { complete, config, post, postRefused, record, resolved } from './fixtures.ts'

const { 'run-as-user': _, ...withoutUser } = complete
const KEPT = { ...complete, version: '1', 'idle-timeout-mins': 0 }
const MAINTENANCE = { maintenance: { message: 'Soon' } }

function inputOf(token: TokenRecord, oneUser?: string): VersionLookup {
  const rollout = nextRollout({ record: undefined, token, withdrawals: undefined, config, nowMs: 0 }).record
  return {
    findLive: () => (token.deleted ? undefined : token),
    findRollout: () => rollout,
    findOverrides: () => undefined,
    config: { ...config, oneUser },
  }
}

function versionsOf({ wanted }: { readonly wanted: readonly WantedService[] }): readonly string[] {
  return [...new Set(wanted.map(({ definition }) => definition.effective.version))]
}

t.test('Z1 Z2 a token with always-on wants its service, unless it is deleted or in maintenance', async t => {
  const always = { ...complete, version: '1', 'always-on': true }
  for (const [changes, versions] of [
    [{}, ['1']],
    [{ 'always-on': false }, []],
    [{ 'run-as-user': '*' }, []],
    [{ deleted: true }, []],
    [MAINTENANCE, []],
  ] as const)
    t.strictSame(versionsOf(planAlwaysOnToken('a', inputOf(record({ ...always, ...changes })))), versions)
  const a = record({ ...withoutUser, 'always-on': true })
  const { serviceId } = resolved({ tokens: { a }, host: 'a', requester: 'carol', isOneUser: true })
  t.equal(planAlwaysOnToken('a', inputOf(a, 'carol')).wanted[0]?.definition.id, serviceId, 'it runs as the one user')
})

t.test('Z3 Z4 Z5 Z6 a service that keeps running wants the versions that serve its request', async t => {
  const plan = (before: object, after: object, headers = {}) => {
    const previous = record({ ...KEPT, ...before })
    const { definition, reference } = resolved({ tokens: { a: previous }, with: { 'x-waiter-token': 'a', ...headers } })
    const latest = record({ ...KEPT, ...before, ...after, previous })
    return versionsOf(planKeptService(definition, [{ sources: reference }], inputOf(latest)))
  }
  const two = { version: '2' }
  t.strictSame(plan({}, { editor: 'eve' }), ['1'])
  t.strictSame(plan({}, two), ['2'])
  t.strictSame(plan({}, { ...two, 'traffic-split': { percent: 10 } }), ['1', '2'])
  t.strictSame(plan({}, { ...two, 'idle-timeout-mins': 5 }), [])
  t.strictSame(plan({ 'idle-timeout-mins': 5 }, { ...two, 'idle-timeout-mins': 0 }), [])
  t.strictSame(plan({}, { ...two, ...MAINTENANCE }), [])
  t.strictSame(plan({ 'run-as-user': '*' }, { ...two, 'last-update-user': 'eve' }), [])
  t.strictSame(plan({}, { editor: 'eve' }, { 'x-waiter-mem': '77' }), ['1'], 'headers survive a reboot')
  t.strictSame(plan({}, two, { 'x-waiter-mem': '77' }), [], 'but not an update')
})

t.test('Z7 a kill holds until the token is written', async t => {
  const killed = record(KEPT)
  const writes = [{ token: 'a', version: tokenEtag(killed) }]
  t.ok(isKillInForce(writes, inputOf(killed)))
  t.notOk(isKillInForce(writes, inputOf(record({ ...KEPT, editor: 'eve' }))))
})

t.test('Z8 always-on needs a whole description and a user to run as', async t => {
  const body = { ...withoutUser, 'always-on': true }
  t.match(postRefused({ body }).message, /always-on must specify a concrete run-as-user/)
  t.match(postRefused({ body: { ...body, 'run-as-user': '*' } }).message, /concrete run-as-user/)
  t.match(postRefused({ body: { 'always-on': true, cpus: 1 } }).message, /all required parameters: cmd/)
  t.match(postRefused({ body: { ...complete, 'always-on': 'yes' } }).message, /always-on must be/)
  t.ok(post({ body, config: { ...config, oneUser: 'alice' } }).ok)
  t.notOk(validateServicesConfig({ ...config, profiles: { on: { defaults: { 'always-on': true } } } }).ok)
})
