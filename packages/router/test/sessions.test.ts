import { once } from 'node:events'
import { createServer, type IncomingHttpHeaders, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { createSealedBox } from '@waiter/auth'
import { type Descriptor, STORE_PREFIXES } from '@waiter/services'
import type { SessionPlace } from '@waiter/slots'
import { eventually } from '@waiter/testkit'
import t, { type Test } from 'tap'
import { SESSION_COOKIE_CHARS_MAX, SessionCookies } from '../src/request/session-cookies.ts'
import { exampleView, startTestRouter } from './support/started-router.ts'

const GUESS = { metadata: { 'guessed-affinity': 'cookie' } }
const SERVICE = { cmd: 'serve', cpus: 0.1, mem: 64, version: '1', 'run-as-user': 'alice', 'permitted-user': '*' }

/** Starts a router with the token `shop` and two instances of one slot, `a` and `b`. The test plays the leader. */
async function begin(t: Test, affinity: string, keys: object = {}) {
  const { router, call, link, store, watch } = await startTestRouter(t)
  const { table } = router
  const held: ServerResponse[] = []
  const ports = new Map<string, number>()
  for (const name of ['a', 'b']) {
    const backend = createServer(({ url }, response) => {
      if (url === '/login') response.setHeader('set-cookie', 'sid=1')
      if (url === '/hold') held.push(response)
      else response.end(name)
    })
    await once(backend.listen(0, '127.0.0.1'), 'listening')
    t.teardown(() => void backend.close().closeAllConnections())
    ports.set(name, (backend.address() as AddressInfo).port)
  }
  const write = async (changes: object = {}): Promise<void> => {
    const body = JSON.stringify({ ...SERVICE, affinity, ...keys, ...changes })
    const headers = { 'content-type': 'application/json' }
    const answer = await call({ method: 'POST', path: '/token?token=shop', headers, body })
    if (answer.status !== 200) throw new Error(answer.text)
  }
  const ask = (headers: Record<string, string> = {}, path = '/', signal = new AbortController().signal) =>
    call({ path, signal, headers: { host: 'shop', ...headers } })
  await write()
  const first = ask()
  const runtime = await eventually(() => [...table.values()].find(one => one.isNeeded), 'the service')
  const assign = (names: readonly string[]): void => {
    const lease = { host: '127.0.0.1', slots: 1, startedAtMs: 0, expired: false, extraPorts: [], logDirectory: null }
    const leases = names.map(instanceId => ({ ...lease, instanceId, port: ports.get(instanceId)! }))
    const sessionInstances = names.map(instanceId => ({ instanceId, lenderIds: [] }))
    const upserts = [{ definition: runtime.definition, leases, summary: exampleView('x').summary, sessionInstances }]
    table.applyAssignment({ isFull: true, upserts, removals: [] })
  }
  assign(['a'])
  const cookie = (await first).headers['set-cookie']?.[0]?.split(';')[0] ?? ''
  const nextQuery = () => eventually(() => table.sessions.collect()?.queries[0], 'a question to the leader')
  const reply = (queryId: number, instanceId?: string): void => {
    const place = instanceId === undefined ? undefined : { serviceId: runtime.id, instanceId }
    table.sessions.receive({ round: 0, bindings: [], wantedServiceIds: [], queries: [], answers: [{ queryId, place }] })
  }
  return { call, store, watch, link, runtime, held, cookie, write, ask, assign, nextQuery, reply }
}

t.test('a cookie is bound to its cluster and its token, and is Secure over HTTPS', async t => {
  const cookiesOf = (secret: string) =>
    new SessionCookies(
      createSealedBox({ secrets: [secret], clusterName: 'c', purpose: 'p', charsMax: SESSION_COOKIE_CHARS_MAX }),
    )
  const [shop, blog] = ['shop', 'blog'].map(token => ({ tokens: [{ token }] })) as unknown as [Descriptor, Descriptor]
  const cookies = cookiesOf('one')
  const place: SessionPlace = { serviceId: 's', instanceId: 'i' }
  const [[, line]] = cookies.write(place, shop, true) as [[string, string]]
  const [name, value] = line.split(';')[0]!.split('=')
  const blogName = cookies.write(place, blog, true)[0]![1].split('=')[0]
  t.match(line, /; Path=\/; HttpOnly; Secure; SameSite=None$/)
  t.equal(cookies.read(`${name}=planted; a=b; ${name}=${value}`, shop)?.instanceId, 'i')
  t.equal(cookies.read(`${blogName}=${value}`, blog), undefined)
  t.equal(cookiesOf('two').read(`${name}=${value}`, shop), undefined)
})

t.test('a cookie skips no check, and reaches no version that has another affinity', async t => {
  const { link, cookie, write, ask, runtime } = await begin(t, 'cookie')
  t.equal((await ask({ cookie })).text, 'a')
  await write({ 'permitted-user': 'bob' })
  t.equal((await ask({ cookie })).status, 403)
  await write({ maintenance: { message: 'Back soon' } })
  t.equal((await ask({ cookie })).status, 503)
  await write({ version: '2', 'fallback-period-secs': 0 })
  t.equal((await ask({ cookie })).text, 'a', 'the earlier version keeps its session')
  await write({ affinity: 'header:x-session', 'fallback-period-secs': 0 })
  t.equal((await ask({ cookie, 'x-waiter-queue-timeout': '1' })).status, 503)
  t.not(link.needs.at(-1), runtime.id)
})

for (const cause of ['a withdrawal', 'a single-instance update'])
  t.test(`${cause} ends the sessions of the earlier version, although its instance still runs`, async t => {
    const { link, cookie, write, ask, runtime } = await begin(t, 'cookie')
    await write({ version: '2', 'fallback-period-secs': 0 })
    t.equal((await ask({ cookie })).text, 'a')
    if (cause === 'a withdrawal') {
      const withdrawn = {
        kind: 'withdrawn',
        predecessorId: '',
        reason: '',
        wanted: 0,
        ...runtime.sourceTokens[0]!,
      } as const
      runtime.summary = { ...runtime.summary!, successions: [withdrawn] }
    } else await write({ version: '3', 'single-instance': true })
    t.equal((await ask({ cookie, 'x-waiter-queue-timeout': '1' })).status, 503)
    t.not(link.needs.at(-1), runtime.id)
  })

t.test('a session that waits is no load, keeps its instance in use, and begins anew when that is gone', async t => {
  const { runtime, held, cookie, ask, assign, nextQuery, reply } = await begin(t, 'cookie')
  assign(['a', 'b'])
  const [running, waiting] = [
    ask({ cookie }, '/hold'),
    eventually(() => held[0], 'a held request').then(() => ask({ cookie })),
  ]
  await eventually(() => runtime.machine.pinned?.length || undefined, 'a waiting request')
  const { outstanding, waiting: count, instances } = runtime.loadRow()
  t.strictSame([outstanding, count, instances.map(one => [one.instanceId, one.sessionIdleMs])], [1, 0, [['a', 0]]])
  assign(['b'])
  reply((await nextQuery()).queryId)
  const moved = await waiting
  t.strictSame([moved.text, moved.headers['set-cookie']?.length], ['b', 1])
  held[0]!.end()
  await running
  await eventually(
    () => runtime.loadRow().instances.every(one => one.sessionIdleMs !== 0) || undefined,
    'idle sessions',
  )
})

t.test('a first request follows the leader, which may have given the value to another instance', async t => {
  const { runtime, ask, assign, nextQuery, reply } = await begin(t, 'header:x-session')
  assign(['a', 'b'])
  const answer = ask({ 'x-session': 'secret' })
  reply((await nextQuery()).queryId)
  const claim = await nextQuery()
  const other = claim.proposal?.instanceId === 'a' ? 'b' : 'a'
  t.strictSame([runtime.machine.slotsInUse, claim.key.includes('secret')], [1, false])
  reply(claim.queryId, other)
  t.strictSame([(await answer).text, (await ask({ 'x-session': 'secret' })).text], [other, other])
})

t.test('a slot that waits for the leader is freed if the client leaves, and a silent leader means 503', async t => {
  const { runtime, ask, nextQuery, reply } = await begin(t, 'header:x-session')
  const leaving = new AbortController()
  const left = ask({ 'x-session': 'one' }, '/', leaving.signal).catch(() => 'left')
  reply((await nextQuery()).queryId)
  await nextQuery()
  leaving.abort()
  t.equal(await left, 'left')
  await eventually(() => !runtime.isInUse || undefined, 'the slot to be free')
  const refused = await ask({ 'x-session': 'two', 'x-waiter-queue-timeout': '1' })
  t.strictSame([refused.status, refused.text.includes('WTR_SESSION_UNKNOWN')], [503, true])
})

t.test('a router whose copy of the token is behind reads it again before it calls a session new', async t => {
  const { store, watch, runtime, ask, nextQuery, reply } = await begin(t, 'header:x-session')
  const { value, version } = (await store.get(`${STORE_PREFIXES.tokens}shop`))!
  const previous = JSON.parse(value)
  watch.isDeaf = true
  await store.compareAndSet(
    `${STORE_PREFIXES.tokens}shop`,
    version,
    JSON.stringify({ ...previous, version: '2', previous }),
  )
  const answer = ask({ 'x-session': 'one' })
  const first = await nextQuery()
  reply(first.queryId)
  const second = await nextQuery()
  t.strictSame([first.serviceIds, second.serviceIds.length, second.proposal], [[runtime.id], 2, undefined])
  reply(second.queryId, 'a')
  t.equal((await answer).text, 'a')
})

t.test('a session begins although the router has had to parse its token again', async t => {
  const { call, store, ask, nextQuery, reply } = await begin(t, 'header:x-session')
  // These tokens together are more than a router keeps parsed.
  const large = JSON.stringify({ ...SERVICE, owner: 'bob', 'last-update-time': 1, cmd: 'x'.repeat(1_000_000) })
  for (let count = 0; count < 10; count++) await store.compareAndSet(`${STORE_PREFIXES.tokens}large${count}`, 0, large)
  await call({ method: 'POST', path: '/tokens/reindex' })
  await ask()
  await call({ path: '/tokens' })
  const answer = ask({ 'x-session': 'secret' })
  reply((await nextQuery()).queryId)
  const claim = await nextQuery()
  t.equal(claim.proposal?.instanceId, 'a', 'the request has not begun again')
  reply(claim.queryId, 'a')
  t.equal((await answer).text, 'a')
})

t.test('visitors reach both instances although each fetches a manifest without its cookie', async t => {
  const { ask, assign } = await begin(t, 'cookie')
  assign(['a', 'b'])
  let reached = ''
  for (let visitor = 0; visitor < 4; visitor++) {
    reached += (await ask()).text
    t.equal((await ask({ 'sec-fetch-dest': 'manifest' })).status, 200)
  }
  t.equal(reached, 'baba')
})

/** Returns Waiter's cookie from a response, as a client would send it back. */
function sessionCookieOf({ headers }: { readonly headers: IncomingHttpHeaders }): string | undefined {
  return headers['set-cookie']?.find(line => line.startsWith('x-waiter-session-'))?.split(';')[0]
}

t.test('a guessed affinity binds a client only once the application has given it a cookie', async t => {
  const { runtime, ask, assign, nextQuery, reply } = await begin(t, 'cookie', GUESS)
  const listUsed = () => runtime.loadRow().instances.filter(one => one.sessionIdleMs !== undefined)
  assign(['a', 'b'])
  const [one, two] = [await ask(), await ask()]
  t.strictSame(
    [one.text, two.text, one.headers['set-cookie'], one.headers['cache-control']],
    ['b', 'a', undefined, undefined],
  )
  t.strictSame(listUsed(), [], 'the leader hears of no session')
  const login = await ask({}, '/login')
  const cookie = sessionCookieOf(login)!
  t.strictSame(
    [login.text, login.headers['set-cookie']?.[0], login.headers['cache-control']],
    ['b', 'sid=1', 'private'],
  )
  t.strictSame(
    listUsed().map(({ instanceId }) => instanceId),
    ['b'],
  )
  const again = await ask({ cookie }, '/login')
  t.strictSame([again.text, again.headers['set-cookie'], (await ask({ cookie })).text], ['b', ['sid=1'], 'b'])
  assign(['a'])
  const moved = ask({ cookie })
  reply((await nextQuery()).queryId)
  t.type(sessionCookieOf(await moved), 'string', 'a client whose instance has gone is bound anew')
})

t.test('a guessed affinity binds a client that has a session id already, but not one with other cookies', async t => {
  const { ask } = await begin(t, 'cookie', GUESS)
  for (const [cookie, isBound] of [
    ['PHPSESSID=1', true],
    ['_ga=1; connect.sid=1', true],
    ['__Host-session=1', true],
    ['_ga=1;  _hjSession=1; __stripe_sid=1;', false],
    ['AWSALB=1; sidebar=open; consent=session', false],
    ['x-waiter-session-0123=other; x-waiter-consent=1', false],
    ['', false],
  ] as const) {
    const { headers } = await ask({ cookie }, '/login')
    t.strictSame(
      [sessionCookieOf(await ask({ cookie })) !== undefined, headers['set-cookie']?.length],
      [isBound, 2],
      cookie,
    )
  }
})

t.test("an affinity is the owner's if the guess has another value, or if the folder has set it", async t => {
  for (const [keys, isBound] of [
    [{ metadata: { 'guessed-affinity': 'header:mcp-session-id' } }, true],
    [{ ...GUESS, 'deploy-keys': ['affinity'] }, true],
    [{ ...GUESS, 'deploy-keys': ['affinity', 'metadata.guessed-affinity'] }, false],
  ] as const)
    t.equal((await begin(t, 'cookie', keys)).cookie !== '', isBound, JSON.stringify(keys))
})
