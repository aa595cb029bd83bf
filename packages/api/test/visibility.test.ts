import { createHash } from 'node:crypto'
import { createSimpleEntitlements } from '@waiter/services'
import t from 'tap'
import { openDocuments } from '../../router/test/support/json-documents.ts'
import { startTestRouter } from '../../router/test/support/started-router.ts'

const keys = ['alice', 'bob', 'eve', 'root'].map(principal => ({
  principal,
  sha256: createHash('sha256').update(`key of ${principal}`).digest('hex'),
}))
const as = (user: string): Record<string, string> => ({
  authorization: `Basic ${Buffer.from(`${user}:key of ${user}`).toString('base64')}`,
  accept: 'application/json',
})
const SECRET = 'hunter2'
const TOKEN = {
  cmd: 'serve',
  cpus: 1,
  mem: 256,
  version: '1',
  editor: 'eve',
  'run-as-user': 'alice',
  'permitted-user': '*',
  env: { PASSWORD: SECRET },
}

const router = await startTestRouter(t, {
  entitlements: createSimpleEntitlements(['root']),
  authentication: {
    authenticator: { kind: 'api-keys', keys },
    secrets: ['a secret of this test'],
    clusterName: 'waiter',
    cookie: { maxAgeSecs: 60, sameSite: 'lax' },
  },
})
const post = (version: string) =>
  router.call({
    method: 'POST',
    path: '/token?token=app',
    headers: as('alice'),
    body: JSON.stringify({ ...TOKEN, version }),
  })
await post('0')
await post('1')

t.test('only managers of a token see its env values', async t => {
  for (const path of [
    '/token?token=app',
    '/token?token=app&include=metadata',
    '/tokens?parameters=env',
    '/tokens?parameters=env.PASSWORD',
    '/tokens?parameters=previous',
    '/token-history?token=app',
  ]) {
    const seen = async (user: string) => (await router.call({ path, headers: as(user) })).text
    for (const user of ['alice', 'eve', 'root']) t.match(await seen(user), SECRET, `${path} as ${user}`)
    t.notMatch(await seen('bob'), SECRET, `${path} as bob`)
    t.match(await seen('bob'), /PASSWORD|hidden/, 'the names are no secret')
  }
})

t.test('a filter does not reveal hidden values', async t => {
  const count = async (user: string, query: string): Promise<number> =>
    (await router.json({ path: `/tokens?${query}`, headers: as(user) })).length
  t.equal(await count('alice', 'env.PASSWORD=hunt.*'), 1)
  t.equal(await count('bob', 'env.PASSWORD=hunt.*'), 0)
  t.equal(await count('bob', 'previous.env.PASSWORD=hunt.*'), 0)
  t.equal(await count('bob', 'version=1'), 1)
})

t.test('a watch shows each watcher only the permitted values', async t => {
  for (const [user, value] of [['alice', SECRET] as const, ['bob', '<hidden>'] as const]) {
    const path = '/tokens?watch=true&parameters=env.PASSWORD&parameters=version'
    const { documents } = await openDocuments(router.port, path, as(user))
    t.teardown(() => documents.close())
    t.match(await documents.next(), { object: [{ parameters: { 'env.PASSWORD': value } }] })
    await post(`2 for ${user}`)
    t.match(await documents.next(), { object: [{ object: { parameters: { 'env.PASSWORD': value } } }] })
  }
})

t.test("only authenticated users learn a token's owner", async t => {
  for (const headers of [{ host: 'app' }, { 'x-waiter-token': 'app' }, {}]) {
    const stranger = await router.call({
      path: '/token?token=app',
      headers: { accept: 'application/json', ...headers },
    })
    t.equal(stranger.status, 401)
    t.notMatch(stranger.text, 'alice')
  }
  const refused = { method: 'DELETE', path: '/token?token=app' }
  t.match((await router.call({ ...refused, headers: as('bob') })).text, '"service-owner":"alice"')
  const maintained = { ...TOKEN, maintenance: { message: 'back soon' } }
  const path = '/token?token=down'
  await router.call({ method: 'POST', path, headers: as('alice'), body: JSON.stringify(maintained) })
  const down = await router.call({ headers: { host: 'down', accept: 'application/json' } })
  t.match(down, { status: 503, text: /back soon/ })
  t.notMatch(down.text, 'alice')
})
