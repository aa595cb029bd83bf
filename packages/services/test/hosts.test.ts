import { createPrng } from '@waiter/base'
import t from 'tap'
import { createSimpleEntitlements } from '../src/access/entitlements.ts'
import { createServicesConfig } from '../src/config.ts'
import { HostClaims } from '../src/hosts/host-claims.ts'
import { matchRoute } from '../src/hosts/host-routes.ts'
import { tokenUrls } from '../src/hosts/token-urls.ts'
import { checkHosts, formatHostEntry, HOSTS_MAX, parseHostEntry } from '../src/keys/checks/host-entry.ts'
import type { TokenRecord } from '../src/model/token.ts'
import { findHostToken } from '../src/tokens/host-token.ts'
import { tokenEtag } from '../src/tokens/token-etag.ts'
import { validateServicesConfig } from '../src/validate-config.ts'
import { hostKey } from '../src/values/host-names.ts'
import { planRollback } from '../src/versions/token-versions.ts'
import { post, root } from './fixtures.ts'

const config = createServicesConfig({ waiterHostnames: ['localhost', 'waiter.example.com'], machineHostname: 'web1' })

/** Holds tokens, and writes and routes them by the pure rules. */
class World {
  readonly tokens = new Map<string, TokenRecord>()
  readonly claims = new HostClaims()

  write(requester: string, token: string, keys: object = {}, isAdminMode = false) {
    const existing = this.tokens.get(token)
    const result = post({
      token,
      existing,
      requester,
      config,
      body: { cmd: 'serve', ...keys },
      ...(isAdminMode ? { updateMode: 'admin', ifMatch: existing && tokenEtag(existing) } : {}),
      findOverlaps: name => this.claims.findOverlaps(name),
      findNamed: name => this.live().filter(one => hostKey(one.token) === hostKey(name)),
    })
    if (!result.ok) return { status: result.error.status, text: result.error.message }
    this.#store(token, result.value.record)
    return { status: 200, text: result.value.body.warnings?.join('\n') ?? '' }
  }

  delete(token: string): void {
    const record = this.tokens.get(token)
    if (record !== undefined) this.#store(token, { ...record, deleted: true })
  }

  live() {
    return [...this.tokens].flatMap(([token, { deleted, owner, hosts = [] }]) =>
      deleted ? [] : [{ token, owner, hosts }],
    )
  }

  route(host: string, path = '/'): string | undefined {
    const named = findHostToken(host, { find: name => this.live().find(one => one.token === name) })
    const routes = this.claims.findRoutes(host, named)
    return routes === undefined ? named?.token : matchRoute(routes, path)
  }

  #store(token: string, record: TokenRecord): void {
    this.tokens.set(token, record)
    this.claims.update(token, record)
  }
}

t.test('an entry is parsed into its normal form', async t => {
  for (const [text, normal] of [
    ['example.com', 'example.com'],
    ['WWW.Example.COM.', 'www.example.com'],
    ['example.com/', 'example.com'],
    ['Example.com./API/v1.2/', 'example.com/API/v1.2'],
    ['example.com/.well-known', 'example.com/.well-known'],
    ['*.Preview.example.com/api', '*.preview.example.com/api'],
    ['XN--bcher-kva.example', 'xn--bcher-kva.example'],
    ['1st.example', '1st.example'],
    ['intranet', 'intranet'],
  ] as const) {
    const entry = parseHostEntry(text)
    t.equal(entry.ok && formatHostEntry(entry.value), normal, text)
  }
})

t.test('an invalid value is refused with its place and the reason', async t => {
  const cases: [RegExp, ...unknown[]][] = [
    [/must be a string/, 7, null, ['a.com']],
    [/ASCII form/, 'bücher.example', '\u212a.com'],
    [/scheme/, 'https://example.com'],
    [/without a port/, 'example.com:8080', '[::1]'],
    [/not an IP address/, '10.0.0.1', '*.0.0.1'],
    [/whole first label/, '*', 'a*.example.com', 'a.*.com', '*.*.com'],
    [/labels of 1 to 63/, '', '/api', '*.', 'a..b', '.a', '-a.com', 'a b', 'a,b', 'u@a.com', `${'a'.repeat(64)}.com`],
    [/at most 253/, `${'a.'.repeat(127)}com`],
    [/not have \* in its path/, 'a.com/api/*'],
    [/between single slashes/, 'a.com//b', 'a.com/../b', 'a.com/.', 'a.com/a%2Fb', 'a.com/b?c', 'a.com/ü'],
    [/at most 256/, `a.com/${'b'.repeat(256)}`],
  ]
  for (const [reason, ...values] of cases)
    for (const value of values) t.match(checkHosts([value], 'hosts') ?? '', reason, String(value).slice(0, 30))
  t.equal(checkHosts(['a.com', 'A.com./'], 'hosts'), 'hosts[1] ("A.com./") repeats an earlier entry.')
  const many = Array.from({ length: HOSTS_MAX + 1 }, (_, index) => `h${index}.com`)
  for (const value of ['a.com', {}, many]) t.match(checkHosts(value, 'hosts') ?? '', /^hosts must be a list of at most/)
  for (const value of [[], many.slice(1)]) t.equal(checkHosts(value, 'hosts'), undefined)
  const profiles = { web: { defaults: { hosts: ['a.com'] } } }
  t.notOk(validateServicesConfig(createServicesConfig({ profiles })).ok, 'a profile cannot give hosts')
})

t.test('a request goes to the most specific entry', async t => {
  const world = new World()
  for (const [token, ...hosts] of [
    ['site', 'example.com', 'www.example.com'],
    ['api', 'example.com/api', 'only.com/api', 'named.com/api', 'a.preview.com/api'],
    ['v2', 'example.com/api/v2'],
    ['preview', '*.preview.com', 'named.com'],
    ['assets', '*.preview.com/assets'],
    ['fixed', 'fixed.preview.com'],
    ['named.com'],
    ['own.preview.com'],
  ] as const)
    t.equal(world.write(root, token, { hosts }).status, 200, token)
  for (const [host, path, token] of [
    ['example.com', '/', 'site'],
    ['WWW.example.com.', '/api', 'site'],
    ['example.com.localhost', '/api', 'api'],
    ['example.com', '*', 'site'],
    ['example.com', '/api/', 'api'],
    ['example.com', '/apix', 'site'],
    ['example.com', '/API', 'site'],
    ['example.com', '/api/v2/x', 'v2'],
    ['example.com', '/api/v22', 'api'],
    ['example.com', '/api/../x', 'site'],
    ['example.com', '/api/%2e%2E/x', 'site'],
    ['example.com', '/../x/.././%61pi/%zz', 'api'],
    ['example.com', '/api%2Fv2', 'site'],
    ['only.com', '/', undefined],
    ['named.com', '/', 'named.com'],
    ['named.com', '/api', 'api'],
    ['x.preview.com', '/', 'preview'],
    ['x.preview.com', '/assets/a.css', 'assets'],
    ['a.preview.com', '/api', 'api'],
    ['a.preview.com', '/', 'preview'],
    ['fixed.preview.com', '/assets', 'fixed'],
    ['own.preview.com', '/assets', 'own.preview.com'],
    ['preview.com', '/', undefined],
    ['.preview.com', '/', undefined],
    ['*.preview.com', '/', undefined],
    ['x.y.preview.com', '/', undefined],
  ] as const)
    t.equal(world.route(host, path), token, host + path)
  world.delete('site')
  t.equal(world.route('www.example.com'), undefined)
  t.ok(world.claims.isListed('www.example.com'), 'pages of a deleted token may still be open')
  world.claims.update('site', undefined)
  t.notOk(world.claims.isListed('www.example.com'))
})

t.test('a host name and all of its paths belong to one owner', async t => {
  const setUp = (): World => {
    const world = new World()
    world.write('bob', 'old.preview.com')
    world.write('bob', 'blog', { hosts: ['blog.bob.com'] })
    world.write('alice', 'site', { hosts: ['example.com'], editor: 'eve' })
    world.write('alice', 'api', { hosts: ['example.com/api', 'only.com/api'] })
    world.write('alice', 'named.com')
    world.write('alice', 'part', { hosts: ['named.com/part'] })
    world.write('alice', 'preview')
    world.write(root, 'preview', { hosts: ['*.preview.com'] })
    return world
  }
  const cases: [requester: string, token: string, keys: object, status: number, text?: RegExp][] = [
    ['bob', 'new', { hosts: ['EXAMPLE.com.'] }, 403, /of another owner has example.com/],
    ['bob', 'new', { hosts: ['example.com.localhost'] }, 403],
    ['bob', 'new', { hosts: ['only.com/other'] }, 403],
    ['bob', 'new', { hosts: ['x.preview.com'] }, 403, /has \*.preview.com/],
    ['bob', 'new', { hosts: ['site'] }, 403, /name of another owner's token/],
    ['bob', 'new', { hosts: ['www.example.com', 'preview.com', 'x.y.preview.com'] }, 200],
    ['bob', 'Only.com', {}, 403, /The name Only.com is taken/],
    ['bob', 'x.preview.com', {}, 403],
    ['bob', 'old.preview.com', { version: '2' }, 200],
    ['bob', 'old.preview.com', { owner: 'carol' }, 200],
    ['bob', 'blog', { owner: 'alice', hosts: ['example.com/login'] }, 403],
    ['bob', 'blog', { owner: 'carol', hosts: ['blog.bob.com'] }, 200],
    ['bob', 'new', { hosts: ['*.new.com'] }, 403, /Only an administrator may write or grant/],
    ['alice', 'new', { hosts: ['example.com/new', 'x.preview.com'] }, 200],
    ['alice', 'new', { hosts: ['example.com/api/'] }, 409, /the token api has the same entry/],
    ['alice', 'new', { hosts: ['named.com'] }, 200, /no effect while the token named.com exists/],
    ['alice', 'new', { hosts: ['waiter.example.com/x'] }, 403, /Waiter's own/],
    ['alice', 'new', { hosts: ['WEB1'] }, 403, /Waiter's own/],
    ['alice', 'new', { hosts: ['*.preview.com/x'] }, 403],
    ['alice', 'api', { owner: 'bob', hosts: ['example.com/api'] }, 403],
    ['alice', 'named.com', { owner: 'bob' }, 403, /before you change the owner/],
    ['alice', 'preview', { version: '2', hosts: ['*.preview.com', '*.preview.com/x'] }, 200],
    ['alice', 'preview', { owner: 'bob', hosts: ['*.preview.com'] }, 403, /ask an administrator to change the owner/],
    ['eve', 'site', { editor: 'eve', version: '2', hosts: ['example.com'] }, 200],
    ['eve', 'site', { editor: 'eve', hosts: ['example.com', 'example.com/api/x'] }, 403, /edit parameter hosts/],
    [root, 'preview', { owner: 'bob', hosts: ['*.preview.com'] }, 200],
    [root, 'site', { hosts: ['*.bob.com'] }, 403, /has blog.bob.com/],
    [root, 'blog', { hosts: ['*.preview.com/x'] }, 403],
  ]
  for (const [requester, token, keys, status, text = /^/] of cases)
    t.match(setUp().write(requester, token, keys), { status, text }, `${requester} ${token} ${JSON.stringify(keys)}`)

  const world = setUp()
  t.equal(world.route('old.preview.com'), 'old.preview.com', 'a token that is older than a wildcard keeps its name')
  t.equal(world.write(root, 'copy', { owner: 'bob', hosts: ['example.com'] }, true).status, 403, 'admin mode')
  t.equal(world.write(root, 'example.com', { owner: 'bob' }, true).status, 200, 'a copy keeps its name')
  t.equal(world.route('example.com', '/api'), 'example.com', 'and shares no path with another owner')
  t.equal(world.write('alice', 'site', { version: '2', hosts: ['example.com'] }).status, 200)
  world.delete('preview')
  t.equal(world.write('alice', 'preview', { hosts: ['*.preview.com'] }).status, 403, 'a grant ends with its token')
  t.equal(world.write('bob', 'new', { hosts: ['x.preview.com'] }).status, 200, 'a deletion frees the names')
})

t.test('a rollback keeps the current hosts', async t => {
  const world = new World()
  world.write('alice', 'site', { version: '1', hosts: ['old.com'] })
  world.write('alice', 'site', { version: '2', hosts: ['new.com'] })
  const viewer = { requester: 'alice', entitlements: createSimpleEntitlements() }
  const body = planRollback({
    token: 'site',
    latest: world.tokens.get('site')!,
    rollout: undefined,
    to: undefined,
    viewer,
    config,
  })
  t.match(body, { value: { version: '1', hosts: ['new.com'] } })
})

t.test('after any writes, a host has one owner, and no write takes a host from another owner', async t => {
  const names = ['a.com', 'x.a.com', 'y.a.com', 'x.y.a.com', 'a.com.localhost', 'shop']
  const entries = [...names, 'A.com.', '*.a.com', '*.y.a.com', '*.com'].flatMap(name => [
    name,
    `${name}/p`,
    `${name}/p/q`,
  ])
  const paths = ['/', '/p', '/p/q']
  const problems: string[] = []
  let sharedHosts = 0
  for (let seed = 1; seed <= 25; seed++) {
    const prng = createPrng(seed)
    const pick = <T>(list: readonly T[]): T => list[prng.below(list.length)]!
    const world = new World()
    const tokensOf = (host: string): string[] => [...new Set(paths.flatMap(path => world.route(host, path) ?? []))]
    const ownerOf = (token: string | undefined) => world.tokens.get(token ?? '')?.owner
    for (let step = 0; step < 40; step++) {
      const token = pick(['t1', 't2', 't3', 't4', 't5', ...names.slice(0, 3)])
      const before = names.map(tokensOf)
      const keys = { hosts: [pick(entries)], ...pick([{}, {}, { owner: 'alice' }, { owner: 'bob' }]) }
      if (prng.next() < 0.1) world.delete(token)
      else world.write(pick(['alice', 'alice', 'bob', root]), token, keys)
      for (const [index, host] of names.entries()) {
        const now = tokensOf(host)
        if (now.length > 1) sharedHosts += 1
        if (new Set(now.map(ownerOf)).size > 1) problems.push(`seed ${seed}, step ${step}: ${host} has two owners`)
        const robbed = before[index]!.find(old => old !== token && ownerOf(old) !== ownerOf(now[0]))
        if (robbed !== undefined) problems.push(`seed ${seed}, step ${step}: ${robbed} has lost ${host}`)
      }
    }
    const fresh = new HostClaims()
    for (const [token, record] of [...world.tokens].reverse()) fresh.update(token, record)
    for (const host of names)
      if (
        JSON.stringify(fresh.findRoutes(host, undefined)) !== JSON.stringify(world.claims.findRoutes(host, undefined))
      )
        problems.push(`seed ${seed}: the routes of ${host} depend on the order of writes`)
  }
  t.strictSame(problems, [])
  t.ok(sharedHosts > 0, 'some tokens shared a host')
})

t.test('lists the URLs of a token, the most useful one first', async t => {
  const hosts = ['*.preview.com', 'Example.com', 'example.com/api/']
  for (const [record, routerUrl, ...urls] of [
    [undefined, 'http://127.0.0.1:9091', 'http://shop.localhost:9091/'],
    [{ hosts: ['*.a.com', 'shop'] }, 'http://waiter:9091/', 'http://shop:9091/'],
    [{ hosts }, 'https://waiter.com', 'https://example.com/', 'https://example.com/api', 'https://shop/'],
    [{ hosts }, 'http://localhost:1', 'http://shop.localhost:1/', 'http://example.com:1/', 'http://example.com:1/api'],
  ] as const)
    t.strictSame(tokenUrls('shop', record, routerUrl), urls, routerUrl)
})
