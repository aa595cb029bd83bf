import { createServicesConfig } from '@waiter/services'
import t, { type Test } from 'tap'
import { authenticateByName } from '../../router/test/support/api-keys.ts'
import { startTestRouter } from '../../router/test/support/started-router.ts'

const BASE = { cmd: 'serve', cpus: 1, mem: 64, version: '1', 'run-as-user': 'bob', 'permitted-user': '*' }
const as = (user: string) => ({ authorization: `Bearer ${user}` })

/** Bob owns the token `shop`, Ed is its editor, and Alice is an administrator. */
async function begin(t: Test, changes: object = {}) {
  const { call, store } = await startTestRouter(t, {
    authentication: authenticateByName(['alice', 'bob', 'ed', 'eve']),
    services: createServicesConfig({
      waiterHostnames: ['localhost'],
      platforms: ['process', 'tasks'],
      platformKinds: { tasks: 'mesos' },
    }),
    ...changes,
  })
  const post = (path: string, body: object, user = 'bob') =>
    call({ method: 'POST', path, headers: as(user), body: JSON.stringify(body) })
  const w = {
    call,
    store,
    post,
    write: (body: object = {}, token = 'shop') => post(`/token?token=${token}`, { ...BASE, editor: 'ed', ...body }),
    set: (values: Record<string, string>, user = 'bob') =>
      post(
        '/token-secrets?token=shop',
        { set: Object.entries(values).map(([name, value]) => ({ name, value })) },
        user,
      ),
    names: async (user = 'bob'): Promise<string[]> => {
      const { text } = await call({ path: '/token-secrets?token=shop', headers: as(user) })
      return JSON.parse(text).secrets.map(({ name }: { name: string }) => name)
    },
    idOf: (token: string, headers: object = {}) =>
      call({ path: '/service-id?latest=true', headers: { ...as('bob'), 'x-waiter-token': token, ...headers } }),
  }
  await w.write()
  return w
}

t.test('only the first secret changes the token, and writes of the token keep the secrets', async t => {
  const w = await begin(t)
  await w.set({ A: 'plain-text' })
  const [token, { text: id }] = [await w.store.get('tokens/shop'), await w.idOf('shop')]
  t.has(JSON.parse((await w.set({ A: 'plain-text', B: 'b' })).text), { set: ['B'], effect: 'none' })
  t.strictSame(await w.store.get('tokens/shop'), token)
  t.equal((await w.idOf('shop')).text, id)
  t.notMatch((await w.store.get('secrets/shop'))?.value, /plain-text/)
  t.match(await w.write(), { text: /No changes detected/ })
  await w.write({ version: '2' })
  t.strictSame(await w.names(), ['A', 'B'])
  t.notMatch((await w.call({ path: '/token?token=shop&include=metadata', headers: as('bob') })).text, /secrets-id/)
})

t.test('concurrent first secrets are all stored', async t => {
  const w = await begin(t)
  await Promise.all(['A', 'B', 'C'].map(name => w.set({ [name]: 'x' })))
  t.strictSame(await w.names(), ['A', 'B', 'C'])
})

t.test('the owner, the editor and administrators may list and change secrets', async t => {
  const w = await begin(t)
  for (const [user, status] of [
    ['bob', 200],
    ['ed', 200],
    ['alice', 200],
    ['eve', 403],
  ] as const) {
    t.match(await w.set({ A: user }, user), { status }, user)
    t.match(await w.call({ path: '/token-secrets?token=shop', headers: as(user) }), { status }, user)
  }
  t.match(await w.post('/token-secrets?token=absent', {}), { status: 404 })
})

t.test('a token with secrets shares no service, and none can be derived from it', async t => {
  const w = await begin(t)
  await w.write({}, 'twin')
  await w.set({ A: 'a' })
  t.not((await w.idOf('shop')).text, (await w.idOf('twin')).text)
  t.match(await w.idOf('shop,twin'), { status: 400, text: /with secrets cannot be combined/ })
  t.match(await w.idOf('shop', { 'x-waiter-cmd': 'other' }), { status: 400, text: /with secrets cannot be combined/ })
  t.match(await w.write({ 'secrets-id': 'x' }, 'twin'), { status: 400 })
  t.match(await w.write({ env: { WAITER_SECRETS_ID: 'x' } }, 'twin'), { status: 400 })
})

for (const [change, text] of [
  [{ 'run-as-user': '*' }, /needs a concrete run-as-user/],
  [{ 'allowed-params': ['A'] }, /cannot have allowed-params/],
  [{ scheduler: 'tasks' }, /not available on the platform tasks/],
] as const)
  t.test(`secrets and ${JSON.stringify(change)} are refused together, in either order`, async t => {
    const w = await begin(t)
    await w.write(change)
    t.match(await w.set({ A: 'a' }), { status: 400, text })
    await w.write()
    await w.set({ A: 'a' })
    t.match(await w.write(change), { status: 400, text })
  })

t.test('a deletion or a change of owner removes the secrets', async t => {
  const w = await begin(t)
  await w.set({ A: 'a' })
  const { text: id } = await w.idOf('shop')
  await w.call({ method: 'DELETE', path: '/token?token=shop', headers: as('bob') })
  t.equal(await w.store.get('secrets/shop'), undefined)
  await w.write()
  await w.set({ B: 'b' })
  t.not((await w.idOf('shop')).text, id, 'the services of the deleted token do not get the new secrets')
  t.match(await w.write({ owner: 'eve', 'run-as-user': undefined }), { status: 200 })
  t.equal(await w.store.get('secrets/shop'), undefined)
  t.strictSame(await w.names('eve'), [])
})

t.test('a rollback goes to the version before the one that got the first secret', async t => {
  const w = await begin(t)
  await w.write({ version: '2' })
  await w.set({ A: 'a' })
  t.has(JSON.parse((await w.post('/token-rollback?token=shop', {})).text), { version: '1' })
  t.strictSame(await w.names(), ['A'])
})

t.test('a bad change is refused as a whole, without quoting a value', async t => {
  const w = await begin(t)
  const many = (count: number, value: string) => Array.from({ length: count }, (_, index) => [`N${index}`, value])
  const cases: [Record<string, string>, RegExp][] = [
    [{ 'plain-text=1': 'x' }, /name of a secret/],
    [{ WAITER_PASSWORD: 'x', PORT: '1' }, /cannot be secrets: PORT, WAITER_PASSWORD/],
    [{ A: 'plain-text\0' }, /not text/],
    [{ A: 'ü'.repeat(16_385) }, /more than 32768 bytes: A/],
    [Object.fromEntries(many(200, '')), /201 secrets; the limit is 200/],
    [Object.fromEntries(many(10, 'x'.repeat(32_768))), /bytes; the limit is/],
  ]
  for (const [values, text] of cases) {
    const response = await w.set({ GOOD: 'x', ...values })
    t.match(response, { status: 400, text })
    t.notMatch(response.text, /plain-text/)
  }
  t.match(await w.post('/token-secrets?token=shop', { set: { A: 'x' } }), { status: 400, text: /body must be like/ })
  t.strictSame(await w.names(), [])
})

t.test('the secrets of one owner have a limit, and can always be made smaller', async t => {
  const services = createServicesConfig({ waiterHostnames: ['localhost'] })
  const w = await begin(t, { services: { ...services, token: { ...services.token, storedBytesPerOwnerMax: 5_000 } } })
  await w.write({}, 'twin')
  await w.post('/token-secrets?token=twin', { set: [{ name: 'A', value: 'x'.repeat(2_000) }] })
  t.match(await w.set({ A: 'x'.repeat(2_000) }), { status: 403, text: /limit for one owner is 5000/ })
  await w.post('/token-secrets?token=twin', { unset: ['A'] })
  t.match(await w.set({ A: 'x'.repeat(2_000) }), { status: 200 })
})

t.test('the first secret is refused with tokens in Redis', async t => {
  const shared = await begin(t)
  shared.store.describeShared = async () => ({ isUp: true, isWritable: true, lost: 0 })
  t.match(await shared.set({ A: 'a' }), { status: 409, text: /kept in Redis/ })
})
