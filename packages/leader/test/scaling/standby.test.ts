import { WaiterError } from '@waiter/base'
import type { StandbyRecord } from '@waiter/schedulers'
import type { ServiceDefinition, ServiceDescription } from '@waiter/services'
import t, { type Test } from 'tap'
import type { LeaderSettings } from '../../src/state/leader-settings.ts'
import { service } from '../support/leader-world.ts'
import { begin, cpus, type World } from '../support/scaling-world.ts'
import { idsOf, Jobs } from '../support/stay-world.ts'
import { TokenWorld } from '../support/token-world.ts'

const MINUTE = 60_000
/** Every policy has given up its last instance after this time. */
const IDLE_MS = 5 * MINUTE
const BUDGET = { standbyMemMb: 200 }

/** A service whose instances use 100 MiB, and take `startMs` to start. */
function slow(name: string, changes: ServiceDescription = {}, startMs = 1_000): ServiceDefinition {
  return service(name, { cpus: 1, mem: 100, env: { START_MS: String(startMs) }, ...changes })
}

function startSlowly<W extends World>(w: W): W {
  const { machine } = w.scheduler
  machine.program = {
    startsAs: () => 'starting',
    started: instance => {
      const startMs = Number(machine.services.get(instance.serviceId)?.definition.effective.env['START_MS'] ?? 1_000)
      machine.become(instance, 'healthy', { startedAtMs: instance.startedAtMs - startMs })
    },
  }
  return w
}

/** Begins a world in which these services have had one request each, and have been idle since. */
async function beginIdle(
  t: Test,
  definitions: readonly ServiceDefinition[],
  settings: Partial<LeaderSettings> = BUDGET,
) {
  const w = startSlowly(await begin(t, settings))
  for (const definition of definitions) await w.serve(definition)
  await w.pass(IDLE_MS, 20_000)
  return w
}

const explain = (w: World, { id }: ServiceDefinition) => w.leader.status.explain([id])[0]!
const isOnStandby = (w: World, definition: ServiceDefinition): boolean =>
  explain(w, definition).status.standby !== undefined && w.scheduler.running(definition.id)[0]?.standby !== undefined
const stopReason = (w: World, { id }: ServiceDefinition) => w.scheduler.services.get(id)?.ended.at(-1)?.message

async function report(w: World, { id }: ServiceDefinition, figures: Partial<StandbyRecord>): Promise<void> {
  const [record] = w.scheduler.running(id)
  w.scheduler.machine.report({ ...record!, standby: { ...record!.standby!, ...figures } })
  await w.quiesce()
}

for (const policy of ['adaptive', 'kpa'] as const)
  t.test(`with ${policy}, the last instance stays past the idle timeout, and serves without the leader`, async t => {
    const app = slow('app', { 'scaling-policy': policy })
    const w = await beginIdle(t, [app])
    const calls = w.scheduler.calls.length
    await w.pass(120 * MINUTE, 10 * MINUTE)
    t.equal(w.scheduler.calls.length, calls)
    t.hasStrict(explain(w, app).status, {
      state: 'running',
      reason: 'It is on standby in 100 MiB, so the next request needs no start.',
      standby: { memMb: 100, place: '127.0.0.1', cpus: null },
    })
    t.hasStrict(w.view(app.id)?.summary, { status: 'Running', scalingState: 'stable', healthy: 1 })

    w.front.request(app)
    t.equal(w.front.waiting, 0, 'the router has kept its slot')
    await w.pass(200)
    t.equal(w.scheduler.running(app.id)[0]?.standby, undefined, 'the platform learns that it serves')
    await w.answer(app)
    await w.pass(IDLE_MS, 20_000)
    t.ok(isOnStandby(w, app))
    t.equal(w.scheduler.count('kill'), 0)
    t.strictSame(
      explain(w, app).events.flatMap(({ kind }) => (kind.startsWith('standby') ? [kind] : [])),
      ['standby-began', 'standby-ended', 'standby-began'],
    )
    const counts = w.leader.countInstances()[0]?.standby
    t.hasStrict(counts, { memMb: 100, savedStarts: 1 })
    t.ok(Number(counts?.seconds) > 7_200)
  })

t.test('some services stop as they do without a budget', async t => {
  const [quick, optedOut, timed] = [
    slow('quick', {}, 250),
    slow('opted-out', { standby: false }),
    slow('timed', { 'scaling-policy': 'adaptive', 'idle-timeout-mins': 60 }),
  ]
  const w = await beginIdle(t, [quick, optedOut, timed])
  t.strictSame([w.count(quick), w.count(optedOut), w.count(timed), w.scheduler.count('standby')], [0, 0, 0, 0])
  const without = await beginIdle(t, [slow('app')], {})
  t.strictSame([without.count(slow('app')), without.scheduler.count('standby')], [0, 0])
})

t.test('an instance stops if its platform refuses standby, or the call fails', async t => {
  const [refused, failed] = [slow('refused'), slow('failed')]
  const w = startSlowly(await begin(t, BUDGET))
  w.scheduler.machine.program.standbyUse = () => undefined
  w.scheduler.failNext('standby', new WaiterError('no answer', { code: 'WTR_HOST_UNREACHABLE', retryable: true }))
  for (const definition of [refused, failed]) await w.serve(definition)
  await w.pass(IDLE_MS, 20_000)
  t.strictSame([w.count(refused), w.count(failed), w.scheduler.count('standby')], [0, 0, 2])
  t.notMatch(stopReason(w, refused), /standby/)
})

t.test('the least useful instance stops when the budget of its host is used up', async t => {
  const [a, b, c, far] = [slow('a', {}, 900), slow('b', {}, 400), slow('c', {}, 700), slow('far', {}, 300)]
  const w = startSlowly(await begin(t, BUDGET))
  w.scheduler.machine.program.standbyUse = ({ id }) => ({ place: id === far.id ? 'host 2' : 'host 1', memMb: 100 })
  for (const definition of [a, b, c, far]) await w.serve(definition)
  await w.pass(IDLE_MS, 20_000)
  const counts = () => [a, b, c, far].map(one => w.count(one))
  t.strictSame(counts(), [1, 0, 1, 1])
  t.equal(stopReason(w, b), 'It was on standby, but the 200 MiB of host 1 (scaling.standby-mem) had no room for it.')
  await report(w, a, { memMb: 150 })
  t.strictSame(counts(), [0, 0, 1, 1], 'an instance that grows is worth less')
  await report(w, c, { placeMemMbMax: 99 })
  t.strictSame(counts(), [0, 0, 0, 1])
  t.equal(stopReason(w, c), 'It was on standby, but host 1 is short of memory.')
})

t.test('a request that meets an eviction is served, and spares the instance', async t => {
  const app = slow('app')
  const w = await beginIdle(t, [app])
  const [record] = w.scheduler.running(app.id)
  w.front.request(app)
  w.scheduler.machine.report({ ...record!, standby: { ...record!.standby!, memMb: 300 } })
  await w.clock.settle()
  await w.pass(3_000, 100)
  t.hasStrict(w.scheduler.running(app.id), [{ instanceId: record!.instanceId }])
  t.strictSame([w.scheduler.running(app.id)[0]?.standby, w.scheduler.count('kill')], [undefined, 0])
})

for (const [reason, disturb] of [
  ['it kept using 30 % of a core without requests', (w, app) => report(w, app, { cpus: 0.3 })],
  [
    'it failed a health check',
    (w, app) => w.scheduler.setState(w.scheduler.running(app.id)[0]!.instanceId, 'unhealthy'),
  ],
  ['it was due to be replaced', (w, app) => w.scheduler.setDrains(w.scheduler.running(app.id)[0]!.instanceId, true)],
] satisfies [string, (w: World, app: ServiceDefinition) => unknown][])
  t.test(`an instance stops without a replacement if ${reason}`, async t => {
    const app = slow('app')
    const w = await beginIdle(t, [app])
    await disturb(w, app)
    await w.pass(MINUTE, 5_000)
    t.strictSame([w.count(app), w.scheduler.count('scale')], [0, 0])
    t.equal(stopReason(w, app), `It was on standby, but ${reason}.`)
  })

t.test('an instance that dies is not replaced, and the next request starts one', async t => {
  const app = slow('app')
  const w = await beginIdle(t, [app])
  w.scheduler.setState(w.scheduler.running(app.id)[0]!.instanceId, 'failed')
  await w.pass(MINUTE, 5_000)
  t.strictSame([w.count(app), explain(w, app).status.state], [0, 'idle'])
  await w.send(1, app)
  t.strictSame([w.count(app), w.front.waiting], [1, 0])
})

t.test('the end of a standby is repeated until the platform has heard it', async t => {
  const app = slow('app')
  const w = await beginIdle(t, [app])
  w.scheduler.failNext('standby', new WaiterError('no answer', { code: 'WTR_HOST_UNREACHABLE', retryable: true }))
  await w.send(1, app)
  await w.pass(2_000)
  t.equal(w.scheduler.running(app.id)[0]?.standby, undefined)
})

t.test('standby gives way to the capacity and to quotas, least useful first', async t => {
  const of = (user: string) => ({ 'run-as-user': user })
  const [a, b, c] = [slow('a', of('ann'), 900), slow('b', of('ann'), 700), slow('c', of('bob'), 400)]
  const capacity = { capacity: cpus(3), quotas: new Map([['ann', cpus(2)]]) }
  const w = await beginIdle(t, [a, b, c], { standbyMemMb: 1_000, capacity })
  const [second, third] = [slow('second', of('ann')), slow('third', of('eve'))]
  const counts = () => [a, b, c, second, third].map(one => w.count(one))
  await w.send(1, second)
  await w.pass(300)
  t.strictSame(counts(), [1, 0, 1, 1, 0])
  t.match(stopReason(w, b), 'another service needed its room in the quota of ann')
  await w.send(1, third)
  await w.pass(300)
  t.strictSame(counts(), [1, 0, 0, 1, 1])
  t.match(stopReason(w, c), 'another service needed its room in the cluster')
  await w.pass(10_000, 1_000)
  t.ok(isOnStandby(w, a), 'no more stop than needed')
})

t.test('standby gives way on a full platform, before an idle service does', async t => {
  const [a, b, idle, other] = [slow('a', {}, 900), slow('b', {}, 400), slow('idle', { wear: 1_000 }), slow('other')]
  const w = await beginIdle(t, [a, b, idle])
  w.scheduler.machine.program.refuses = () =>
    [a, b, idle, other].filter(one => w.count(one) > 0).length >= 3
      ? { place: 'hosts', resources: ['ports'] }
      : undefined
  await w.send(1, other)
  await w.pass(10_000, 500)
  t.strictSame([w.count(a), w.count(b), w.count(idle), w.count(other)], [1, 0, 1, 1])
})

t.test('only an instance with GPUs gives way when a platform lacks nothing else', async t => {
  const [model, plain, other] = [slow('model', { gpus: 1 }, 900), slow('plain', {}, 400), slow('other', { gpus: 1 })]
  const w = await beginIdle(t, [model, plain])
  w.scheduler.machine.program.refuses = () => (w.count(model) > 0 ? { place: 'nodes', resources: ['gpus'] } : undefined)
  await w.send(1, other)
  await w.pass(10_000, 500)
  t.strictSame([w.count(model), w.count(plain), w.count(other)], [0, 1, 1])
})

t.test('on a full platform, the wait for an instance on standby needs no attention', async t => {
  const [a, other] = [slow('a'), slow('other')]
  const w = await beginIdle(t, [a])
  w.scheduler.machine.program.refuses = () => (w.count(a) > 0 ? { place: 'hosts', resources: ['ports'] } : undefined)
  const stopped = Promise.withResolvers<void>()
  const kill = w.scheduler.kill.bind(w.scheduler)
  t.capture(w.scheduler, 'kill', (request, fence) => stopped.promise.then(() => kill(request, fence)))
  await w.send(1, other)
  const reason = 'An instance on standby is stopping to make room.'
  for (const ms of [200, 5_000]) {
    await w.pass(ms, 200)
    t.hasStrict(explain(w, other).status, { state: 'starting', needsAttention: false, reason })
  }
  stopped.resolve()
  await w.pass(3_000, 500)
  t.strictSame([w.count(a), w.count(other)], [0, 1])
})

t.test('services that need room at once get it together, and only a real shortage counts as trouble', async t => {
  const [a, b, ...takers] = [slow('a'), slow('b'), slow('first'), slow('second'), slow('third')]
  const w = await beginIdle(t, [a, b], { ...BUDGET, capacity: { capacity: cpus(2), quotas: new Map() } })
  const warn = t.capture(w.log, 'warn')
  const stopped = Promise.withResolvers<void>()
  const kill = w.scheduler.kill.bind(w.scheduler)
  const kills = t.capture(w.scheduler, 'kill', (request, fence) => stopped.promise.then(() => kill(request, fence)))
  const waiting = takers.slice(0, 2)
  for (const taker of waiting) await w.send(1, taker)
  await w.pass(1_000, 100)
  t.equal(kills().length, 2)
  const reason = 'An instance on standby is stopping to make room.'
  for (const taker of waiting)
    t.hasStrict(explain(w, taker).status, { state: 'starting', needsAttention: false, reason })
  t.strictSame(warn(), [])

  await w.send(1, takers[2])
  t.match(explain(w, takers[2]).status, { needsAttention: true, reason: 'The cluster is full' })
  t.equal(warn().length, 1)
  stopped.resolve()
  await w.pass(1_000, 100)
  t.strictSame(
    [a, b, ...takers].map(one => w.count(one)),
    [0, 0, 1, 1, 0],
  )
})

for (const limit of ['capacity', 'platform'])
  t.test(`an instance that cannot stop on a lost host does not delay a service that the ${limit} refuses`, async t => {
    const [lost, a, b, other] = [slow('lost'), slow('a', {}, 400), slow('b'), slow('other')]
    const capacity = limit === 'capacity' && { capacity: { capacity: cpus(3), quotas: new Map() } }
    const w = await beginIdle(t, [lost, a, b], { standbyMemMb: 300, ...capacity })
    if (!capacity)
      w.scheduler.machine.program.refuses = () =>
        w.count(b) > 0 ? { place: 'hosts', resources: ['ports'] } : undefined
    w.scheduler.setContact(idsOf(w, lost)[0]!, 'lost', 1)
    await w.send(1, other)
    await w.pass(10_000, 500)
    t.strictSame([w.count(a), w.count(other)], [0, 1])
  })

t.test('only an instance that reserves CPUs gives way when a platform lacks nothing else', async t => {
  const [pod, free, other] = [slow('pod', {}, 900), slow('free', {}, 400), slow('other')]
  const w = await beginIdle(t, [pod, free])
  await report(w, pod, { reservesCpus: true })
  w.scheduler.machine.program.refuses = () => (w.count(pod) > 0 ? { place: 'nodes', resources: ['cpus'] } : undefined)
  await w.send(1, other)
  await w.pass(10_000, 500)
  t.strictSame([w.count(pod), w.count(free), w.count(other)], [0, 1, 1])
})

t.test('a busy check comes before standby, and again before an eviction', async t => {
  const [job, b, other] = [slow('job', { 'busy-check': '/busy' }, 300), slow('b', {}, 9_000), slow('other')]
  const w = await begin(t, { ...BUDGET, capacity: { capacity: cpus(2), quotas: new Map() } })
  const jobs = new Jobs(w)
  startSlowly(w)
  for (const definition of [job, b]) await w.serve(definition)
  const [instanceId = ''] = idsOf(w, job)
  jobs.running.add(instanceId)
  await w.pass(IDLE_MS, 20_000)
  t.strictSame([w.count(job), isOnStandby(w, job)], [1, false])
  jobs.running.clear()
  await w.pass(20_000, 1_000)
  t.ok(isOnStandby(w, job))

  jobs.running.add(instanceId)
  await w.send(1, other)
  await w.pass(2_000)
  t.strictSame([w.count(job), w.count(b), w.count(other)], [1, 0, 1], 'the next one gives way instead')
  t.equal(w.scheduler.running(job.id)[0]?.standby, undefined)
  jobs.running.clear()
  await w.pass(20_000, 1_000)
  t.equal(w.count(job), 0)
})

t.test('an instance on a lost host leaves the routers, and is not replaced', async t => {
  const app = slow('app')
  const w = await beginIdle(t, [app])
  const [instanceId = ''] = idsOf(w, app)
  w.scheduler.setContact(instanceId, 'lost', 1)
  await w.pass(3_000)
  t.equal(w.front.slots(app.id, instanceId), 0)
  w.scheduler.setContact(instanceId, undefined, 1)
  await w.pass(3_000)
  t.strictSame([w.count(app), w.scheduler.count('scale')], [0, 0])
})

t.test('a new leader takes over the standby, within its own budget and capacity', async t => {
  const [a, b, other] = [slow('a', {}, 900), slow('b', {}, 400), slow('other')]
  const w = await beginIdle(t, [a, b])
  const changeLeader = async (settings: Partial<LeaderSettings>): Promise<void> => {
    await w.stop()
    await w.start(settings)
    w.front.attachTo(w.leader)
    await w.pass(6_000, 1_000)
  }
  const { standby } = explain(w, a).status
  const calls = w.scheduler.count('standby')
  await changeLeader(BUDGET)
  await w.pass(60 * MINUTE, 10 * MINUTE)
  t.strictSame([explain(w, a).status.standby, isOnStandby(w, b), w.scheduler.count('standby')], [standby, true, calls])

  await changeLeader({ standbyMemMb: 100, capacity: { capacity: cpus(1), quotas: new Map() } })
  t.strictSame([w.count(a), w.count(b)], [1, 0])
  await w.send(1, other)
  await w.pass(500)
  t.strictSame([w.count(a), w.count(other)], [0, 1])
  await w.answer(other)
  await w.pass(IDLE_MS, 20_000)
  t.ok(isOnStandby(w, other))
  await changeLeader({})
  t.equal(w.count(other), 0, 'a leader without a budget stops the instance')
})

async function beginOnStandby(t: Test, changes: object = {}): Promise<TokenWorld> {
  const w = startSlowly(new TokenWorld())
  await w.start(BUDGET)
  t.teardown(() => w.stop())
  w.front = w.router('r')
  await w.write('1', changes)
  await w.visit()
  await w.pass(IDLE_MS, 20_000)
  t.ok(isOnStandby(w, w.resolve().definition))
  return w
}

for (const changes of [{}, { 'single-instance': true }])
  t.test(`a new version ends the standby of the old one, and starts nothing: ${JSON.stringify(changes)}`, async t => {
    const w = await beginOnStandby(t, changes)
    await w.write('2', changes)
    await w.pass(3_000)
    t.strictSame(w.versions(), [])
    await w.visit()
    t.strictSame(w.versions(), ['2'])
  })

for (const changes of [{ deleted: true }, { maintenance: { message: 'Backing up' } }])
  t.test(`a token that takes no requests ends its standby: ${JSON.stringify(changes)}`, async t => {
    const w = await beginOnStandby(t)
    await w.write('1', changes)
    await w.pass(3_000)
    t.strictSame(w.versions(), [])
  })

t.test(
  'nothing starts if the platform lowers its count before it reports the end of an instance on standby',
  async t => {
    const app = slow('app')
    const w = await beginIdle(t, [app])
    const { machine } = w.scheduler
    const scalings = w.scheduler.count('scale')
    machine.services.get(app.id)!.requested = 0
    machine.publish({ kind: 'service', definition: app, requested: 0 })
    await w.pass(2_000)
    t.equal(w.scheduler.count('scale'), scalings)
  },
)
