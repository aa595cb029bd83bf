import { silentLogger, WaiterError } from '@waiter/base'
import { createServicesConfig, createSimpleEntitlements } from '@waiter/services'
import { createMemoryStore, type KeyValueStore } from '@waiter/store'
import { createTestLogger } from '@waiter/testkit'
import t from 'tap'
import { TokenService } from '../../api/src/writers/token-service.ts'
import { TokenReplica } from '../src/tokens/token-replica.ts'
import { oneUser, startTestRouter } from './support/started-router.ts'

const DESCRIPTION = { cmd: 'serve', cpus: 1, mem: 1, 'run-as-user': 'alice' }

t.test('a host matches its token in any letter case, if the match is unique', async t => {
  const replica = new TokenReplica(createMemoryStore(), silentLogger)
  const write = (name: string, version: number, deleted = false): void =>
    void replica.learn(name, JSON.stringify({ ...DESCRIPTION, deleted }), version)
  const find = (host: string): string | undefined => replica.findNameIgnoringCase(host)
  write('Shop', 1)
  write('plain', 2)
  t.strictSame([find('shop'), find('plain')], ['Shop', undefined], 'a name without capitals needs none of this')
  write('SHOP', 3)
  t.equal(find('shop'), undefined, 'two')
  write('SHOP', 4, true)
  t.equal(find('shop'), 'Shop', 'a deleted one is not meant')
  replica.learn('Shop', undefined, 5)
  t.equal(find('shop'), undefined)
  t.ok(replica.findByHost('plain.localhost.'))
  t.notOk(replica.findByHost('other.localhost'))
})

t.test('Waiter answers under the name of its machine, unless a token has it', async t => {
  const store = createMemoryStore()
  const waiterHostnames = ['localhost', '127.0.0.1', '10.0.0.1']
  const start = (machineHostname: string) =>
    startTestRouter(t, {
      services: createServicesConfig({ waiterHostnames, machineHostname }),
      store,
      authentication: oneUser(true),
    })
  const router = await start('web1')
  const post = (token: string) =>
    router.call({
      method: 'POST',
      path: `/token?token=${token}`,
      body: JSON.stringify({ ...DESCRIPTION, version: '1' }),
    })
  t.equal((await post('older')).status, 200)
  for (const host of ['web1', 'web1:9091', 'WEB1', 'web1.'])
    t.equal((await router.call({ path: '/apps', headers: { host } })).status, 200, host)
  const askFrom = async (origin: string, host: string): Promise<number> =>
    (await router.call({ method: 'POST', path: '/token?token=older', headers: { host, origin }, body: '{}' })).status
  for (const host of ['web1:9091', 'web1.:9091', '127.0.0.1:9091', '10.0.0.1:9091']) {
    t.equal(await askFrom(`http://${host}`, host), 400, `${host}: a page of Waiter, with a body that is none`)
    t.equal(await askFrom(`http://${host.replace('9091', '3000')}`, host), 403, `${host}: a page of another program`)
  }
  const taken = await post('web1')
  t.match([taken.status, taken.text], [403, /Token name is reserved/], 'nobody can take it')
  const other = await start('older')
  t.match((await other.call({ path: '/service-id', headers: { host: 'older' } })).text, /^waiter-service-/)
  t.not((await other.call({ path: '/apps', headers: { host: 'older', 'x-waiter-queue-timeout': '1' } })).status, 200)
})

t.test('one service under all of its names', async t => {
  const router = await startTestRouter(t)
  const write = (token: string): Promise<unknown> =>
    router.call({
      method: 'POST',
      path: `/token?token=${token}`,
      body: JSON.stringify({ ...DESCRIPTION, version: token }),
    })
  await write('shop')
  const idOf = async (host: string): Promise<string> =>
    (await router.call({ path: '/service-id', headers: { host } })).text
  const id = await idOf('shop')
  t.match(id, /^waiter-service-/)
  for (const host of ['shop.', 'shop.localhost:9091', 'SHOP.localhost', 'shop.localhost.'])
    t.equal(await idOf(host), id, host)
  await write('shop.localhost')
  t.not(await idOf('shop.localhost'), id, 'the full name comes first')
  await router.call({ method: 'DELETE', path: '/token?token=shop.localhost' })
  t.equal(await idOf('shop.localhost'), id)

  const local = { host: `shop.localhost:${router.port}` }
  t.match(
    await router.json({ path: '/token', headers: local }),
    { version: 'shop' },
    'the API under that name is about it',
  )
  const unknown = await router.call({ headers: { host: 'nothing.localhost', accept: 'application/json' } })
  t.match(JSON.parse(unknown.text)['waiter-error'], { 'waiter-token': 'nothing.localhost', status: 400 })
  const page = { ...local, origin: `http://shop.localhost:${router.port}`, 'x-waiter-queue-timeout': '1' }
  t.equal((await router.call({ method: 'POST', headers: page })).status, 503, 'its pages are its own')
  const other = { ...page, origin: `http://localhost:${router.port}` }
  t.equal((await router.call({ method: 'POST', headers: other })).status, 403, 'those of Waiter are not')
})

t.test('recognizes Waiter’s own name with a trailing dot', async t => {
  const router = await startTestRouter(t)
  t.equal((await router.call({ path: '/tokens', headers: { host: 'localhost.' } })).status, 200)
  const page = { host: 'localhost.:9091', origin: 'http://localhost.:3000' }
  const write = { method: 'POST', path: '/token?token=x', headers: page, body: JSON.stringify(DESCRIPTION) }
  t.equal((await router.call(write)).status, 403, 'a page of another program on this machine')
})

t.test('two owners who create one name at the same time', async t => {
  const store = createMemoryStore()
  const create = (owner: string, token: string) => {
    const replica = new TokenReplica(store, silentLogger)
    const services = createServicesConfig()
    const tokens = new TokenService({ store, replica, services, entitlements: createSimpleEntitlements() })
    const body = { ...DESCRIPTION, version: '1', 'run-as-user': owner }
    return tokens.post({ token, body, host: 'localhost', requester: owner, nowMs: 1 })
  }
  for (const names of [
    ['shop', 'SHOP'],
    ['Blog', 'blog.localhost'],
    ['WIKI', 'Wiki.'],
  ] as const) {
    const outcomes = await Promise.allSettled([create('alice', names[0]), create('bob', names[1])])
    t.strictSame(outcomes.map(({ status }) => status).sort(), ['fulfilled', 'rejected'], names.join())
  }
  await t.rejects(
    create('carol', 'sHOP'),
    { status: 403, message: /^The name sHOP is taken/ },
    'a router that has heard nothing',
  )
})

t.test('a control node that ends while it writes a new token', async t => {
  const inner = createMemoryStore()
  const lost = new WaiterError('gone', { code: 'WTR_CONTROL_UNREACHABLE', status: 503, retryable: true })
  const ends: ('before' | 'after')[] = []
  const store: KeyValueStore = {
    ...inner,
    compareAndSetAll: async writes => {
      const end = ends.shift()
      if (end === 'before') throw lost
      const outcome = await inner.compareAndSetAll!(writes)
      if (end === 'after') throw lost
      return outcome
    },
  }
  const replica = new TokenReplica(store, silentLogger)
  const services = createServicesConfig()
  const tokens = new TokenService({ store, replica, services, entitlements: createSimpleEntitlements(['alice']) })
  const about = { host: 'localhost', requester: 'alice', nowMs: 1 }
  const create = (token: string) => tokens.post({ ...about, token, body: { ...DESCRIPTION, version: '1' } })
  ends.push('before', 'after')
  t.match(await create('one'), { kind: 'created' })
  t.match(replica.find('one'), { record: { version: '1' } })
  ends.push('before', 'before', 'before')
  await t.rejects(create('two'), { code: 'WTR_CONTROL_UNREACHABLE' }, 'not for ever')
  ends.length = 0
  ends.push('after')
  const isHardDelete = true
  await tokens.delete({ ...about, token: 'one', isHardDelete, ifMatch: replica.find('one')!.etag })
  t.equal(replica.find('one'), undefined)
  const left = []
  for await (const { key } of store.list('')) left.push(key)
  t.strictSame(left, [], 'nothing is left of a forgotten token')
})

t.test('warns operators about names that already have several owners', async t => {
  const store = createMemoryStore()
  const write = (token: string, owner: string) =>
    store.compareAndSet(`tokens/${token}`, 0, JSON.stringify({ ...DESCRIPTION, version: '1', owner }))
  await write('shop', 'alice')
  await write('SHOP', 'bob')
  await write('Blog', 'alice')
  const log = createTestLogger()
  const router = await startTestRouter(t, { store, log })
  const ofShop = {
    host: 'shop',
    tokens: [
      { token: 'shop', owner: 'alice' },
      { token: 'SHOP', owner: 'bob' },
    ],
  }
  t.match(await log.records.waitFor(({ level }) => level === 'warn'), { fields: ofShop })
  const { state } = await router.json({ path: '/state/host-names' })
  t.strictSame(state, { 'collision-count': 1, collisions: [ofShop] })

  await write('blog', 'bob')
  await log.records.waitFor(({ fields }) => fields['host'] === 'blog')
  const body = JSON.stringify({ ...DESCRIPTION, version: '2', 'run-as-user': '*' })
  t.equal((await router.call({ method: 'POST', path: '/token?token=SHOP', body })).status, 200, 'it can be changed')
  t.equal((await router.json({ path: '/state/host-names' })).state['collision-count'], 2)
  t.equal(log.records.items.filter(({ fields }) => fields['host'] === 'shop').length, 1, 'once')
})

t.test('a token that another router has just written', async t => {
  const first = await startTestRouter(t)
  const second = await startTestRouter(t, { store: first.store })
  second.watch.isDeaf = true
  const body = JSON.stringify({ ...DESCRIPTION, version: '1' })
  await first.call({ method: 'POST', path: '/token?token=fresh', body })
  t.equal((await second.call({ path: '/service-id', headers: { host: 'fresh.localhost' } })).status, 200)
})
