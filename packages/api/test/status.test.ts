import {
  createServicesConfig,
  nextRollout,
  type RolloutRecord,
  STORE_PREFIXES,
  type TokenRecord,
} from '@waiter/services'
import type { ServiceStatus, StatusChanges, StatusRow } from '@waiter/status'
import type { Settings } from '@waiter/status/diagnosis'
import { eventually } from '@waiter/testkit'
import t, { type Test } from 'tap'
import { detailsOfView } from '../../router/test/support/service-details.ts'
import { exampleView, startTestRouter } from '../../router/test/support/started-router.ts'
import { ITEMS_PER_SLICE } from '../src/send-json-list.ts'
import { TokenInspector } from '../src/status/token-inspector.ts'

const BASE = { cmd: 'serve', cpus: 1, mem: 64, 'run-as-user': 'alice', 'permitted-user': '*' }
const RUNNING = detailsOfView(exampleView('waiter-service-alone')).status

async function world(t: Test) {
  const router = await startTestRouter(t)
  const post = (path: string, body = {}, headers = {}) =>
    router.call({ method: 'POST', path, headers, body: JSON.stringify(body) })
  return {
    ...router,
    post,
    /** Writes the token. @returns the status of its service, as if it ran */
    write: async (version: string, more = {}): Promise<ServiceStatus> => {
      const { etag } = (await post('/token?token=shop', { ...BASE, version, ...more })).headers
      const { text: id } = await router.call({ path: '/service-id?latest=true', headers: { 'x-waiter-token': 'shop' } })
      return { ...RUNNING, id, version, sources: [{ token: 'shop', version: String(etag) }] }
    },
    withdraw: ({ id: serviceId, sources }: ServiceStatus) =>
      router.store.compareAndSet(
        'withdrawals/shop',
        0,
        JSON.stringify({ withdrawals: [{ ...sources[0], serviceId, reason: 'Slow.' }] }),
      ),
    /** The rows after the leader has sent these changes. */
    rows: async (changes: Partial<StatusChanges> = {}) => {
      router.link.readStatus = async () => ({
        epoch: 'a',
        revision: 1,
        changed: [],
        removed: [],
        moreFollows: false,
        ...changes,
      })
      return (await router.json({ path: '/overview' })).services
    },
  }
}

t.test('history and rollback find the version that serves, however many writes have followed it', async t => {
  const { write, post, json, store, call } = await world(t)
  const read = async (): Promise<TokenRecord> => JSON.parse((await store.get('tokens/shop'))!.value)
  let record: RolloutRecord | undefined
  for (const version of '12345678') {
    const { id: serviceId, sources } = await write(version)
    const withdrawal = {
      ...sources[0]!,
      serviceId,
      predecessorId: '',
      code: 'latency',
      reason: 'Slow.',
      atMs: 1,
    } as const
    const observation = version === '1' ? undefined : ({ kind: 'bad', withdrawal } as const)
    const input = { record, token: await read(), withdrawals: undefined, observation }
    record = nextRollout({ ...input, config: createServicesConfig(), nowMs: Date.now() }).record
  }
  await store.compareAndSet('rollouts/shop', 0, JSON.stringify(record))
  const versions = await eventually(async () => {
    const versions = await json({ path: '/token-versions?token=shop' })
    return versions.length === 7 ? versions : undefined
  }, 'the router to read the record')
  t.match(versions.at(-1), { version: '1', state: 'current' })
  const serving = () => call({ path: '/service-id', headers: { 'x-waiter-token': 'shop' } }).then(({ text }) => text)
  const good = await serving()
  t.equal((await post('/token-rollback?token=shop&to=1')).status, 200)
  t.equal((await read()).version, '1')
  t.equal(await serving(), good)
  // The leader would apply each write. Only a retry, which is a second write, ends the withdrawal.
  const writes = t.capture(store, 'compareAndSet', store.compareAndSet)
  await post('/token-rollback?token=shop&to=8')
  const written = writes().flatMap(({ args: [key, , text] }) =>
    key === 'tokens/shop' ? [JSON.parse(String(text))] : [],
  )
  for (const token of written)
    record = nextRollout({ record, token, withdrawals: undefined, config: createServicesConfig(), nowMs: 0 }).record
  t.equal(record?.withdrawn[0]?.write?.version, '7', 'a rollback to a withdrawn version retries it')
})

t.test('rows follow tokens, services, withdrawals and leaders', async t => {
  const { write, rows, withdraw, call, port } = await world(t)
  const one = await write('1')
  t.match(await rows(), [{ name: 'shop', state: 'idle', url: `http://shop.localhost:${port}/` }])
  t.match(await rows({ changed: [one] }), [{ state: 'running', 'serving-version': '1' }])
  const two = await write('2', { 'traffic-split': { percent: 10 } })
  t.match(await rows(), [
    {
      'serving-version': '1',
      'wanted-version': '2',
      reason: /^Requests go to version 1, because version 2 does not serve yet/,
    },
  ])
  t.match(await rows({ changed: [two] }), [{ 'serving-version': '2', 'running-requests': 2, reason: /gets 10 %/ }])
  const bobs = { ...two, id: 'waiter-service-bobs', user: 'bob', state: 'failing', needsAttention: true } as const
  t.match(await rows({ changed: [bobs] }), [
    { name: bobs.id, owner: 'bob' },
    { name: 'shop', 'needs-attention': false },
  ])
  await withdraw(two)
  const withdrawn = await eventually(async () => {
    const [row] = await rows({ removed: [bobs.id] })
    return row['needs-attention'] ? row : undefined
  }, 'the withdrawal')
  t.match(withdrawn, {
    'serving-version': '1',
    reason: 'Requests go to version 1, because version 2 was withdrawn. Slow.',
    cause: 'withdrawn',
    remedy: /waiter retry shop.*waiter rollback shop/,
  })
  await call({ method: 'DELETE', path: '/token?token=shop' })
  const left = await rows({ epoch: 'b', changed: [one] })
  t.strictSame(
    left.map(({ name }: { name: string }) => name),
    [one.id],
    'the token is gone, and the new leader has one service',
  )
})

t.test('the row of a token counts the instances of a superseded version', async t => {
  const { write, rows } = await world(t)
  const one = { ...(await write('1', { 'fallback-period-secs': 0 })), healthy: 4, wanted: 4 }
  await write('2', { 'fallback-period-secs': 0 })
  t.match(await rows({ changed: [one] }), [{ instances: 4, 'wanted-instances': 4, reason: /1 still has 4 instances/ }])
  const failed = { ...one, state: 'failing', isCrashing: true, healthy: 0 } as const
  t.match(await rows({ changed: [failed] }), [{ 'wanted-instances': 0, reason: /^The next request starts it\.$/ }])
})

t.test('the row of a token counts a split, and versions that have left the history', async t => {
  const { write, rows } = await world(t)
  const one = await write('1')
  const two = await write('2', { 'traffic-split': { percent: 10 } })
  const sources = [{ token: 'shop', version: 'E-forgotten' }]
  const old = { ...one, id: 'waiter-service-old', version: '0', sources, healthy: 3, isSuperseded: true } as const
  const listed = await rows({ changed: [one, two, old] })
  t.equal(listed.length, 1)
  t.match(listed, [
    { instances: 5, reason: /0 still has 3 instances\. All versions together have 5 healthy instances, and want 6\.$/ },
  ])
  t.match(await rows({ removed: [old.id] }), [
    { instances: 2, 'wanted-instances': 4, reason: /All versions together have 2 healthy instances, and want 4\.$/ },
  ])
})

t.test('the row of a token counts its tags, and takes its state from its own version', async t => {
  const { write, rows } = await world(t)
  const one = { ...(await write('1')), healthy: 1, wanted: 1, running: 1, waiting: 0 }
  const recent = { requests: 30, errors: 2, refused: 0, medianMs: 9 }
  const pinned = { token: 'shop', id: 'abc' }
  const tag = { ...one, id: 'waiter-service-tag', sources: [], pinned, healthy: 4, wanted: 5, running: 10, waiting: 3 }
  const [row] = await rows({
    changed: [
      { ...one, recent },
      { ...tag, recent, state: 'failing' },
    ],
  })
  t.has(row, { state: 'running', instances: 5, 'wanted-instances': 6, requests: 60, errors: 4 })
  t.has(row, { 'running-requests': 11, 'waiting-requests': 3, 'needs-attention': false })
})

t.test('after a rollback, a token is idle since its last instance has stopped', async t => {
  const { write, rows } = await world(t)
  const idle = { state: 'idle', healthy: 0, wanted: 0 } as const
  await write('1')
  const two = { ...(await write('2')), ...idle, sinceMs: 9_000 }
  const one = { ...(await write('1')), ...idle, sinceMs: 1_000 }
  t.has((await rows({ changed: [one, two] }))[0], { state: 'idle', since: '1970-01-01T00:00:09.000Z' })
})

t.test('a single instance with a job is shown as the version that serves', async t => {
  const { write, rows } = await world(t)
  const one = await write('1', { 'single-instance': true })
  const two = { ...(await write('2', { 'single-instance': true })), state: 'starting', healthy: 0 } as const
  t.match(await rows({ changed: [one, two] }), [{ 'serving-version': null }])
  t.match(await rows({ changed: [{ ...two, awaitsJob: true, reason: 'It waits for POST /job.' }] }), [
    { 'serving-version': '1', reason: /^Requests go to version 1, .* It waits for POST \/job\. All versions/ },
  ])
})

t.test('a deployment says how much traffic stays on other versions, and what ends that', async t => {
  const endsAtMs = Date.UTC(2030, 0, 1)
  const sessions = { instances: 2, idleSecs: 300 }
  const [cookie, split] = [{ affinity: 'cookie' }, { 'traffic-split': { percent: 10 } }]
  const kill = 'at the latest at 2030-01-01T00:00:00.000Z. To end that now: waiter kill ID'
  for (const [before, after, running, remains, note] of [
    [{}, {}, 0, { endsAtMs }, undefined],
    [cookie, {}, 0, { endsAtMs, sessions }, undefined],
    [
      {},
      split,
      1,
      undefined,
      'Only 10 % of the requests go to the new version. The traffic-split gives 90 % to version 1. To end it: waiter update shop --traffic-split.percent 100',
    ],
    [
      {},
      {},
      3,
      { endsAtMs },
      `There are still 3 open requests or streams at version 1. That ends when the clients have finished, ${kill}`,
    ],
    [
      cookie,
      cookie,
      1,
      { endsAtMs, sessions },
      `Sessions stay on 2 instances of version 1, with 1 open request or stream. That ends when they have been idle for 300 s (session-idle-secs), ${kill}`,
    ],
  ] as const) {
    const { write, post, link } = await world(t)
    const [one, two] = [{ ...(await write('1', before)), running }, await write('2', after)]
    const details = detailsOfView(exampleView(one.id))
    link.explainServices = async () => [
      { ...details, status: two },
      { ...details, status: one, remains },
    ]
    const { elsewhere } = JSON.parse((await post('/token-deploy?token=shop')).text)
    t.strictSame(elsewhere, note && [note.replace('ID', one.id)])
  }
})

t.test('a version in doubt stays in probation, and the report says why', async t => {
  const { write, post, link, store } = await world(t)
  const details = detailsOfView(exampleView('waiter-service-alone'))
  let record: RolloutRecord | undefined
  let status = RUNNING
  for (const version of '12') {
    status = await write(version)
    const token: TokenRecord = JSON.parse((await store.get('tokens/shop'))!.value)
    const observation = { kind: 'serving', etag: status.sources[0]!.version, serviceId: status.id } as const
    const input = { record, token, withdrawals: undefined, observation }
    record = nextRollout({ ...input, config: createServicesConfig(), nowMs: Date.now() }).record
  }
  await store.compareAndSet('rollouts/shop', 0, JSON.stringify(record))
  const reason = 'Its requests fail.'
  const deploy = async (isInDoubt: boolean) => {
    const successions = [{ version: status.sources[0]!.version, kind: 'ready', reason, isInDoubt } as const]
    link.explainServices = async () => [{ ...details, status: { ...status, successions } }]
    return JSON.parse((await post('/token-deploy?token=shop')).text)
  }
  await eventually(async () => (await deploy(false)).state === 'probation' || undefined, 'the probation')
  t.match(await deploy(true), { state: 'probation', doubt: reason })
})

t.test('an update that keeps the version is told from the settings that serve', async t => {
  const { write, rows } = await world(t)
  const one = await write('1')
  await write('1', { env: { A: '1' } })
  const reason = /^Requests go to the earlier settings, because the latest update of version 1 does not serve yet/
  t.match(await rows({ changed: [one] }), [{ state: 'running', reason }])
})

t.test('a failed attempt that has left the history of its token has no row', async t => {
  const { write, rows } = await world(t)
  const good = await write('9')
  const sources = [{ token: 'shop', version: 'E-forgotten' }]
  const failing = { state: 'failing', needsAttention: true, healthy: 0, waiting: 0, isSuperseded: true } as const
  const listed = await rows({
    changed: [good, { ...good, ...failing, id: 'waiter-service-old', version: '1', sources }],
  })
  t.strictSame(
    listed.map(({ name, reason }: StatusRow) => [name, reason]),
    [['shop', good.reason]],
  )
})

t.test('trouble in a split names its version, and only the latest one gets a command that updates', async t => {
  const { write, rows } = await world(t)
  const one = await write('1')
  const two = await write('2', { 'traffic-split': { percent: 10 }, 'socket-timeout-ms': 500 })
  const settings = { 'max-instances': 9 } as Settings
  const slow = {
    waiting: 0,
    recent: { requests: 20, errors: 5, refused: 0, medianMs: 1 },
    facts: { settings, overridden: [], failures: { 'response-timeout': 5 } },
  }
  const row = { state: 'running', degraded: true, 'needs-attention': true, cause: 'socket-timeout-ms' }
  const command = 'waiter update shop --socket-timeout-ms 30000'
  t.match(await rows({ changed: [one, { ...two, ...slow }] }), [
    {
      ...row,
      reason: /10 % of the requests to version 2.*socket-timeout-ms \(500\)/,
      remedy: /rollback shop/,
      command,
    },
  ])
  t.match(await rows({ changed: [{ ...one, ...slow }, two] }), [
    { ...row, reason: /90 % of the requests to version 1/, remedy: /remove traffic-split/, command: null },
  ])
})

t.test('a time-out that has just been raised is not blamed for earlier errors', async t => {
  const { write, rows } = await world(t)
  await write('1', { 'socket-timeout-ms': 500_000 })
  const raised = await write('1', { 'socket-timeout-ms': 600_000 })
  const recent = { requests: 20, errors: 5, refused: 0, medianMs: 1 }
  const facts = { settings: {} as Settings, overridden: [], failures: { 'response-timeout': 5 } }
  const [row] = await rows({ changed: [{ ...raised, waiting: 0, recent, facts }] })
  t.match(row, { reason: /\(just raised to 600000\)/, remedy: /^Wait a minute/ })
  t.equal(row.command, null)
})

t.test('a suspension shows although the leader does not know the service', async t => {
  const { write, post, rows } = await world(t)
  const { id } = await write('1')
  const causeBecomes = (cause: string | null) =>
    eventually(async () => (await rows())[0].cause === cause || undefined, `the cause ${cause}`)
  await causeBecomes(null)
  await post(`/apps/${id}/suspend`)
  t.ok(await causeBecomes('suspended'))
  await post(`/apps/${id}/resume`)
  t.ok(await causeBecomes(null))
})

t.test('a withdrawal quotes a failed start once, and offers no log if nothing has run', async t => {
  const { write, rows } = await world(t)
  const [one, two] = [await write('1'), await write('2')]
  const obstacle = { kind: 'pod-misconfigured', text: 'No such secret.', advice: 'Create it.' }
  const facts = { settings: {} as Settings, overridden: [], failures: {}, isHopeless: true, obstacle }
  const reason = 'No instance can start: No such secret'
  const successions = [{ version: two.sources[0]!.version, kind: 'withdrawn', reason }] as const
  const [row] = await rows({ changed: [one, { ...two, state: 'failing', healthy: 0, facts, successions }] })
  t.strictSame(
    [row.reason, row.command],
    [`Requests go to version 1, because version 2 was withdrawn. ${reason}.`, null],
  )
})

t.test('maintenance names the command that ends it', async t => {
  const { post, rows } = await world(t)
  await post('/token?token=shop', { ...BASE, version: '1', maintenance: { message: 'Soon.' } })
  t.match(await rows(), [{ cause: 'maintenance', command: 'waiter maintenance stop shop', 'needs-attention': false }])
})

t.test('without a leader', async t => {
  const { link, call, json } = await world(t)
  link.failure = new Error('away')
  t.equal((await call({ path: '/overview' })).status, 503, 'it does not claim that everything is idle')
  link.failure = undefined
  link.services = [exampleView(RUNNING.id)]
  const services = [{ state: 'running', instances: 1, 'wanted-instances': 2, 'waiting-requests': 1 }]
  t.match(await json({ path: '/overview' }), { services, warnings: { length: 0 } })
  t.match(await json({ path: `/explain?name=${RUNNING.id}` }), {
    events: [{ kind: 'instance-stopped' }, { kind: 'instance-failed' }],
  })
  link.readStatus = () => Promise.reject(new Error('away'))
  t.match(await json({ path: '/overview' }), { services, warnings: [/out of date.*waiter cluster members/] })
  t.equal((await call({ path: '/explain?name=absent' })).status, 404)
  t.equal((await call({ path: '/explain' })).status, 400)
})

t.test('the history marks the writes that led to another service, and refuses bad questions', async t => {
  const { write, json, call } = await world(t)
  await write('1')
  await write('2')
  await write('2', { 'https-redirect': false })
  const { deployments, columns } = await json({ path: '/history?token=shop&period=24h' })
  t.strictSame(
    deployments.map(({ version }: { version: string }) => version),
    ['1', '2'],
  )
  t.equal(columns.requests.length, 288)
  const many = Array.from({ length: 51 }, (_, at) => `t${at}`).join()
  for (const query of ['period=1y', 'token=', 'token=shop&service-id=s', `token=${many}`])
    t.equal((await call({ path: `/history?${query}` })).status, 400, query.slice(0, 30))
  t.equal((await call({ path: '/history?token=absent' })).status, 404)
})

t.test("the advice for a token takes only one place in the leader's queue of queries", async t => {
  const { write, call, link } = await world(t)
  await write('1')
  const openAtStarts: number[] = []
  let open = 0
  const readHistory = link.readHistory.bind(link)
  link.readHistory = async query => {
    openAtStarts.push(++open)
    await new Promise(resolve => setImmediate(resolve))
    open -= 1
    return await readHistory(query)
  }
  t.equal((await call({ path: '/advice?name=shop' })).status, 200)
  t.strictSame(openAtStarts, [1, 1, 1])
})

t.test("a rollback skips withdrawn and equal versions, and keeps the token's owner and editor", async t => {
  const { write, withdraw, post, json, call } = await world(t)
  await write('1', { editor: 'eve', 'traffic-split': { percent: 10 } })
  t.equal((await post('/token-rollback?token=shop')).status, 409)
  await withdraw(await write('2'))
  await write('3')
  await write('3', { maintenance: { message: 'Soon' } })
  await eventually(
    async () => (await json({ path: '/token-versions?token=shop' }))[2].reason ?? undefined,
    'the withdrawal',
  )
  t.equal((await post('/token-rollback?token=shop', {}, { 'if-match': 'E-0' })).status, 412)
  await post('/token-rollback?token=shop')
  t.strictSame(await json({ path: '/token?token=shop' }), {
    ...BASE,
    version: '1',
    owner: 'alice',
    maintenance: { message: 'Soon' },
  })
  t.match((await post('/token-rollback?token=shop&to=2')).text, '"version":"2"')
  await call({ method: 'DELETE', path: '/token?token=shop' })
  await write('4')
  t.equal((await post('/token-rollback?token=shop&to=2')).status, 409, 'the deleted token was another one')
})

t.test('a rollback to a withdrawn version deletes its failing service, as a retry does', async t => {
  const { write, withdraw, post, json, link } = await world(t)
  await write('1')
  const two = await write('2')
  await withdraw(two)
  await write('3')
  await eventually(
    async () => (await json({ path: '/token-versions?token=shop' }))[1].reason ?? undefined,
    'the withdrawal',
  )
  const view = exampleView(two.id)
  link.services = [{ ...view, summary: { ...view.summary, sourceTokens: [two.sources], isOnTheFly: false } }]
  t.equal((await post('/token-rollback?token=shop&to=2')).status, 200)
  t.strictSame(link.deleted, [two.id])
})

t.test('a request that waits for a withdrawn version does not start a suspended one', async t => {
  const { write, withdraw, post, call, link } = await world(t)
  const [one, two] = [await write('1'), await write('2')]
  await post(`/apps/${one.id}/suspend`)
  const waiting = call({ path: '/', headers: { 'x-waiter-token': 'shop', 'x-waiter-queue-timeout': '5000' } })
  await eventually(async () => link.needs[0], 'the request to wait')
  await withdraw(two)
  t.match(await waiting, { status: 503, text: /Service Suspended/ })
  t.notOk(link.needs.includes(one.id))
})

t.test('a withdrawn version shows its output while other instances still start', async t => {
  const view = exampleView(RUNNING.id)
  const successions = [{ kind: 'withdrawn' }] as unknown as typeof view.summary.successions
  const instances = view.instances.map(record => ({ ...record, stderrTail: 'no database' }))
  t.equal(detailsOfView({ ...view, instances }).failure, undefined)
  t.strictSame(detailsOfView({ ...view, instances, summary: { ...view.summary, successions } }).failure?.output, [
    'no database',
  ])
})

t.test('a restart does not delete a service whose only instance is still finishing its requests', async t => {
  const { write, post, link } = await world(t)
  const status = { ...(await write('1')), state: 'starting', healthy: 0 }
  const deleted: string[] = []
  link.viewServices = async () => ({ services: [exampleView(status.id)] })
  link.deleteService = async id => ({ isDeleted: deleted.push(id) > 0 })
  for (const [state, expected] of [
    ['stopping', []],
    ['starting', [status.id]],
  ]) {
    const details = { ...detailsOfView(exampleView(status.id)), status, instances: [{ 'instance-id': 'a', state }] }
    link.explainServices = async () => [details]
    t.equal((await post('/token-restart?token=shop')).status, 200)
    t.strictSame(deleted, expected, state)
  }
})

t.test('questions about single tokens and about all get their rows in any order', async t => {
  const { post, json, link } = await world(t)
  link.readStatus = async () => ({ epoch: 'a', revision: 1, changed: [], removed: [], moreFollows: false })
  for (const name of ['one', 'two', 'three']) await post(`/token?token=${name}`, { ...BASE, version: '1' })
  const names = async (query: string) =>
    (await json({ path: `/overview${query}` })).services.map(({ name }: StatusRow) => name)
  t.strictSame(await Promise.all([names('?name=one'), names('?name=two,absent')]), [['one'], ['two']])
  t.strictSame(await Promise.all([names('?name=one'), names('')]), [['one'], ['one', 'three', 'two']])
})

t.test(
  'a limited overview computes no row that it leaves out, and still begins with those that need attention',
  async t => {
    const { write, withdraw, post, json, link, store } = await world(t)
    link.readStatus = async () => ({ epoch: 'a', revision: 1, changed: [], removed: [], moreFollows: false })
    for (const name of ['one', 'other', 'plain']) await post(`/token?token=${name}`, { ...BASE, version: '1' })
    await post('/token?token=unpulled', { ...BASE, version: '1' })
    const imaged = { ...JSON.parse((await store.get('tokens/one'))!.value), image: 'shop:1' }
    await store.compareAndSet('tokens/pulled', 0, JSON.stringify(imaged))
    const pulls = [{ token: 'unpulled', failed: true, text: 'No such image.' }]
    await store.compareAndSet(`${STORE_PREFIXES.imagePulls}host`, 0, JSON.stringify({ until: 2 * Date.now(), pulls }))
    await write('1')
    await withdraw(await write('2'))
    await eventually(async () => (await json({ path: '/tokens' })).length === 6 || undefined, 'all tokens')
    const computed = t.capture(TokenInspector.prototype, 'standingOf', TokenInspector.prototype.standingOf)
    const { services, total } = await eventually(async () => {
      const answer = await json({ path: '/overview?limit=2' })
      return answer.services[0].name === 'shop' ? answer : undefined
    }, 'the withdrawal')
    t.strictSame([...new Set(computed().map(({ args }) => args[0]))].sort(), ['one', 'other', 'shop', 'unpulled'])
    const all = await json({ path: '/overview' })
    t.strictSame([services, total], [all.services.slice(0, 2), 6])
    t.match(services, [{ name: 'shop' }, { name: 'unpulled' }])
  },
)

t.test('a long overview is streamed with the same rows, and asks each source once', async t => {
  const { post, call, json, link, store } = await world(t)
  const body = { ...BASE, version: '1', wakes: ['absent'], schedule: [{ cron: '0 0 1 1 *', call: '/a' }] }
  t.equal((await post('/token?token=first', body)).status, 200)
  const { value } = (await store.get('tokens/first'))!
  for (let index = 1; index < 2 * ITEMS_PER_SLICE; index++) await store.compareAndSet(`tokens/more-${index}`, 0, value)
  await post('/token?token=zero', body)
  const asked: string[] = []
  link.readStatus = async () => {
    asked.push('leader')
    return { epoch: 'a', revision: 1, changed: [], removed: [], moreFollows: false }
  }
  await eventually(async () => (await json({ path: '/overview?limit=1' })).total === 2 * ITEMS_PER_SLICE + 1)
  const short = await call({ path: '/overview?name=first,zero' })
  const list = store.list.bind(store)
  store.list = prefix => {
    asked.push(prefix)
    return list(prefix)
  }
  asked.length = 0
  const { text, headers } = await call({ path: '/overview' })
  const { services, total, warnings } = JSON.parse(text)
  t.equal(text, JSON.stringify({ services, total, warnings }))
  t.equal(new Set(services.map(({ name }: StatusRow) => name)).size, total)
  t.strictSame([services[0], services.at(-1)], JSON.parse(short.text).services)
  const namesOf = async (path: string) => (await json({ path })).map(({ token }) => token)
  t.strictSame(
    await namesOf('/tokens'),
    services.map(({ name }: StatusRow) => name).sort(),
    'a listing is streamed too',
  )
  t.strictSame(await namesOf('/tokens?version=none'), [], 'a filter may leave whole slices out')
  t.strictSame(asked, [
    'leader',
    STORE_PREFIXES.schedules,
    STORE_PREFIXES.temporaryFiles,
    STORE_PREFIXES.dataDirectories,
  ])
  t.has(headers, { 'content-type': short.headers['content-type'], 'transfer-encoding': 'chunked' })
  t.strictSame(
    Object.keys(short.headers).filter(name => !(name in headers)),
    ['content-length'],
  )
  t.has(await call({ method: 'HEAD', path: '/overview' }), { status: 200, text: '' })
})
