import { silentLogger } from '@waiter/base'
import { createServicesConfig, createSimpleEntitlements, type TokenRecord } from '@waiter/services'
import { type Change, createMemoryStore, type KeyValueStore } from '@waiter/store'
import { createTestLogger, eventually, within } from '@waiter/testkit'
import t, { type Test } from 'tap'
import { TokenReplica } from '../../router/src/tokens/token-replica.ts'
import { DescriptorCache } from '../../router/src/versions/descriptor-cache.ts'
import { headOf } from '../../router/test/support/fake-exchange.ts'
import { createVersions } from '../../router/test/support/versions.ts'
import { TokenService } from '../src/writers/token-service.ts'

const config = createServicesConfig({ waiterHostnames: ['localhost'] })
const entitlements = createSimpleEntitlements(['alice'])

const token = (changes: Partial<TokenRecord> = {}): TokenRecord => ({
  cmd: 'serve',
  cpus: 1,
  mem: 256,
  version: '1',
  'run-as-user': 'alice',
  'permitted-user': '*',
  owner: 'alice',
  cluster: 'waiter',
  root: 'waiter',
  'last-update-time': 1_700_000_000_000,
  'last-update-user': 'alice',
  ...changes,
})
const text = (changes: Partial<TokenRecord> = {}): string => JSON.stringify(token(changes))

/** A store whose watch is in the test's hands. */
class FakeStore {
  readonly watches: { push(change: Change): void; fail(error: Error): void; end(): void }[] = []
  readonly #inner = createMemoryStore()
  conflicts = 0

  get store(): KeyValueStore {
    return {
      ...this.#inner,
      compareAndSet: async (key, expected, value) => {
        if (this.conflicts === 0) return this.#inner.compareAndSet(key, expected, value)
        // Somebody else was quicker.
        this.conflicts -= 1
        const now = await this.#inner.get(key)
        const other = text({ version: `other-${this.conflicts}` })
        await this.#inner.compareAndSet(key, now?.version ?? 0, other)
        return { kind: 'conflict', current: await this.#inner.get(key) }
      },
      watch: (_prefix, signal) => this.#watch(signal),
    }
  }

  async *#watch(signal: AbortSignal): AsyncIterable<Change> {
    const queue: (Change | Error | 'end')[] = []
    let wake: () => void = () => undefined
    const add = (item: Change | Error | 'end'): void => {
      queue.push(item)
      wake()
    }
    this.watches.push({ push: add, fail: add, end: () => add('end') })
    signal.addEventListener('abort', () => add('end'))
    for (;;) {
      const item = queue.shift()
      if (item === 'end') return
      if (item instanceof Error) throw item
      if (item !== undefined) yield item
      else
        await new Promise<void>(resolve => {
          wake = resolve
        })
    }
  }
}

const put = (name: string, version: number, changes: Partial<TokenRecord> = {}): Change => ({
  kind: 'put',
  entry: { key: `tokens/${name}`, value: text(changes), version },
})
const synced = (version: number): Change => ({ kind: 'synced', version })

function follow(
  t: Test,
  log = silentLogger,
): { fake: FakeStore; replica: TokenReplica; watch: (n: number) => Promise<FakeStore['watches'][number]> } {
  const fake = new FakeStore()
  const replica = new TokenReplica(fake.store, log)
  const running = replica.run()
  t.teardown(async () => {
    replica.stop()
    await running
  })
  return { fake, replica, watch: index => eventually(() => fake.watches[index], `watch ${index}`) }
}

const turn = () => new Promise(resolve => setImmediate(resolve))

t.test('a replica', async t => {
  await t.test('is ready when everything has been read once', async t => {
    const { replica, watch } = follow(t)
    const first = await watch(0)
    first.push(put('a', 1))
    await turn()
    t.equal(replica.isSynced, false)
    first.push(synced(1))
    await within(replica.ready, 'readiness')
    t.match(replica.find('a'), { record: { cmd: 'serve' }, version: 1, etag: /^E-/ })
    t.equal(replica.size, 1)
  })

  await t.test('keeps its cache while the store is down, and then drops deleted tokens', async t => {
    const { replica, watch } = follow(t)
    const first = await watch(0)
    for (const change of [put('kept', 1), put('gone', 2), synced(2)]) first.push(change)
    await replica.ready
    first.fail(new Error('connection lost'))
    const second = await watch(1)
    t.equal(replica.size, 2)
    second.push(put('kept', 1))
    await turn()
    t.ok(replica.find('gone'), 'the listing is not complete yet')
    second.push(synced(5))
    await turn()
    t.equal(replica.find('gone'), undefined)
    t.ok(replica.find('kept'))
    second.end()
    const third = await watch(2)
    t.ok(third, 'a watch that ends without an error is opened anew as well')
  })

  await t.test('ignores late events for older states', async t => {
    const { replica, watch } = follow(t)
    const first = await watch(0)
    for (const change of [put('a', 1), put('b', 2), synced(2)]) first.push(change)
    await replica.ready
    replica.learn('a', text({ version: 'new' }), 7)
    first.push(put('a', 5, { version: 'older' }))
    await turn()
    t.equal(replica.find('a')?.record.version, 'new', 'our own write is newer than what the watch tells')
    first.push({ kind: 'delete', key: 'tokens/b', version: 8 })
    await turn()
    t.equal(replica.find('b'), undefined)
    replica.learn('b', text(), 2)
    t.equal(replica.find('b'), undefined, 'a read from before the deletion')
    replica.learn('b', text(), 9)
    t.ok(replica.find('b'), 'written anew')
  })

  await t.test('a deleted token stays deleted when the watch delivers earlier writes', async t => {
    const { replica, watch } = follow(t)
    const first = await watch(0)
    for (const change of [put('a', 1), synced(1)]) first.push(change)
    await replica.ready
    replica.learn('a', undefined, 4)
    first.push(put('a', 3))
    await turn()
    t.equal(replica.find('a'), undefined)
    first.push({ kind: 'delete', key: 'tokens/a', version: 4 })
    first.push(put('a', 5))
    await turn()
    t.ok(replica.find('a'), 'a later write counts')
  })

  await t.test('an unreadable value does not hide the other tokens', async t => {
    const log = createTestLogger()
    const { replica, watch } = follow(t, log)
    const first = await watch(0)
    first.push({ kind: 'put', entry: { key: 'tokens/broken', value: '{', version: 1 } })
    for (const change of [put('fine', 2), synced(2)]) first.push(change)
    await within(replica.ready, 'readiness')
    t.ok(replica.find('fine'))
    t.match(await log.records.waitFor(({ level }) => level === 'error'), { fields: { key: 'tokens/broken' } })
  })

  await t.test('calls its listeners on every change, and only then', async t => {
    const { replica, watch } = follow(t)
    const first = await watch(0)
    for (const change of [put('a', 1), synced(1)]) first.push(change)
    await replica.ready
    let calls = 0
    replica.onChange(() => calls++)
    first.push(put('a', 1))
    await turn()
    t.equal(calls, 0, 'told again')
    first.push(put('a', 2))
    await turn()
    t.equal(calls, 1)
  })
})

t.test('the descriptor cache', async t => {
  const alice = { principal: 'alice' }
  const setUp = (nowMs = () => 0) => {
    const replica = new TokenReplica(createMemoryStore(), silentLogger)
    const cache = new DescriptorCache({
      nowMs,
      config,
      tokens: replica,
      versions: createVersions(entitlements).versions,
      isOneUser: true,
      findOverrides: () => undefined,
      findServiceDescription: () => ({
        cmd: 'serve',
        cpus: 1,
        mem: 1,
        version: '1',
        'run-as-user': 'alice',
        'permitted-user': '*',
      }),
    })
    const find = (name: string, requester = 'alice') =>
      cache
        .select(headOf({ headers: { host: 'localhost' } }), new Map([['token', name]]))
        .resolveFor({ principal: requester })
    return { replica, cache, find }
  }

  await t.test('a blank x-waiter-token selects the token of each host', async t => {
    const { replica, cache } = setUp()
    for (const host of ['one', 'two']) replica.learn(host, text(), 1)
    for (const blank of ['', '\u00a0'])
      for (const host of ['one', 'two']) {
        const found = cache.select(headOf({ headers: { host } }), new Map([['token', blank]])).resolveFor(alice)
        t.strictSame(found.ok && found.value.discovery.names, [host])
      }
  })

  await t.test('x-waiter-forward-authorization applies only to its own request', async t => {
    const { cache } = setUp()
    const modes = ['true', undefined, 'false', 'true'].map(value => {
      const headers = new Map([['token', '^SERVICE-ID#x']])
      if (value !== undefined) headers.set('forward-authorization', value)
      const found = cache.select(headOf({ headers: { host: 'localhost' } }), headers).resolveFor(alice)
      return found.ok && found.value.authorizationMode
    })
    t.strictSame(modes, ['client', 'client-or-waiter', 'waiter', 'client'])
  })

  await t.test('caches a selection until its token changes', async t => {
    const { replica, find } = setUp()
    replica.learn('app', text(), 1)
    const first = find('app')
    t.equal(first.ok, true)
    t.equal(find('app'), first, 'the very same')
    replica.learn('app', text({ cmd: 'serve more' }), 2)
    const second = find('app')
    t.not(second.ok && second.value.serviceId, first.ok && first.value.serviceId)
    replica.learn('app', text({ deleted: true }), 3)
    t.match(find('app'), { ok: false, error: { status: 404 } })
  })

  await t.test('a deployment of one token leaves the others cached, unless hosts may lead elsewhere', async t => {
    const { replica, find } = setUp()
    for (const name of ['app', 'other']) replica.learn(name, text(), 1)
    const first = find('app')
    replica.learn('other', text({ cmd: 'serve more' }), 2)
    t.equal(find('app'), first)
    replica.learn('other', text({ hosts: ['app.example.com'] }), 3)
    t.not(find('app'), first)
  })

  await t.test('does not cache what was looked up before a write, and resolved after it', async t => {
    const { replica, cache, find } = setUp()
    replica.learn('app', text(), 1)
    const early = cache.select(headOf({ headers: { host: 'localhost' } }), new Map([['token', 'app']]))
    replica.learn('app', text({ cmd: 'serve more' }), 2)
    find('missing')
    early.resolveFor(alice)
    t.match(find('app'), { value: { core: { cmd: 'serve more' } } })
  })

  await t.test('drops the selections that no request uses any more, and keeps a busy one', async t => {
    let nowMs = 0
    const { replica, find } = setUp(() => nowMs)
    const names = ['rare-0', 'rare-1', 'rare-2']
    for (const name of ['busy', ...names]) replica.learn(name, text(), 1)
    const [busy, rare] = [find('busy'), find('rare-0')]
    for (const name of names.slice(1)) {
      nowMs += 120_000
      for (const asked of ['busy', name]) find(asked)
    }
    t.equal(find('busy'), busy)
    t.not(find('rare-0'), rare)
  })

  await t.test('keeps users, hosts and headers separate', async t => {
    const { replica, cache, find } = setUp()
    replica.learn('app', text(), 1)
    t.equal(find('app').ok, true)
    t.match(cache.select(headOf({ headers: { host: 'app' } }), undefined).resolveFor(alice), { ok: true })
    t.match(cache.select(headOf({ headers: { host: 'localhost' } }), undefined).resolveFor(alice), { ok: false })
    t.not(find('app', 'bob'), find('app', 'alice'))
  })

  await t.test('does not cache failures', async t => {
    const { find } = setUp()
    t.match(find('app'), { ok: false, error: { status: 404, kind: 'token-not-found' } })
    t.not(find('app'), find('app'))
  })

  await t.test('does not cache requests with description headers', async t => {
    const { replica, cache } = setUp()
    replica.learn('app', text(), 1)
    const headers = new Map([
      ['token', 'app'],
      ['cpus', '2'],
    ])
    const head = headOf({ headers: { host: 'localhost' } })
    const first = cache.select(head, headers).resolveFor(alice)
    t.match(first, { ok: true, value: { core: { cpus: 2 } } })
    t.not(cache.select(head, headers).resolveFor(alice), first)
  })

  await t.test('is bounded', async t => {
    const { replica, find } = setUp()
    const ENTRIES_MAX = 20_000
    replica.learn('app', text(), 1)
    const first = find('app', 'user-0')
    for (let user = 1; user < ENTRIES_MAX - 1; user++) find('app', `user-${user}`)
    t.equal(find('app', 'user-0'), first, 'not full yet')
    find('app', 'one more')
    find('app', 'one too many')
    t.not(find('app', 'user-0'), first, 'all were forgotten')
  })

  await t.test('a token in maintenance is not cached as a plain selection', async t => {
    const { replica, cache } = setUp()
    const select = () => cache.select(headOf({ headers: { host: 'app' } }), undefined)
    replica.learn('app', text(), 1)
    t.equal(select().isPlain, true)
    replica.learn('app', text({ maintenance: { message: 'back soon' } }), 2)
    t.equal(select().isPlain, false)
    t.match(select().discovery, {
      ok: true,
      value: { maintenance: { token: 'app', owner: 'alice', message: 'back soon' } },
    })
  })

  await t.test('requests with and without consent are cached separately', async t => {
    const replica = new TokenReplica(createMemoryStore(), silentLogger)
    const isOneUser = false
    const cache = new DescriptorCache({
      config,
      tokens: replica,
      versions: createVersions(entitlements).versions,
      isOneUser,
      findOverrides: () => undefined,
      findServiceDescription: () => undefined,
    })
    replica.learn('app', text({ 'run-as-user': '*', 'permitted-user': '*' }), 1)
    const selection = cache.select(headOf({ headers: { host: 'app' } }), undefined)
    t.match(selection.resolveFor(alice), { ok: false, error: { kind: 'consent-required' } })
    const agreed = selection.resolveFor({ ...alice, hasConsent: true })
    t.match(agreed, { ok: true, value: { core: { 'run-as-user': 'alice', 'permitted-user': 'alice' } } })
    t.equal(selection.resolveFor({ ...alice, hasConsent: true }), agreed, 'the very same')
    t.match(selection.resolveFor(alice), { ok: false }, 'still')
    t.match(selection.resolveFor({ principal: 'bob', hasConsent: true }), { value: { core: { 'run-as-user': 'bob' } } })
  })
})

t.test('the token service', async t => {
  const setUp = () => {
    const fake = new FakeStore()
    const replica = new TokenReplica(fake.store, silentLogger)
    const tokens = new TokenService({ store: fake.store, replica, services: config, entitlements })
    const post = (version: string, ifMatch?: string) =>
      tokens.post({
        token: 'app',
        body: { cmd: 'serve', cpus: 1, mem: 256, version, 'run-as-user': 'alice' },
        updateMode: undefined,
        ifMatch,
        host: 'localhost',
        requester: 'alice',
        nowMs: Date.now(),
      })
    const remove = (isHardDelete: boolean, ifMatch?: string) =>
      tokens.delete({ token: 'app', isHardDelete, ifMatch, requester: 'alice', nowMs: Date.now() })
    return { fake, replica, tokens, post, remove }
  }

  await t.test('the router sees its own write immediately', async t => {
    const { replica, tokens, post, remove } = setUp()
    t.match(await post('1'), { operationResult: 'token-created' })
    t.equal(replica.find('app')?.record.version, '1')
    t.match(await post('2'), { operationResult: 'token-updated' })
    t.equal((await tokens.read('app')).record?.version, '2')
    const written = (await tokens.read('app')).version
    t.match(await post('2'), { operationResult: 'token-no-op' })
    t.equal((await tokens.read('app')).version, written, 'a no-op writes nothing')
    await remove(false)
    t.equal(replica.find('app')?.record.deleted, true)
    await post('3')
    await remove(true, replica.find('app')?.etag)
    t.equal(replica.find('app'), undefined)
    t.strictSame(await tokens.read('app'), { record: undefined, version: 0 })
  })

  await t.test('decides again on the current value after a conflict', async t => {
    const { fake, tokens, post } = setUp()
    await post('1')
    fake.conflicts = 3
    t.match(await post('2'), { operationResult: 'token-updated' })
    const { record } = await tokens.read('app')
    t.equal(record?.version, '2')
    t.equal(record?.previous?.version, 'other-0', 'the history has what the other wrote')
  })

  await t.test('gives up after too many conflicts', async t => {
    const { fake, post } = setUp()
    await post('1')
    fake.conflicts = 10
    await t.rejects(post('2'), { code: 'WTR_TOKEN_BUSY', status: 503, retryable: true })
    t.equal(fake.conflicts, 0)
  })

  await t.test('a retry does not bypass a precondition that no longer holds', async t => {
    const { fake, replica, post } = setUp()
    await post('1')
    const etag = replica.find('app')?.etag
    fake.conflicts = 1
    await t.rejects(post('2', etag), { code: 'WTR_TOKEN_REFUSED', status: 412 })
  })

  await t.test('reports the errors of the token rules', async t => {
    const { remove, post } = setUp()
    await t.rejects(remove(false), { code: 'WTR_TOKEN_REFUSED', status: 404 })
    await t.rejects(post('x'.repeat(2_000)), { status: 400, code: 'WTR_TOKEN_REFUSED' })
  })
})

t.test("an owner's stored bytes are limited, and a token can always be deleted", async t => {
  const document = (variables: number, more: object = {}) => ({
    cmd: 'serve',
    cpus: 1,
    mem: 256,
    version: '1',
    'run-as-user': 'alice',
    env: Object.fromEntries(Array.from({ length: variables }, (_, at) => [`V${at}`, '\u4e2d'.repeat(500)])),
    ...more,
  })
  const setUp = (storedBytesPerOwnerMax: number, store = createMemoryStore()) => {
    const replica = new TokenReplica(store, silentLogger)
    const services = { ...config, token: { ...config.token, historyLengthMax: 10, storedBytesPerOwnerMax } }
    const tokens = new TokenService({ store, replica, services, entitlements })
    const about = { host: 'localhost', requester: 'alice', nowMs: 1 }
    return {
      store,
      replica,
      post: (token: string, body: object) => tokens.post({ token, body: body as never, ...about }),
      remove: (token: string) => tokens.delete({ token, isHardDelete: false, ...about }),
    }
  }

  await t.test('history that does not fit into a value loses its oldest versions', async t => {
    const { replica, post, remove } = setUp(100_000_000)
    for (let at = 0; at < 9; at++) await post('large', document(90, { version: String(at) }))
    const { record, bytes } = replica.find('large')!
    t.equal(record.version, '8')
    t.equal(record.previous?.version, '7')
    t.ok(bytes <= 2 ** 20 && bytes > 900_000, `${bytes} bytes`)
    await remove('large')
    t.match(replica.find('large'), { record: { deleted: true, version: '8', previous: { version: '8' } } })
  })

  await t.test('at the limit, tokens can be changed, shrunk and deleted, but cannot grow', async t => {
    const { replica, post, remove } = setUp(280_000)
    await post('one', document(90))
    await post('two', document(90))
    const refusal = {
      code: 'WTR_OWNER_FULL',
      status: 403,
      message: /alice stores .* raise token-config\.limit-bytes-per-owner/,
    }
    await t.rejects(post('three', document(90)), refusal)
    await t.rejects(post('one', document(99)), refusal)
    await post('one', document(90, { version: '2' }))
    t.equal(replica.find('one')?.record.previous, undefined, 'there is no room for the former version')
    await post('one', document(3, { version: '3' }))
    t.match(replica.find('one')?.record, { version: '3', previous: { version: '2' } })
    await remove('two')
    t.match(replica.find('two')?.record, { deleted: true, cmd: 'serve' }, 'there is room for what it was')
    await post('three', document(90))
    await remove('three')
    t.match(replica.find('three')?.record, { deleted: true, owner: 'alice', cmd: undefined }, 'now there is not')
    t.equal(replica.usageOf('alice').liveTokens, 1)
    await post('three', document(90))
  })

  await t.test('the same applies to an owner who exceeds a lowered limit', async t => {
    const before = setUp(100_000_000)
    for (const token of ['one', 'two']) await before.post(token, document(90))
    const { replica, post, remove } = setUp(1_000, before.store)
    for (const token of ['one', 'two']) replica.learn(token, (await before.store.get(`tokens/${token}`))!.value, 1)
    await t.rejects(post('new', document(1)), { code: 'WTR_OWNER_FULL' })
    await post('one', document(50))
    await remove('one')
    await remove('two')
    t.ok(replica.usageOf('alice').deletedBytes < 500)
    t.strictSame(replica.usageOf('bob'), { liveTokens: 0, liveBytes: 0, deletedBytes: 0 })
  })
})
