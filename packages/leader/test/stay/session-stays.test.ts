import type { InstanceId } from '@waiter/base'
import type { ServiceDefinition, ServiceDescription } from '@waiter/services'
import t, { type Test } from 'tap'
import type { LeaderSettings } from '../../src/state/leader-settings.ts'
import { service } from '../support/leader-world.ts'
import { begin, cpus, type World } from '../support/scaling-world.ts'
import { causesOf, idsOf, Jobs } from '../support/stay-world.ts'
import { beginWithToken, type TokenWorld } from '../support/token-world.ts'

const SECOND = 1_000
const MINUTE = 60_000
const SESSIONS = { affinity: 'cookie', 'session-idle-secs': 60 } as const

const markedOf = (w: World, { id }: ServiceDefinition) => [...(w.front.services.get(id)?.sessionsOnly ?? [])]

/** Uses a session on each instance every 10 s. Returns the instances whose sessions were lost. */
async function use(w: World, app: ServiceDefinition, ids: readonly InstanceId[], ms: number): Promise<InstanceId[]> {
  const lost = new Set<InstanceId>()
  for (let left = ms; left > 0; left -= 10 * SECOND) {
    for (const id of ids) if (!w.front.useSession(app.id, id)) lost.add(id)
    await w.quiesce()
    await w.pass(10 * SECOND, 5 * SECOND)
  }
  return [...lost]
}

/** Scales out to three instances with a session each, and lets the load fall until two are marked. */
async function scaleIn(t: Test, changes: ServiceDescription = {}, settings: Partial<LeaderSettings> = {}) {
  const w = await begin(t, settings)
  const jobs = new Jobs(w)
  const app = service('app', { ...SESSIONS, cpus: 1, ...changes })
  await w.send(3, app)
  await w.pass(40 * SECOND, 2 * SECOND)
  const ids = idsOf(w, app)
  await w.answer(app)
  t.strictSame(await use(w, app, ids, 2 * MINUTE), [], 'no session is lost in the scale-down')
  t.strictSame([ids.length, markedOf(w, app).length], [3, 2])
  return { w, jobs, app, ids, marked: markedOf(w, app) }
}

for (const changes of [{}, { 'scaling-policy': 'waiter', 'scale-down-factor': 0.5, 'idle-timeout-mins': 1 }] as const)
  t.test(`each instance stops when its own sessions are idle: ${JSON.stringify(changes)}`, async t => {
    const { w, app, ids, marked } = await scaleIn(t, changes)
    t.hasStrict(w.leader.status.explain([app.id])[0]?.status, { healthy: 3, wanted: 1 })
    const rest = ids.filter(id => id !== marked[0])
    await use(w, app, rest, 40 * SECOND)
    t.equal(w.count(app), 3)
    await use(w, app, rest, 20 * SECOND)
    t.strictSame(idsOf(w, app), rest)
    await w.pass(49 * SECOND, 7 * SECOND)
    t.equal(w.count(app), 2, 'the time keeps the last instance, too')
    await w.pass(4 * SECOND, SECOND)
    t.equal(w.count(app), 0)
    t.ok(
      causesOf(w, app, 'instance-stays').includes(
        'The instance stays until its sessions have been idle for 60 s (session-idle-secs).',
      ),
    )
  })

t.test('an instance takes no new session while the routers together use three quarters of its slots', async t => {
  const w = await begin(t)
  const app = service('app', { ...SESSIONS, 'concurrency-level': 8, 'max-instances': 1 })
  const other = w.router('other')
  for (let count = 0; count < 3; count++) {
    t.strictSame(markedOf(w, app), [])
    other.request(app)
    await w.send(1, app)
    await w.pass(2 * SECOND)
  }
  t.strictSame(markedOf(w, app), idsOf(w, app))
  await w.answer(app)
  await w.pass(SECOND)
  t.strictSame(markedOf(w, app), [])
})

t.test('load that returns lifts the mark instead of starting an instance', async t => {
  const { w, app, ids } = await scaleIn(t)
  await w.send(3, app)
  await w.pass(10 * SECOND, SECOND)
  t.strictSame([markedOf(w, app), idsOf(w, app), w.front.waiting], [[], ids, 0])
})

t.test('an instance without sessions stops first, and a session that begins at the last moment keeps it', async t => {
  const w = await begin(t)
  const app = service('app', SESSIONS)
  await w.send(3, app)
  await w.pass(10 * SECOND, SECOND)
  const [first = '', second = '', youngest = ''] = idsOf(w, app)
  await w.answer(app)
  for (let step = 0; step < 3_000 && markedOf(w, app).length === 0; step++) {
    w.front.useSession(app.id, youngest)
    await w.pass(100, 100)
  }
  t.strictSame(markedOf(w, app).sort(), [first, second])
  t.strictSame(await use(w, app, [second], 20 * SECOND), [])
  t.strictSame(idsOf(w, app), [second, youngest])
})

t.test('a router that learns late of a removal can still begin a session there', async t => {
  const w = await begin(t)
  const app = service('app', SESSIONS)
  await w.serve(app)
  const [instanceId = ''] = idsOf(w, app)
  // Only the clock runs, so the router gets no message.
  for (let step = 0; step < 65; step++) await w.clock.advance(SECOND)
  t.strictSame(Object.keys(w.view(app.id)?.scaling.removals ?? {}), [instanceId])
  t.strictSame(await use(w, app, [instanceId], 30 * SECOND), [])
})

t.test('a new leader loses no session, even one of which no router tells it', async t => {
  const { w, app } = await scaleIn(t, { 'session-idle-secs': 300 })
  w.front.services.get(app.id)?.sessionUsedAtMs.clear()
  await w.changeLeader()
  await w.pass(290 * SECOND, 10 * SECOND)
  t.equal(w.count(app), 3)
  await w.pass(20 * SECOND, 2 * SECOND)
  t.equal(w.count(app), 0)
})

t.test('the drain time-out ends sessions that are in use, except on the instance that is still needed', async t => {
  const { w, app, ids, marked } = await scaleIn(t, {}, { drainTimeoutMs: 3 * MINUTE })
  t.strictSame((await use(w, app, ids, 3 * MINUTE)).sort(), marked.toSorted())
  t.equal(w.count(app), 1)
})

t.test('an instance is asked whether it is busy only after its sessions', async t => {
  const { w, jobs, app, marked } = await scaleIn(t, { 'busy-check': '/busy', 'min-instances': 1 })
  t.strictSame(jobs.questions, [])
  jobs.running.add(marked[0]!)
  await w.pass(2 * MINUTE, 5 * SECOND)
  t.strictSame([w.count(app), [...new Set(jobs.questions)]], [2, ['released']])
})

t.test('a full cluster ends only the sessions whose room it needs', async t => {
  const quotas = new Map([['bob', cpus(1)]])
  const { w, app, ids } = await scaleIn(t, {}, { capacity: { capacity: cpus(4), quotas } })
  await w.send(5, service('bobs', { cpus: 1, 'run-as-user': 'bob' }))
  t.strictSame(await use(w, app, ids, 30 * SECOND), [], "another user's quota ends none")
  const other = service('other', { cpus: 1 })
  await w.send(1, other)
  t.equal((await use(w, app, ids, 30 * SECOND)).length, 1)
  t.strictSame([w.count(app), w.count(other)], [2, 1])
})

for (const max of [1, 2])
  t.test(`an expired instance keeps its sessions only if its replacement has room: max-instances ${max}`, async t => {
    const w = await begin(t)
    const app = service('app', { ...SESSIONS, 'max-instances': max })
    await w.serve(app)
    const [instanceId = ''] = idsOf(w, app)
    w.front.useSession(app.id, instanceId)
    w.leader.instances.signal({ serviceId: app.id, instanceId, kind: 'expire', drainTimeoutMs: 0 })
    t.strictSame(await use(w, app, [instanceId], 2 * MINUTE), max === 1 ? [instanceId] : [])
    t.strictSame(markedOf(w, app), max === 1 ? [] : [instanceId])
  })

t.test('a user ends sessions, but a failed health check does not', async t => {
  const { w, app, marked } = await scaleIn(t)
  w.leader.instances.signal({ serviceId: app.id, instanceId: marked[0]!, kind: 'soft-kill', drainTimeoutMs: 0 })
  await w.pass(200)
  t.equal(w.count(app), 2)
  w.scheduler.setState(marked[1]!, 'unhealthy')
  await w.pass(10 * SECOND, SECOND)
  t.equal(w.count(app), 2)
  void w.leader.delete(app.id)
  await w.quiesce()
  t.equal(w.count(app), 0)
})

/** Begins a session on version 1, and sends a request to version 2. */
async function update(t: Test, keys: object, settings: Partial<LeaderSettings> = {}) {
  const w = await beginWithToken(t, settings)
  const token = { ...SESSIONS, 'fallback-period-secs': 1, 'stale-timeout-mins': 1, ...keys }
  await w.write('1', token)
  await w.visit()
  const old = w.resolve().definition
  w.front.useSession(old.id, idsOf(w, old)[0]!)
  await w.write('2', token)
  await w.visit()
  return { w, old, ids: idsOf(w, old) }
}

t.test('a superseded version stays for its sessions, but not for keep-warm-secs', async t => {
  const { w, old, ids } = await update(t, { 'keep-warm-secs': 3_600 })
  t.strictSame(await use(w, old, ids, 4 * MINUTE), [])
  await w.pass(55 * SECOND, 5 * SECOND)
  t.strictSame(w.versions(), ['2'])
})

t.test('the drain time-out ends the sessions of a superseded version', async t => {
  const { w, old, ids } = await update(t, {}, { drainTimeoutMs: 2 * MINUTE })
  t.strictSame(await use(w, old, ids, 170 * SECOND), [])
  t.strictSame(await use(w, old, ids, 30 * SECOND), ids)
})

/** Sends the report that a router repeats while a request of a session runs, or waits for its instance. */
async function repeatReport(w: World, { id }: ServiceDefinition, instanceId: InstanceId, inUse: number): Promise<void> {
  const { total, lastRequestMs, traffic } = w.front.services.get(id)!
  const instances = [{ instanceId, inUse, consecutiveFailures: 0, sessionIdleMs: 0 }]
  const row = { serviceId: id, outstanding: inUse, waiting: 0, total, lastRequestMs, ...traffic, instances }
  w.leader.report(w.front.session!, [row])
  await w.pass(30 * SECOND, 10 * SECOND)
}

t.test('an open stream does not keep a superseded version beyond the drain time-out', async t => {
  const { w, old, ids } = await update(t, {}, { drainTimeoutMs: 2 * MINUTE })
  await w.send(1, old)
  for (let count = 0; count < 10; count++) await repeatReport(w, old, ids[0]!, 1)
  t.equal(w.count(old), 0)
})

t.test('sessions do not keep a version for ever after it has left the history of its token', async t => {
  const { w, old, ids } = await update(t, {}, { drainTimeoutMs: 2 * MINUTE })
  for (let count = 0; count < 6; count++)
    await w.write('2', { ...SESSIONS, 'fallback-period-secs': 2 + count, 'stale-timeout-mins': 1 })
  t.strictSame(await use(w, old, ids, 5 * MINUTE), ids)
})

const LOGINS = { affinity: 'cookie', 'session-idle-secs': 1_800, 'fallback-period-secs': 1 }

/** Writes a version and sends it one request, which begins a session if `hasSession` is true. */
async function deploy(w: TokenWorld, version: string, hasSession: boolean, keys: object = {}): Promise<void> {
  await w.write(version, { ...LOGINS, ...keys })
  await w.visit()
  const { definition } = w.resolve()
  if (hasSession) w.front.useSession(definition.id, idsOf(w, definition)[0]!)
  await w.pass(10 * SECOND, 2 * SECOND)
}

t.test('an old version stays only if a session has begun on it', async t => {
  const w = await beginWithToken(t)
  for (const version of '1234') await deploy(w, version, version === '2')
  await w.pass(2 * MINUTE, 10 * SECOND)
  t.strictSame(w.versions(), ['2', '4'])
})

t.test('RB4 an old version stops when it leaves the history of its token, although it has sessions', async t => {
  const w = await beginWithToken(t)
  for (const version of '12345678') await deploy(w, version, true)
  await w.pass(2 * MINUTE, 10 * SECOND)
  t.strictSame(w.versions(), [...'345678'])
})

t.test('RB4 a write that no request has used keeps its version in the history', async t => {
  const w = await beginWithToken(t)
  await deploy(w, '1', true)
  await w.write('1', { ...LOGINS, 'queue-timeout-ms': 1_000 })
  for (const version of '23456') await deploy(w, version, false)
  await w.pass(2 * MINUTE, 10 * SECOND)
  t.strictSame(w.versions(), ['1', '6'])
})

for (const affinity of ['header:room', undefined])
  t.test(`RB4 an old version does not stay for its sessions if the affinity becomes ${affinity}`, async t => {
    const w = await beginWithToken(t)
    await deploy(w, '1', true)
    await deploy(w, '1', false, { affinity, 'min-instances': 1 })
    await w.pass(2 * MINUTE, 10 * SECOND)
    t.strictSame([w.versions(), w.count(w.resolve().definition)], [['1'], 1])
  })

t.test('a new leader keeps an old version, because it cannot know whether that has sessions', async t => {
  const w = await beginWithToken(t)
  for (const version of '12') await deploy(w, version, true)
  for (const { sessionUsedAtMs } of w.front.services.values()) sessionUsedAtMs.clear()
  await w.changeLeader()
  await w.pass(5 * MINUTE, 10 * SECOND)
  t.strictSame(w.versions(), ['1', '2'])
})

for (const hasSession of [false, true])
  t.test(`a guessed affinity keeps the last instance only for a session: ${hasSession}`, async t => {
    const w = await beginWithToken(t)
    await deploy(w, '1', hasSession, { metadata: { 'guessed-affinity': 'cookie' } })
    await w.pass(20 * MINUTE, 30 * SECOND)
    t.strictSame(w.versions(), hasSession ? ['1'] : [])
  })

t.test('a request that waits for the last instance keeps it', async t => {
  const w = await begin(t)
  const app = service('app', SESSIONS)
  await w.serve(app)
  const ids = idsOf(w, app)
  for (let count = 0; count < 5; count++) await repeatReport(w, app, ids[0]!, 0)
  t.strictSame([idsOf(w, app), markedOf(w, app)], [ids, []])
})

t.test('a withdrawal ends the sessions of the bad version', async t => {
  const w = await beginWithToken(t)
  await w.write('1', SESSIONS)
  await w.visit()
  await w.write('2', { ...SESSIONS, 'min-instances': 2 })
  const { definition, serviceId } = w.resolve()
  await w.visit()
  await w.pass(5 * SECOND, SECOND)
  const ids = idsOf(w, definition)
  for (const id of ids) w.front.useSession(serviceId, id)
  t.equal(ids.length, 2)
  // A version with sessions is compared with no other, so its failures must last.
  const reported = w.front.services.get(serviceId)!
  for (let failed = 20; failed <= 400; failed += 20) {
    reported.traffic = { ...reported.traffic, finished: failed, failed }
    for (const id of ids) w.front.useSession(serviceId, id)
    await w.pass(SECOND, SECOND)
  }
  t.equal((await use(w, definition, ids, 30 * SECOND)).length, 1, 'only the instance for debugging is left')
  t.equal(w.view(serviceId)?.summary.successions[0]?.kind, 'withdrawn')
})

t.test('a single-instance update ends sessions at once', async t => {
  const { w } = await update(t, { 'single-instance': true })
  await w.pass(2 * SECOND, 500)
  t.strictSame(w.versions(), ['2'])
})

t.test('instances that stay only for sessions do not count in the size that is held for a rollback', async t => {
  const { w, app, ids, marked } = await scaleIn(t)
  const rollout = { definition: service('new'), sourceTokens: [], predecessorId: app.id, share: 1, withdrawIfBad: true }
  w.leader.succeed({ ...rollout, token: 'shop', version: '2' })
  await use(w, app, ids, 20 * SECOND)
  t.strictSame(markedOf(w, app), marked)
  t.hasStrict(w.leader.status.explain([app.id])[0]?.status, { healthy: 3, wanted: 1 })
})
