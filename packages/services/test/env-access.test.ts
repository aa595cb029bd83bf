import { createSimpleEntitlements, mayInspect, mayReadTokenEnv, type TokenRecord } from '@waiter/services'
import t from 'tap'
import { complete, postRefused, type Request, record, resolved } from './fixtures.ts'

const entitlements = createSimpleEntitlements(['root'])
const secret = { PASSWORD: 'hunter2' }
const hers = record({ ...complete, env: secret, 'permitted-user': '*', 'allowed-params': ['COLOUR'] })
const of = (owner: string, fields: Partial<TokenRecord>): TokenRecord => record({ owner, ...fields })
const tokens = {
  hers,
  template: of('alice', { env: secret, cpus: 1 }),
  base: of('alice', { env: { BASE: 'x' }, image: 'hers' }),
  his: of('bob', { cmd: 'env', 'run-as-user': 'bob' }),
  sizes: of('bob', { mem: 512, 'run-as-user': 'bob' }),
}
const envOf = (requester: string, headers: Record<string, string>, more: Partial<Request> = {}) => {
  const names = Object.entries(headers).map(([name, value]) => [`x-waiter-${name}`, value])
  return resolved({ tokens, entitlements, requester, with: Object.fromEntries(names), ...more }).core.env
}

t.test('U3 variables stay with the program that they are for', async t => {
  const needed = { 'run-as-user': 'bob', version: '1', mem: '1', cpus: '1' }
  for (const [story, headers] of Object.entries<Record<string, string>>({
    'another command': { token: 'hers', cmd: 'env' },
    'another image': { token: 'hers', image: 'mine' },
    'another profile of the command': { token: 'hers', 'cmd-type': 'shell' },
    'a parameter that only the request allows': { token: 'hers', 'allowed-params': 'PATH', 'param-path': '/tmp' },
    'a token of his own with another command': { token: 'hers,his' },
    'a token of his own before hers': { token: 'his,hers' },
    'her template under his command': { token: 'template,his', ...needed },
  })) {
    const env = envOf('bob', headers) ?? {}
    t.notOk(JSON.stringify(env).includes('hunter2'), story)
  }
  t.same(envOf('bob', { token: 'hers', 'env-mine': 'x' }), { MINE: 'x' })
  t.same(envOf('alice', { token: 'hers', cmd: 'env' }), secret, 'the owner keeps them')
  t.same(envOf('root', { token: 'hers', cmd: 'env' }), secret, 'so does an administrator')
  t.same(envOf('bob', { token: 'base,hers' }), { BASE: 'x', ...secret }, 'two tokens of one owner belong together')
})

t.test('U4 what the owner permits is no override', async t => {
  t.same(envOf('bob', { token: 'hers', 'param-colour': 'red' }), { ...secret, COLOUR: 'red' })
  t.same(envOf('bob', { token: 'hers' }), secret)
})

t.test('U5 who runs somebody else’s program with other resources cannot look inside', async t => {
  for (const headers of [{ token: 'hers', mem: '512' }, { token: 'hers,sizes' }]) {
    const { core } = resolved({
      tokens,
      entitlements,
      requester: 'bob',
      with: Object.fromEntries(Object.entries(headers).map(([name, value]) => [`x-waiter-${name}`, value])),
    })
    t.match(core, { 'run-as-user': 'bob', env: { ...secret, WAITER_ENV_OWNER: 'alice' } })
    t.notOk(mayInspect('bob', core, entitlements))
    t.notOk(mayInspect('alice', core, entitlements), 'it runs as bob')
    t.ok(mayInspect('root', core, entitlements))
    const findServiceDescription = () => core
    const raw = { token: '^SERVICE-ID#x' }
    t.same(envOf('bob', raw, { findServiceDescription }), core.env, 'by its id it is the same')
    t.same(envOf('root', raw, { findServiceDescription }), core.env, 'whoever asks')
    t.same(envOf('bob', { ...raw, mem: '600' }, { findServiceDescription }), core.env)
    t.same(envOf('bob', { ...raw, cmd: 'env' }, { findServiceDescription }) ?? {}, {})
  }
  const running = () => resolved({ tokens, with: { 'x-waiter-token': 'hers' } }).core
  const copied = envOf('bob', { token: '^SERVICE-ID#x', cmd: 'env' }, { findServiceDescription: running })
  t.same(copied ?? {}, {}, 'nor does the id of a service give them away')
})

t.test('U6 who may read the variables of a token', async t => {
  const token = of('alice', { editor: 'eve', 'run-as-user': 'robot' })
  const readers = ['alice', 'bob', 'eve', 'robot', 'root'].filter(user => mayReadTokenEnv(user, token, entitlements))
  t.same(readers, ['alice', 'eve', 'robot', 'root'])
  t.notOk(mayReadTokenEnv(undefined, token, entitlements))
})

t.test('U7 a token cannot be copied by who does not see all of it', async t => {
  const refusal = postRefused({ body: { ...complete, env: { PASSWORD: '<hidden>' } } })
  t.match(refusal, { status: 400, message: /<hidden> in place of a value: PASSWORD/ })
})
