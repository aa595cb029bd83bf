import {
  computeInstanceEnvironment,
  mayServeInPlaceOf,
  privateIdentityOf,
  validateOverrides,
  validateServicesConfig,
} from '@waiter/services'
import t from 'tap'
import { complete, config, post, postRefused, record, refused, resolved } from './fixtures.ts'

const withData = { ...complete, 'permitted-user': '*', 'data-directory': true }
const tokens = { a: record(withData), b: record(withData), plain: record({ name: 'plain' }) }
const resolve = (name: string, all: object = tokens) => resolved({ tokens: all, with: { 'x-waiter-token': name } })

t.test('a private service names its token and owner, and is shared with neither another token nor owner', async t => {
  const a = resolve('a')
  t.strictSame(privateIdentityOf(a.core), { token: 'a', owner: tokens.a.owner })
  t.not(a.serviceId, resolve('b').serviceId)
  t.not(a.serviceId, resolve('a', { a: { ...tokens.a, owner: 'successor' } }).serviceId)
  t.ok(validateOverrides({ core: a.core, existing: {}, body: { 'max-instances': 3 }, config }).ok)
  const input = { definition: a.definition, clusterName: 'c', password: 'p', home: undefined, ports: [1] }
  t.notOk('WAITER_PRIVATE_OWNER' in computeInstanceEnvironment(input))
})

t.test('no token or header can pass for the private service of another token', async t => {
  const env = { WAITER_CONFIG_TOKEN: 'a' }
  t.equal(privateIdentityOf(resolve('x', { x: record({ ...withData, env }) }).core)?.token, 'x')
  const plain = { x: record({ ...complete, env }) }
  t.equal(privateIdentityOf(resolve('x', plain).core), undefined)
  t.match(postRefused({ body: { ...complete, env: { WAITER_PRIVATE_OWNER: 'alice' } } }).message, /reserved/)
  for (const [header, reason] of [
    ['x-waiter-env-waiter_private_owner', /reserved/],
    ['x-waiter-data-directory', /Only a token/],
  ] as const)
    t.match(refused({ tokens: plain, with: { 'x-waiter-token': 'x', [header]: 'true' } }).message, reason)
  const flag = { 'data-directory': true }
  t.equal(validateServicesConfig({ ...config, profiles: { p: { defaults: flag } } }).ok, false)
  t.equal(validateServicesConfig({ ...config, defaults: { ...config.defaults, ...flag } }).ok, false)
})

t.test('no request derives a further service from a private token or from its service id', async t => {
  const { core, serviceId } = resolve('a')
  const known = { tokens, findServiceDescription: () => core }
  const raw = `^SERVICE-ID#${serviceId}`
  for (const name of ['a', raw]) {
    for (const header of ['x-waiter-cmd', 'x-waiter-env-a', 'x-waiter-param-a', 'x-waiter-run-as-user'])
      t.match(refused({ ...known, with: { 'x-waiter-token': name, [header]: 'x' } }).message, /with headers/)
    for (const names of [`${name},plain`, `plain,${name}`])
      t.match(refused({ ...known, with: { 'x-waiter-token': names } }).message, /with other tokens/)
  }
  t.equal(resolved({ ...known, with: { 'x-waiter-token': raw } }).serviceId, serviceId)
})

t.test("a former owner's version does not serve in place of the latest if it has secrets or data", async t => {
  const mayServe = (features: object, owner: string): boolean => {
    const previous = { ...record({ ...complete, 'permitted-user': '*' }), ...features }
    const latest = { ...record({ ...complete, 'permitted-user': '*' }), owner, previous }
    return mayServeInPlaceOf(resolve('a', { a: latest }).discovery, resolve('a', { a: previous }).discovery, {
      oneUser: undefined,
    })
  }
  for (const features of [{ 'secrets-id': 'a1' }, { 'data-directory': true }])
    t.strictSame([mayServe(features, tokens.a.owner), mayServe(features, 'successor')], [true, false])
  t.ok(mayServe({}, 'successor'))
})

t.test('a token with a data directory needs one fixed service on one of the own hosts', async t => {
  t.match(postRefused({ body: { ...withData, 'run-as-user': '*' } }).message, /data-directory needs a concrete/)
  t.match(postRefused({ body: { ...withData, 'allowed-params': ['A'] } }).message, /allowed-params/)
  const mixed = {
    ...config,
    platforms: ['tasks', 'hosts'],
    platformKinds: { tasks: 'mesos' } as const,
    defaultPlatform: 'tasks',
  }
  t.match(
    postRefused({ body: withData, config: mixed }).message,
    /data-directory is not available on the platform tasks/,
  )
  t.ok(post({ body: { ...withData, scheduler: 'hosts' }, config: mixed }).ok)
})
