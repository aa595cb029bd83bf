import { silentLogger } from '@waiter/base'
import type { RequestHead } from '@waiter/proxy'
import {
  createServicesConfig,
  createSimpleEntitlements,
  namespaceUser,
  STORE_PREFIXES,
  tokenUrls,
} from '@waiter/services'
import { clusterUrlOf, parseRouterService } from '@waiter/services/cluster-names'
import { findShortNameHolder, OBJECT_ENTITLEMENTS } from '@waiter/services/objects'
import { createMemoryStore } from '@waiter/store'
import t from 'tap'
import { TokenService } from '../../api/src/writers/token-service.ts'
import { createWaiterHostTest, withServiceAddresses } from '../src/pipeline/waiter-hosts.ts'
import { TokenReplica } from '../src/tokens/token-replica.ts'
import { DescriptorCache } from '../src/versions/descriptor-cache.ts'

const routerService = { ...parseRouterService('waiter.waiter.svc.cluster.local')!, tokenNamespace: 'apps' }
const ON = createServicesConfig({ routerService })
const OFF = createServicesConfig()
const entitlements = createSimpleEntitlements(['root'])

function createRouter(config = ON) {
  const store = createMemoryStore()
  const tokens = new TokenReplica(store, silentLogger, config)
  const service = new TokenService({ store, replica: tokens, services: config, entitlements })
  const reconciler = new TokenService({ store, replica: tokens, services: config, entitlements: OBJECT_ENTITLEMENTS })
  const cache = new DescriptorCache({
    config,
    tokens,
    entitlements,
    isOneUser: true,
    findServiceDescription: () => undefined,
    findOverrides: () => undefined,
    versions: { choose: () => t.fail('no version is chosen') as never, forget: () => undefined },
  })
  let version = 1_000
  return {
    store,
    service,
    tokens,
    /** Stores a token without any check, as the reconciler of objects or an earlier configuration may have. */
    put: (token: string, record: object) => tokens.learn(token, JSON.stringify(record), version++),
    write: (requester: string, token: string, hosts: string[] = []) =>
      service.post({ token, requester, nowMs: 1, body: { cmd: 'serve', hosts } }),
    writeObject: (name: string, namespace: string, hosts: string[] = []) =>
      reconciler.post({
        token: `${name}.${namespace}`,
        objectUid: 'uid',
        requester: namespaceUser(namespace),
        nowMs: 1,
        body: { cmd: 'serve', hosts },
      }),
    route: (authority: string, path = '/') => {
      const { discovery } = cache.select({ authority, path, query: null } as RequestHead, undefined)
      return discovery.ok ? discovery.value.records[0]?.token : undefined
    },
  }
}

t.test('DNS names lead to their tokens', async t => {
  const { put, route, tokens } = createRouter()
  put('shop', { owner: 'ada' })
  put('shop-api', { owner: 'ada', hosts: ['shop.apps.svc/api'] })
  put('shop.team', { owner: 'namespace team' })
  put('fake.team', { owner: 'eve', hosts: ['shop.team.svc'] })
  put('gone', { owner: 'ada', deleted: true })
  put('Upper', { owner: 'ada' })
  const cases = {
    'shop.apps': 'shop',
    'Shop.apps.svc:80': 'shop',
    'shop.apps.svc.cluster.local.': 'shop',
    'shop.team': 'shop.team',
    'shop.team.svc': 'shop.team',
    'shop.team.svc.cluster.local': 'shop.team',
    'shop.team.svc.other.domain': undefined,
    'shop.other.svc': undefined,
    'fake.team.svc.cluster.local': undefined,
    'gone.apps.svc': undefined,
    'upper.apps.svc': undefined,
  }
  for (const [host, token] of Object.entries(cases)) t.equal(route(host), token, host)
  t.equal(route('shop.apps.svc', '/api/x'), 'shop-api', 'the owner may give a path to another token')
  t.ok(tokens.mayHavePages('gone.apps.svc'), 'a browser may still show a page of a deleted token')
  const off = createRouter(OFF)
  off.put('shop', { owner: 'ada' })
  t.equal(off.route('shop.apps.svc'), undefined, 'without dns-names')
})

t.test("no user takes another's DNS name", async t => {
  const { write, put } = createRouter()
  await write('ada', 'shop')
  await write('ada', 'old', ['later.apps.svc'])
  put('shop.team', { owner: 'namespace team' })
  await t.rejects(write('eve', 'shop.apps'), /DNS name of the token shop of another owner/)
  await t.rejects(write('eve', 'mine', ['shop.apps.svc.cluster.local/x']), /DNS name of the token shop of/)
  await t.rejects(write('eve', 'shop.team.svc'), /DNS name of the token shop.team of/)
  await t.rejects(write('eve', 'later'), /its DNS name later.apps.svc belongs to the token old/)
  await t.rejects(write('eve', 'waiter'), /reserved/)
  await t.resolves(write('ada', 'later'))
  await t.resolves(write('ada', 'paths', ['shop.apps/api']))
})

t.test('a namespace owns its names before its objects exist', async t => {
  const { store, service, write, writeObject } = createRouter({ ...ON, objectNamespaces: { pods: ['team'] } })
  const old = JSON.stringify({ owner: 'eve', hosts: ['older.team.svc'] })
  await store.compareAndSet(`${STORE_PREFIXES.tokens}old.team`, 0, old)
  await store.compareAndSet(
    `${STORE_PREFIXES.objectNamespaces}pods`,
    0,
    JSON.stringify({ all: ['pr-7'], selected: [] }),
  )
  const refusal = { status: 403, message: /belongs to the Kubernetes namespace/ }
  for (const name of ['pay.team', 'Pay.Team.svc', 'pay.team.svc.cluster.local', 'pay.team.localhost', 'pay.pr-7']) {
    await t.rejects(write('eve', name), refusal, name)
    await t.rejects(write('root', 'mine', [`${name}/x`]), refusal, name)
    await t.rejects(writeObject('mine', 'other', [name]), refusal, name)
  }
  await t.rejects(write('root', 'mine', ['*.team.svc']), refusal)
  await t.resolves(write('eve', 'mine', ['pay.team.example.com', 'pay.unlisted', 'www.pay.team']))
  await t.resolves(writeObject('pay', 'team', ['billing.team.svc']), 'the namespace itself may use them')
  await t.resolves(write('eve', 'old.team', ['older.team.svc']), 'an existing token keeps its names')
  const body = { cmd: 'serve', hosts: ['older.team.svc'], owner: 'bob' }
  await t.resolves(service.post({ token: 'old.team', requester: 'root', nowMs: 2, body }), 'also under a new owner')
  await t.rejects(writeObject('older', 'team'), /its DNS name older.team.svc belongs to the token old.team/)
})

t.test("nobody newly takes the short name of another owner's object", async t => {
  const { write, writeObject, route, tokens } = createRouter()
  await write('eve', 'Cart', ['blog/x'])
  for (const name of ['cart', 'blog'])
    await t.resolves(writeObject(name, 'team'), 'a short name never blocks an object')
  for (const namespace of ['team', 'other']) await writeObject('shop', namespace)
  const holderOf = (name: string) => findShortNameHolder({ token: `${name}.team`, owner: 'namespace team' }, tokens)
  t.strictSame(['cart', 'blog', 'shop'].map(holderOf), ['Cart', 'Cart', undefined])
  await t.rejects(write('eve', 'Shop'), /pods may leave out their own namespace, so it is the same as shop.team/)
  await t.rejects(write('eve', 'mine', ['shop/x']), /hosts cannot have shop/)
  await t.rejects(writeObject('shop', 'other', ['shop']), /hosts cannot have shop/)
  t.equal(route('shop'), undefined)
  await writeObject('db', 'team', ['db'])
  t.equal(route('db'), 'db.team', 'the only object with a short name may take it')
  const off = createRouter(OFF)
  await off.write('eve', 'cart')
  for (const name of ['cart', 'shop']) await off.writeObject(name, 'team')
  await t.resolves(off.write('eve', 'shop'), 'without dns-names')
})

t.test('the URL of a token', async t => {
  const url = clusterUrlOf('shop', 'ada', ON)
  t.equal(url, 'http://shop.apps.svc.cluster.local/')
  const otherPort = { routerService: { ...routerService, port: 8080 } }
  t.equal(clusterUrlOf('shop.team', 'namespace team', otherPort), 'http://shop.team.svc.cluster.local:8080/')
  for (const token of ['shop.team', 'a_b', 'x'.repeat(64)]) t.equal(clusterUrlOf(token, 'ada', ON), undefined, token)
  t.equal(clusterUrlOf('shop', 'ada', OFF), undefined)
  t.equal(tokenUrls('shop', {}, 'https://waiter.example.com', url)[0], url)
  t.equal(tokenUrls('shop', { hosts: ['shop.example'] }, 'https://waiter.example.com', url)[0], 'https://shop.example/')
  t.equal(tokenUrls('shop', {}, 'http://localhost:9091', url)[0], 'http://shop.localhost:9091/')
})

t.test("the API answers at the short name and the addresses of the routers' Service", async t => {
  const hosts = ['waiter', '10.96.0.7', '[fd00::7]', 'shop', '10.96.0.7.example.com']
  const listOwn = (config: typeof ON, isToken: boolean) =>
    hosts.filter(
      withServiceAddresses(
        createWaiterHostTest(config, () => isToken),
        config,
      ),
    )
  t.strictSame(listOwn(ON, false), ['waiter', '10.96.0.7', '[fd00::7]'])
  t.strictSame(listOwn(ON, true), ['10.96.0.7', '[fd00::7]'], 'an older token keeps the short name')
  t.strictSame(listOwn(OFF, false), [])
})
