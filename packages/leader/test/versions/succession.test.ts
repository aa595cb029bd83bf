import { LATENCY_BUCKETS, latencyBucket, type ServiceDefinition, type TokenRecord, tokenEtag } from '@waiter/services'
import t, { type Test } from 'tap'
import type { SuccessionRequest } from '../../../protocol/src/link/leader-link.ts'
import type { LeaderSettings } from '../../src/state/leader-settings.ts'
import { LeaderWorld, service } from '../support/leader-world.ts'
import { ModelRouter } from '../support/model-router.ts'

const SECOND = 1_000
const MINUTE = 60_000

interface WorldOptions {
  readonly load?: number
  readonly isHealthy?: boolean
  readonly oldKeys?: Partial<TokenRecord>
  readonly newKeys?: Partial<TokenRecord>
  /** The new version's service. */
  readonly definition?: ServiceDefinition
  readonly settings?: Partial<LeaderSettings>
}

/** A token with two versions, and a service of each; the old one carries load. */
async function world(t: Test, options: WorldOptions = {}) {
  const w = new LeaderWorld()
  await w.start(options.settings)
  t.teardown(() => w.stop())
  const base = { cluster: 'w', root: 'w', owner: 'alice', 'last-update-user': 'alice', cmd: 'serve' }
  const old: TokenRecord = { ...base, ...options.oldKeys, version: '1', 'last-update-time': w.clock.nowMs() }
  const oldService = service('old', { 'scale-up-factor': 0.9 })
  const newService = options.definition ?? service('new')
  await w.store.compareAndSet('tokens/app', 0, JSON.stringify(old))
  const router = w.router('a')
  const source = (record: TokenRecord) => [{ token: 'app', version: tokenEtag(record) }]
  router.sourceTokens = source(old)
  for (let count = 0; count < (options.load ?? 0); count++) router.request(oldService)
  w.leader.need(oldService, source(old))
  await w.pass(30 * SECOND)
  const written = { version: '2', 'last-update-time': w.clock.nowMs(), previous: old }
  const latest: TokenRecord = { ...base, ...options.newKeys, ...written }
  const stored = await w.store.get('tokens/app')
  await w.store.compareAndSet('tokens/app', stored?.version ?? 0, JSON.stringify(latest))
  w.scheduler.isHealthyAtOnce = options.isHealthy ?? true
  const request: SuccessionRequest = {
    definition: newService,
    sourceTokens: source(latest),
    predecessorId: oldService.id,
    share: 1,
    withdrawIfBad: true,
    token: 'app',
    version: tokenEtag(latest),
  }
  const state = () => w.view(newService.id)?.summary.successions[0]
  /** What the router says came of its requests to a service. */
  const report = (id: string, finished: number, failed = 0, latencyMs = 20) => {
    const latencyCounts = new Array<number>(LATENCY_BUCKETS).fill(0)
    latencyCounts[latencyBucket(latencyMs)] = finished
    const row = { serviceId: id, outstanding: 0, waiting: 0, total: finished, lastRequestMs: w.clock.nowMs() }
    w.leader.report(router.session ?? fail(), [{ ...row, instances: [], finished, failed, latencyCounts }])
  }
  const totals = new Map<string, { finished: number; failed: number }>()
  /** Reports 20 further requests of each of these services every second. The value is how many of them fail. */
  const serve = async (secs: number, failures: Record<string, number>, latencyMs = 20) => {
    for (let second = 0; second < secs; second++) {
      for (const [id, count] of Object.entries(failures)) {
        const { finished, failed } = totals.get(id) ?? { finished: 1_000, failed: 0 }
        totals.set(id, { finished: finished + 20, failed: failed + count })
        report(id, finished + 20 - (id === oldService.id ? 0 : 1_000), failed + count, latencyMs)
      }
      await w.pass(SECOND)
    }
  }
  const withdrawals = async () => JSON.parse((await w.store.get('withdrawals/app'))?.value ?? '{}').withdrawals
  return { w, router, oldService, newService, request, latest, state, report, serve, withdrawals }
}

function makeHealthy(w: LeaderWorld, id: string, count: number): void {
  const starting = w.scheduler.running(id).filter(record => record.state === 'starting')
  for (const { instanceId } of starting.slice(0, count)) w.scheduler.setState(instanceId, 'healthy')
}

/** An instance ends by itself; another is started in its place. */
function crash(w: LeaderWorld, id: string): void {
  w.scheduler.setState(w.scheduler.running(id)[0]?.instanceId ?? '', 'failed')
}

function finishAll(router: ModelRouter, id: string): void {
  for (const [instanceId, count] of [...(router.services.get(id)?.inUse ?? [])])
    for (let left = count; left > 0; left--) router.finish(id, instanceId)
}

function fail(): never {
  throw new Error('there must be a session')
}

t.test('a new version starts at the size that the old load needs, and takes over when it is ready', async t => {
  const { w, router, newService, request, state } = await world(t, { load: 7, isHealthy: false })
  w.leader.succeed(request)
  w.leader.succeed(request)
  await w.quiesce()
  t.match(w.scheduler.calls.at(-1), { name: 'create', serviceId: newService.id, count: 7 })
  t.equal(w.scheduler.count('create'), 2, 'once for each service')
  t.match(state(), { kind: 'pending', wanted: 7, reason: '0 of 7 instances are healthy; 7 are needed.' })
  w.scheduler.isHealthyAtOnce = true
  makeHealthy(w, newService.id, 6)
  await w.pass(SECOND)
  t.match(state(), { kind: 'pending', reason: /^6 of 7/ })
  makeHealthy(w, newService.id, 1)
  await w.pass(SECOND)
  t.match(state(), { kind: 'ready' })
  t.ok(router.services.get(newService.id), 'the router was told')
})

t.test('a version whose health page passes takes over only when it listens, as its predecessor does', async t => {
  const { w, request, state } = await world(t, { load: 1, isHealthy: false })
  const definition = service('new', { ports: 2, 'health-check-port-index': 1 })
  w.leader.succeed({ ...request, definition })
  await w.quiesce()
  const { instanceId, port } = w.scheduler.running(definition.id)[0] ?? fail()
  const check = { path: '/status', port, status: null, problem: 'refused' } as const
  w.scheduler.setState(instanceId, 'healthy', { findings: { check } })
  await w.pass(SECOND)
  t.match(state(), { kind: 'pending' })
  w.scheduler.setState(instanceId, 'healthy', { findings: { check: { ...check, status: 200, problem: null } } })
  await w.pass(SECOND)
  t.match(state(), { kind: 'ready' })
})

t.test('a version takes over with its first instance if the old one has no healthy instance', async t => {
  const { w, oldService, newService, request, state } = await world(t, { load: 7, isHealthy: false })
  w.leader.succeed(request)
  await w.quiesce()
  makeHealthy(w, newService.id, 1)
  await w.pass(SECOND)
  t.match(state(), { kind: 'pending' })
  for (const { instanceId } of w.scheduler.running(oldService.id)) w.scheduler.setState(instanceId, 'unhealthy')
  await w.pass(SECOND)
  t.match(state(), { kind: 'ready' })
})

t.test('a version that does not become large enough takes over after a minute', async t => {
  const { w, newService, request, state } = await world(t, { load: 7, isHealthy: false })
  w.leader.succeed(request)
  await w.quiesce()
  makeHealthy(w, newService.id, 2)
  await w.pass(59 * SECOND)
  t.match(state(), { kind: 'pending' })
  await w.pass(2 * SECOND)
  t.match(state(), { kind: 'ready' })
})

t.test(
  'a version that fails more often is withdrawn, its traffic moves back, and the withdrawal is stored',
  async t => {
    const { w, oldService, newService, request, state, report, serve, withdrawals } = await world(t, { load: 2 })
    report(oldService.id, 1_000)
    w.leader.succeed(request)
    await w.pass(SECOND)
    t.match(state(), { kind: 'ready' })
    await serve(1, { [newService.id]: 20 })
    t.match(state(), { kind: 'ready', isCompared: true, isInDoubt: true })
    await serve(8, { [newService.id]: 16, [oldService.id]: 0 })
    t.match(state(), { kind: 'withdrawn', reason: /80.0 % of \d+ requests failed; .* at the same time, 0.0 %/ })
    t.equal(state()?.isCompared, undefined)
    await w.pass(SECOND)
    t.match(await withdrawals(), [
      {
        token: 'app',
        version: request.version,
        serviceId: newService.id,
        predecessorId: oldService.id,
        code: 'error-rate',
      },
    ])
    await w.pass(5 * SECOND)
    t.equal(w.view(newService.id)?.summary.isStale, true)
    t.equal(w.view(oldService.id)?.summary.isStale, false)
  },
)

t.test('an outage that fails both versions withdraws none, and the comparison ends with it', async t => {
  const { w, oldService, newService, request, state, report, serve } = await world(t, { load: 2 })
  report(oldService.id, 1_000)
  w.leader.succeed(request)
  await w.pass(SECOND)
  await serve(15, { [newService.id]: 0 })
  await serve(1, { [newService.id]: 20 })
  t.equal(state()?.isCompared, true)
  await serve(150, { [newService.id]: 20, [oldService.id]: 20 })
  await serve(60, { [newService.id]: 0, [oldService.id]: 0 })
  t.strictSame([state()?.kind, state()?.isCompared], ['ready', undefined])
})

t.test('J15 a doubt that is open after ten minutes comes to its end, and a later defect is not judged', async t => {
  const stories = [
    ['a defect in the last minute', 570, 150, 'withdrawn'],
    ['an outage across the end', 570, 60, undefined],
    ['a defect after the end', 610, 150, undefined],
  ] as const
  for (const [title, wellSecs, badSecs, outcome] of stories) {
    const { w, router, oldService, newService, request, state, report, serve, withdrawals } = await world(t)
    report(oldService.id, 1_000)
    w.leader.succeed(request)
    router.sourceTokens = request.sourceTokens
    router.request(newService)
    await w.pass(SECOND)
    await serve(wellSecs, { [newService.id]: 0 })
    await serve(badSecs, { [newService.id]: 20 })
    await serve(30, { [newService.id]: 0 })
    t.equal(state()?.kind, outcome, title)
    t.equal((await withdrawals())?.length, outcome && 1)
  }
})

t.test('no comparison with sessions, narrowed access, a rollback, or after the fallback period', async t => {
  const restored = { cluster: 'w', root: 'w', owner: 'alice', cmd: 'serve', version: '2', 'last-update-time': 0 }
  const stories = [
    [{ definition: service('new', { affinity: 'cookie' }) }, 'withdrawn'],
    [{ oldKeys: { authentication: 'disabled' } }, 'ready'],
    [{ oldKeys: { previous: restored } }, 'withdrawn'],
    [{ newKeys: { 'fallback-period-secs': 1 } }, 'withdrawn'],
  ] as const
  for (const [options, outcome] of stories) {
    const { w, oldService, newService, request, state, report, serve } = await world(t, { load: 2, ...options })
    report(oldService.id, 1_000)
    w.leader.succeed(request)
    await w.pass(SECOND)
    await serve(10, { [newService.id]: 20 })
    t.strictSame([state()?.kind, state()?.isCompared ?? false], ['ready', false])
    await serve(10, { [newService.id]: 20 })
    t.equal(state()?.kind, outcome)
  }
})

t.test('a version that is much slower is withdrawn; one whose token opted out is not', async t => {
  for (const withdrawIfBad of [true, false]) {
    const { w, oldService, newService, request, state, report, serve } = await world(t, { load: 1 })
    report(oldService.id, 1_000)
    w.leader.succeed({ ...request, withdrawIfBad })
    await w.pass(SECOND)
    await serve(55, { [newService.id]: 0 }, 900)
    t.strictSame([state()?.kind, state()?.isCompared ?? false], ['ready', false], 'it may be warming up')
    await serve(20, { [newService.id]: 0 }, 900)
    t.equal(state()?.kind, withdrawIfBad ? 'withdrawn' : 'ready')
  }
})

t.test('a version whose requests do not end is withdrawn', async t => {
  const { w, router, oldService, newService, request, state, report } = await world(t, { load: 1 })
  report(oldService.id, 1_000)
  w.leader.succeed(request)
  await w.pass(SECOND)
  for (let count = 0; count < 60; count++) {
    const row = {
      serviceId: newService.id,
      outstanding: count,
      waiting: 0,
      total: count,
      lastRequestMs: w.clock.nowMs(),
    }
    w.leader.report(router.session ?? fail(), [{ ...row, instances: [], finished: 0, failed: 0, latencyCounts: [] }])
  }
  await w.pass(10 * SECOND)
  t.match(state(), { kind: 'ready', isCompared: true })
  await w.pass(2 * MINUTE + 10 * SECOND)
  t.match(state(), { kind: 'withdrawn', reason: /of 59 requests have not ended after/ })
})

t.test('a crashing version is withdrawn before it serves, and keeps one instance for debugging', async t => {
  const { w, newService, request, latest, state, withdrawals } = await world(t, { load: 4, isHealthy: false })
  w.leader.succeed(request)
  await w.quiesce()
  crash(w, newService.id)
  crash(w, newService.id)
  await w.quiesce()
  t.match(state(), { kind: 'withdrawn', reason: /2 of its instances failed, and it has no healthy one/ })
  t.match(await withdrawals(), [{ code: 'crash-loop' }])
  await w.pass(20 * SECOND)
  t.equal(w.view(newService.id)?.summary.requested, 1)
  w.leader.succeed(request)
  await w.pass(SECOND)
  t.match(state(), { kind: 'withdrawn' }, 'asking again changes nothing')
  const again: TokenRecord = { ...latest, 'last-update-time': w.clock.nowMs(), previous: latest }
  const stored = await w.store.get('tokens/app')
  await w.store.compareAndSet('tokens/app', stored?.version ?? 0, JSON.stringify(again))
  const version = tokenEtag(again)
  w.leader.succeed({ ...request, version, sourceTokens: [{ token: 'app', version }] })
  await w.pass(SECOND)
  t.match(state(), { kind: 'pending' }, 'a write that changes nothing is a retry')
  t.equal(await withdrawals(), undefined, 'the retry ends the withdrawal')
  const present = await w.store.get('tokens/app')
  await w.store.compareAndSet('tokens/app', present?.version ?? 0, undefined)
  await w.pass(SECOND)
  t.equal(await w.store.get('rollouts/app'), undefined, 'the record goes with the token')
})

t.test('the old version keeps its size for a minute, then at least one instance, and is then deleted', async t => {
  const { w, router, oldService, request } = await world(t, { load: 4 })
  const eager = { ...request }
  w.leader.succeed(eager)
  await w.pass(SECOND)
  finishAll(router, oldService.id)
  await w.pass(50 * SECOND)
  t.equal(w.view(oldService.id)?.summary.requested, 4)
  t.equal(w.view(oldService.id)?.summary.isStale, true)
  // Fallback period 300 s and stale time-out 15 min after the new version was written.
  await w.pass(18 * MINUTE, 10 * SECOND)
  t.ok(w.view(oldService.id))
  await w.pass(3 * MINUTE, 10 * SECOND)
  t.equal(w.view(oldService.id), undefined)
})

t.test('a wall clock change does not affect how long the old version is kept', async t => {
  const { w, router, oldService, request } = await world(t, { load: 1 })
  w.leader.succeed(request)
  await w.pass(SECOND)
  finishAll(router, oldService.id)
  w.clock.setWallClock(120 * MINUTE)
  // A way to it that was not known: whether it is superseded is judged anew.
  w.leader.need(oldService, [{ token: 'app', version: 'E-of-old' }])
  await w.pass(18 * MINUTE, 10 * SECOND)
  t.ok(w.view(oldService.id))
  await w.pass(3 * MINUTE, 10 * SECOND)
  t.equal(w.view(oldService.id), undefined)
})

t.test('a WebSocket holds a superseded version for a while, and is then closed', async t => {
  const { w, router, oldService, request } = await world(t, { load: 1, settings: { drainTimeoutMs: 10 * MINUTE } })
  w.leader.succeed(request)
  await w.pass(20 * MINUTE, 10 * SECOND)
  await w.pass(9 * MINUTE, 10 * SECOND)
  t.strictSame(
    [...(router.closing.get(oldService.id) ?? [])],
    [],
    'it may go on after the fallback period and the stale time-out',
  )
  await w.pass(2 * MINUTE, SECOND)
  t.equal(router.closing.get(oldService.id)?.length, 1, 'its client can connect to the new version')
  await w.pass(10 * SECOND)
  t.equal(w.view(oldService.id), undefined)
})

t.test('a request to a superseded service starts its successor', async t => {
  const { w, oldService, latest } = await world(t, { load: 0 })
  const complete = { ...latest, cpus: 1, mem: 64, 'run-as-user': 'alice' }
  const stored = await w.store.get('tokens/app')
  await w.store.compareAndSet('tokens/app', stored?.version ?? 0, JSON.stringify(complete))
  await w.pass(5 * SECOND)
  t.equal(w.scheduler.count('create'), 1)
  const router = w.routers[0]
  router?.request(oldService)
  await w.pass(5 * SECOND)
  t.equal(w.scheduler.count('create'), 2)
  t.match(
    w.scheduler.calls.findLast(call => call.name === 'create'),
    { serviceId: /^waiter-service-/ },
  )
})

t.test('a new leader knows from the store what was withdrawn', async t => {
  const { w, oldService, newService, request } = await world(t, { load: 4, isHealthy: false })
  w.leader.succeed(request)
  await w.quiesce()
  crash(w, newService.id)
  crash(w, newService.id)
  await w.pass(5 * SECOND)
  w.leader.stop()
  await w.start()
  const again = new ModelRouter('a', w.leader, w.clock.nowMs)
  again.attach()
  w.routers.splice(0, 1, again)
  await w.pass(10 * SECOND)
  t.equal(w.view(newService.id)?.summary.isStale, true)
  t.equal(w.view(oldService.id)?.summary.isStale, false)
})

t.test('a new leader knows that a version has taken over, and goes on watching it', async t => {
  const { w, oldService, newService, request, state } = await world(t, { load: 7, isHealthy: false })
  w.leader.succeed(request)
  await w.quiesce()
  makeHealthy(w, newService.id, 2)
  await w.pass(61 * SECOND)
  t.match(state(), { kind: 'ready' })
  for (const leader of ['second', 'third']) {
    await w.stop()
    await w.start()
    await w.pass(SECOND)
    t.match(state(), { kind: 'ready' }, `the ${leader} leader, before a router asks`)
    w.leader.succeed(request)
    await w.pass(SECOND)
    t.match(state(), { kind: 'ready' }, 'although the version is smaller than its predecessor')
  }
  const session = w.router('b').session ?? fail()
  const nothing = { outstanding: 0, waiting: 0, lastRequestMs: 0, instances: [], latencyCounts: [] }
  const report = (serviceId: string, finished: number, failed: number) =>
    w.leader.report(session, [{ ...nothing, serviceId, total: finished, finished, failed }])
  report(newService.id, 1_000, 200)
  await w.quiesce()
  report(oldService.id, 1_000, 200)
  await w.pass(10 * SECOND)
  t.match(state(), { kind: 'ready' }, 'figures from before the change do not count against it')
  for (let second = 1; second <= 8; second++) {
    report(newService.id, 1_000 + second * 100, 200 + second * 100)
    report(oldService.id, 1_000 + second * 100, 200)
    await w.pass(SECOND)
  }
  t.match(state(), { kind: 'withdrawn' })
})

t.test('a version is withdrawn although its predecessor has no service, and its requests wait until then', async t => {
  const { w, router, oldService, newService, request, state, withdrawals } = await world(t, { isHealthy: false })
  const deleted = w.leader.delete(oldService.id)
  await w.pass(10 * SECOND)
  await deleted
  router.sourceTokens = request.sourceTokens
  router.request(newService)
  await w.pass(SECOND)
  t.match(state(), { kind: 'pending' })
  crash(w, newService.id)
  crash(w, newService.id)
  await w.pass(SECOND)
  t.match(state(), { kind: 'withdrawn' })
  t.match(await withdrawals(), [{ serviceId: newService.id }])
  t.equal(w.view(oldService.id), undefined, 'only a request starts the fallback')
})

t.test('a leader starts nothing for a deleted token or a superseded write', async t => {
  for (const change of ['soft', 'hard', 'superseded']) {
    const { w, newService, request, latest } = await world(t, { load: 1 })
    const next = { ...latest, ...(change === 'soft' ? { deleted: true } : { version: '3' }), previous: latest }
    const stored = await w.store.get('tokens/app')
    await w.store.compareAndSet('tokens/app', stored!.version, change === 'hard' ? undefined : JSON.stringify(next))
    await w.pass(SECOND)
    if (change !== 'superseded') w.leader.need(newService, request.sourceTokens)
    await w.stop()
    await w.start()
    w.leader.succeed(request)
    await w.pass(SECOND)
    t.equal(w.view(newService.id), undefined, change)
    t.equal((await w.store.get('rollouts/app')) !== undefined, change === 'superseded')
  }
})

t.test('a new leader writes no record for idle tokens, and finishes the work of the one before it', async t => {
  const w = new LeaderWorld()
  const write = (name: string, atMs: number) => {
    const previous = { cmd: 'serve', version: '1', 'last-update-time': atMs - 1 }
    const token = { cmd: 'serve', owner: 'ann', version: '2', 'last-update-time': atMs, previous }
    return w.store.compareAndSet(`tokens/${name}`, 0, JSON.stringify(token))
  }
  await w.clock.advance(60 * MINUTE)
  await write('idle', w.clock.wallMs() - 30 * MINUTE)
  await write('recent', w.clock.wallMs())
  await write('kept', w.clock.wallMs() - 30 * MINUTE)
  for (const name of ['erased', 'just-erased', 'kept', 'long-erased'])
    await w.store.compareAndSet(`rollouts/${name}`, 0, '{}')
  await w.start()
  t.teardown(() => w.stop())
  await w.pass(SECOND)
  const stored = await Array.fromAsync(w.store.list('rollouts/'), ({ key }) => key)
  t.strictSame(stored, ['rollouts/kept', 'rollouts/recent'])
})

t.test('a record that a snapshot restores before its token is kept', async t => {
  const { w, newService, request, latest } = await world(t, { isHealthy: false })
  w.leader.succeed(request)
  await w.quiesce()
  crash(w, newService.id)
  crash(w, newService.id)
  await w.pass(SECOND)
  const record = (await w.store.get('rollouts/app'))!.value
  const put = async (key: string, value: string | undefined) => {
    await w.store.compareAndSet(key, (await w.store.get(key))?.version ?? 0, value)
    await w.pass(SECOND)
  }
  for (const meanwhile of [undefined, JSON.stringify({ ...latest, version: '3', previous: latest })]) {
    await put('tokens/app', meanwhile)
    await put('rollouts/app', record)
    await put('tokens/app', JSON.stringify(latest))
    t.equal((await w.store.get('rollouts/app'))?.value, record)
  }
})

t.test("a token's first version to serve becomes good even if its metadata is written while it starts", async t => {
  const w = new LeaderWorld()
  await w.start()
  t.teardown(() => w.stop())
  let previous: TokenRecord | undefined
  const write = async (changes: Partial<TokenRecord>): Promise<string> => {
    const base = { cluster: 'w', root: 'w', owner: 'alice', 'last-update-user': 'alice', cmd: 'serve' }
    previous = { ...base, ...changes, 'last-update-time': w.clock.wallMs(), ...(previous && { previous }) }
    await w.store.compareAndSet('tokens/app', (await w.store.get('tokens/app'))?.version ?? 0, JSON.stringify(previous))
    await w.pass(SECOND)
    return tokenEtag(previous)
  }
  await write({ version: '1' })
  const version = await write({ version: '2' })
  const definition = service('new')
  w.scheduler.isHealthyAtOnce = false
  w.leader.need(definition, [{ token: 'app', version }])
  await write({ version: '2', 'stale-timeout-mins': 3 })
  makeHealthy(w, definition.id, 1)
  await w.pass(SECOND)
  t.equal(w.leader.tokens.findRollout('app')?.latest.isGood, true)
})
