import { silentLogger } from '@waiter/base'
import type { Exchange, RequestHead } from '@waiter/proxy'
import { createServicesConfig, createSimpleEntitlements, STORE_PREFIXES, setTag } from '@waiter/services'
import { createMemoryStore, type KeyValueStore } from '@waiter/store'
import t from 'tap'
import { TokenService } from '../../api/src/writers/token-service.ts'
import { ForeignPages } from '../src/gates/foreign-pages.ts'
import { ServiceFinder } from '../src/pipeline/service-finder.ts'
import { TokenReplica } from '../src/tokens/token-replica.ts'
import { DescriptorCache, type Selection } from '../src/versions/descriptor-cache.ts'

const config = createServicesConfig({ waiterHostnames: ['localhost', 'waiter.p.com'], machineHostname: 'web1.p.com' })
const entitlements = createSimpleEntitlements(['root'])

/** Creates the parts of a router whose watch of the store delivers nothing. */
function createRouter(store: KeyValueStore) {
  const replica = new TokenReplica(store, silentLogger)
  const service = new TokenService({ store, replica, services: config, entitlements })
  const cache = new DescriptorCache({
    config,
    tokens: replica,
    entitlements,
    isOneUser: true,
    findServiceDescription: () => undefined,
    findOverrides: () => undefined,
    versions: {
      choose: value => ({
        resolution: { ok: true, value, fallbackFrom: undefined, answerHeaders: [] },
        splitter: undefined,
      }),
      forget: () => undefined,
    },
  })
  const descriptions = { find: () => undefined, learn: async () => false }
  return {
    replica,
    cache,
    finder: new ServiceFinder({
      descriptors: cache,
      internalGate: { admits: () => false },
      tokens: replica,
      descriptions,
      store,
      log: silentLogger,
    }),
    write: (requester: string, token: string, hosts: string[] = [], more = {}) =>
      service.post({
        token,
        requester,
        nowMs: 1,
        body: { cmd: 'serve', version: '1', cpus: 1, mem: 1, hosts, ...more },
      }),
    tag: (token: string, name: string) =>
      service.changeTags(token, record => {
        const findHostHolder = (host: string) => replica.listHolders(host)[0]
        const input = { token, record, rollout: undefined, config, user: record.owner, nowMs: 1, findHostHolder }
        const tagged = setTag({ name }, input)
        if (!tagged.ok) throw new Error(tagged.error.message)
        return tagged.value
      }),
    erase: (token: string, isHardDelete = false) =>
      service.delete({ token, requester: 'root', nowMs: 2, isHardDelete }),
  }
}

function headOf(address: string): RequestHead {
  const [, authority = '', path = '', query = null] = /^([^/]*)([^?]*)(?:\?(.*))?$/.exec(address) ?? []
  const get = (name: string) => (name === 'sec-fetch-site' ? 'same-origin' : undefined)
  return { authority, host: authority.toLowerCase().replace(/:\d+$/, ''), path: path || '/', query, get } as RequestHead
}

const exchangeOf = (address: string) => ({ head: headOf(address) }) as Exchange
const tokenOf = ({ discovery }: Selection) => (discovery.ok ? discovery.value.records[0]?.token : undefined)

t.test('the cache serves each host and path from its token, and follows changes', async t => {
  const { cache, write, replica } = createRouter(createMemoryStore())
  await write('root', 'site', ['a.com', '*.p.com'])
  await write('root', 'api', ['a.com/api', 'b.com/api', 'named.com/api'])
  await write('root', 'Named.com')
  const select = (address: string): Selection => {
    const selection = cache.select(headOf(address), undefined)
    selection.resolveFor({ principal: 'root' })
    return selection
  }
  const cases = [
    ['a.com', 'site'],
    ['A.com:8080/api/x', 'api'],
    ['b.com', undefined],
    ['b.com/api', 'api'],
    ['named.com', 'Named.com'],
    ['named.com/api', 'api'],
    ['x.p.com', 'site'],
    ['waiter.p.com', undefined],
    ['web1.p.com', undefined],
    ['a.com/waiter-consent/api/x', 'api'],
    ['a.com/waiter-consent?path=%2Fapi', 'api'],
    ['a.com/waiter-consent', 'site'],
    ['a.com/waiter-ping?path=/api', 'site'],
  ] as const
  for (const [address, token] of cases) t.equal(tokenOf(select(address)), token, address)
  t.equal(select('y.p.com'), select('a.com'), 'the hosts of a token share one cache entry')
  const described = cache.select(headOf('a.com/api'), new Map([['mem', '2']]))
  t.equal(tokenOf(described), 'api', 'a request with parameters in headers')

  replica.findRoutes = () => t.fail('a warm request searched the index') as never
  for (const address of ['a.com', 'b.com/api', 'x.p.com', 'named.com']) select(address)
  Reflect.deleteProperty(replica, 'findRoutes')
  await write('root', 'api', [])
  t.equal(tokenOf(select('a.com/api')), 'site')
})

t.test('a router finds a host that another router has just written', async t => {
  const store = createMemoryStore()
  await createRouter(store).write('root', 'site', ['a.com/x', '*.p.com'])
  for (const address of ['a.com/x', 'y.p.com'])
    t.equal(tokenOf(await createRouter(store).finder.select(exchangeOf(address), undefined)), 'site', address)
})

t.test('of two routers that give one name to two owners at the same time, one fails', async t => {
  type Write = Parameters<ReturnType<typeof createRouter>['write']>
  const pairs: [Write, Write][] = [
    [
      ['alice', 'one', ['a.com']],
      ['bob', 'two', ['A.com/api']],
    ],
    [
      ['alice', 'one', ['a.com']],
      ['bob', 'a.com'],
    ],
    [
      ['root', 'one', ['*.a.com']],
      ['bob', 'two', ['x.a.com']],
    ],
  ]
  for (const pair of [...pairs, ...pairs.map(one => one.toReversed())]) {
    const store = createMemoryStore()
    const outcomes = await Promise.allSettled(pair.map(write => createRouter(store).write(...write)))
    const statuses = outcomes.map(outcome => (outcome.status === 'fulfilled' ? 200 : outcome.reason.status))
    t.strictSame(statuses.sort(), [200, 403], JSON.stringify(pair))
  }
})

t.test('a router whose watch lags decides by the current tokens, and gates do not pile up', async t => {
  const store = createMemoryStore()
  const [one, two] = [createRouter(store), createRouter(store)]
  await one.write('root', 'site', ['a.com', '*.p.com'])
  await t.rejects(createRouter(store).write('bob', 'x.p.com'), { status: 403 })
  await t.rejects(two.write('bob', 'blog', ['a.com']), { status: 403 })
  await one.write('root', 'site', ['b.org'])
  await t.resolves(two.write('bob', 'blog', ['a.com']), 'the name is free')
  for (const token of ['site', 'blog']) for (const isHard of [false, true]) await one.erase(token, isHard)
  t.strictSame(await Array.fromAsync(store.list(STORE_PREFIXES.tokenGates)), [])
})

t.test('a page on a listed host is a page of its token', async t => {
  const { replica, write, erase } = createRouter(createMemoryStore())
  await write('alice', 'site', ['a.com'])
  await write('alice', 'api', ['a.com/api'])
  const pages = new ForeignPages({
    isLocalOnly: false,
    isWaiterHost: () => false,
    tokens: replica,
    credentialOf: () => 'key',
    isOneUser: () => false,
    isAllowedInApi: () => false,
    unsupportedHeaders: [],
  })
  const page = exchangeOf('a.com')
  t.match(pages.refuseHeaders(page, new Map([['token', 'other']]), undefined), { status: 403 })
  t.equal(pages.withoutOwnToken(page, new Map([['token', 'site']])).size, 0)
  t.equal(pages.refuseTicket(page, 'api'), undefined, 'it may poll a request to another token of its host')
  t.match(pages.refuseTicket(page, 'other'), { status: 403 })
  for (const token of ['site', 'api']) await erase(token)
  t.ok(pages.isPageOfToken(page), 'also after a deletion')
})

t.test('the address of a version leads to the token of its base, unless that is a registered domain', async t => {
  const { cache, write } = createRouter(createMemoryStore())
  await write('root', 'site', ['a.com', 'www.a.com', '*.p.com'])
  await write('root', 'api', ['www.a.com/api', 'api.p.com'])
  for (const [address, expected] of [
    ['www.a.com', 'site undefined'],
    ['www---v1.a.com', 'site v1'],
    ['www---v2.a.com', 'site v2'],
    ['www---v1.a.com/api', 'api v1'],
    ['api---v1.p.com', 'api v1'],
    ['other---v1.p.com', 'site undefined'],
    ['a---v1.com.localhost', 'site v1'],
    ['a---v1.com', 'undefined undefined'],
  ] as const) {
    const selection = cache.select(headOf(address), undefined)
    selection.resolveFor({ principal: 'root' })
    const selector = selection.discovery.ok ? selection.discovery.value.version?.selector : 'refused'
    t.equal(`${tokenOf(selection)} ${selector}`, expected, address)
  }
})

t.test('a tag and a token do not both get a name, even through routers that know nothing of each other', async t => {
  const store = createMemoryStore()
  await createRouter(store).write('alice', 'shop')
  await createRouter(store).tag('shop', 'v1')
  await t.rejects(createRouter(store).write('bob', 'shop---v1'), /address of a version of shop/)
  await createRouter(store).write('bob', 'shop---v2')
  await t.rejects(createRouter(store).tag('shop', 'v2'), /belongs to the token shop---v2/)

  const [lagging, exchange] = [createRouter(store), exchangeOf('shop')]
  await lagging.finder.select(exchange, undefined)
  await createRouter(store).tag('shop', 'v3')
  const { discovery } = await lagging.finder.select(exchange, new Map([['version', 'v3']]))
  t.ok(discovery.ok && discovery.value.version?.found, 'a router finds a tag that another one has just set')
})
