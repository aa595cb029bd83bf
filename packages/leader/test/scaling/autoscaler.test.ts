import { LOAD_BALANCING, STORE_PREFIXES } from '@waiter/services'
import t from 'tap'
import { causeOf } from '../support/causes.ts'
import { service } from '../support/leader-world.ts'
import { TOKEN_RECORD } from '../support/model-router.ts'
import { app, begin, cpus, NEW_TOKEN } from '../support/scaling-world.ts'

const MINUTE = 60_000

t.test('a new token scales to zero, stays there under a new leader, and starts again without delay', async t => {
  const w = await begin(t)
  await w.serve()
  await w.pass(MINUTE)
  t.match(w.view(app.id), { scaling: { policy: 'adaptive' }, summary: { status: 'Inactive' } })
  await w.changeLeader()
  await w.pass(MINUTE)
  t.equal(w.scheduler.count('scale'), 0)
  await w.send(1)
  t.equal(w.front.waiting, 0, 'no time has passed')
  await w.answer()
  await w.pass(31 * MINUTE)
  t.equal(w.view(app.id), undefined, 'the idle time-out deletes it')
})

t.test('a new leader without history starts no idle service', async t => {
  const w = await begin(t)
  const kpa = service('kpa', { 'scaling-policy': 'kpa' })
  await w.serve(kpa)
  await w.pass(2 * MINUTE)
  await w.serve()
  await w.pass(30_000)
  await w.changeLeader()
  await w.pass(5_000)
  t.strictSame([w.count(), w.count(kpa)], [0, 0])
  for (const one of [app, kpa]) await w.send(1, one)
  t.equal(w.front.waiting, 0)
})

t.test('an instance stays while it has results of asynchronous requests', async t => {
  const w = await begin(t)
  await w.serve()
  const instances = w.scheduler
    .running(app.id)
    .map(({ instanceId }) => ({ instanceId, inUse: 0, consecutiveFailures: 0, asyncMs: 2 * MINUTE }))
  const counts = { outstanding: 0, waiting: 0, total: 1, lastRequestMs: 0, finished: 1, failed: 0, latencyCounts: [] }
  w.leader.report(w.front.session!, [{ serviceId: app.id, ...counts, instances }])
  await w.pass(1.9 * MINUTE)
  t.equal(w.count(), 1)
  await w.pass(0.2 * MINUTE)
  t.equal(w.count(), 0)
})

t.test('an old token keeps its instance', async t => {
  const w = await begin(t, {}, TOKEN_RECORD)
  await w.serve()
  await w.pass(29 * MINUTE)
  t.match(w.view(app.id), { scaling: { policy: 'waiter' }, summary: { healthy: 1 } })
})

t.test('passes the service parameters to the scaling policy', async t => {
  const w = await begin(t)
  const services = [
    app,
    service('minimum', { 'min-instances': 2 }),
    service('wear', { wear: 1_000 }),
    service('kpa', { 'scaling-policy': 'kpa' }),
    service('window', { 'scaling-policy': 'kpa', 'kpa-window-secs': 600 }),
  ]
  for (const one of services) await w.serve(one)
  await w.pass(3 * MINUTE)
  t.strictSame(
    services.map(one => w.count(one)),
    [0, 2, 1, 0, 1],
  )
})

t.test('a new version keeps an instance while requests could fall back to the old one', async t => {
  const w = await begin(t, {}, { ...NEW_TOKEN, previous: NEW_TOKEN })
  await w.serve()
  await w.pass(4 * MINUTE)
  t.equal(w.count(), 1)
  await w.pass(2 * MINUTE)
  t.equal(w.count(), 0)
})

t.test('an announced request starts an instance, and a slow start is not cancelled', async t => {
  const w = await begin(t)
  await w.serve()
  await w.pass(MINUTE)
  w.scheduler.isHealthyAtOnce = false
  w.leader.need(app, w.front.sourceTokens)
  await w.pass(3 * MINUTE)
  const [starting] = w.scheduler.running(app.id)
  t.match(starting, { state: 'starting' })
})

t.test('the next leader restores the idle history, and starts an instance before an hourly request', async t => {
  const w = await begin(t)
  const hourly = service('hourly', { price: 1_000 })
  w.scheduler.isHealthyAtOnce = false
  const warmUp = (): void => {
    for (const { instanceId, state } of w.scheduler.running(hourly.id))
      if (state === 'starting') w.scheduler.setState(instanceId, 'healthy')
  }
  // Each start takes two seconds.
  w.scheduler.machine.subscribe(event => {
    if (event.kind === 'instance' && event.instance.state === 'starting') w.clock.schedule(2_000, warmUp)
  })
  for (let hour = 0; hour < 12; hour++) {
    await w.pass(60 * MINUTE, 5 * MINUTE)
    await w.send(1, hourly)
    await w.pass(3_000, 1_000)
    await w.answer(hourly)
  }
  await w.pass(35 * MINUTE)
  await w.changeLeader()
  await w.pass(MINUTE)
  t.equal(w.count(hourly), 0)
  await w.pass(24 * MINUTE)
  t.equal(w.count(hourly), 1)
})

t.test('traffic that arrives while the idle history is being saved is saved too', async t => {
  const w = await begin(t)
  const slow = Promise.withResolvers<void>()
  const writes: string[] = []
  w.beforeWrite = key => key.startsWith(STORE_PREFIXES.scalingHistory) && writes.push(key) && slow.promise
  for (const pauseMs of [2 * MINUTE, 10_000]) {
    await w.serve()
    await w.pass(pauseMs)
  }
  t.equal(writes.length, 1)
  slow.resolve()
  await w.pass(2 * MINUTE)
  t.equal(writes.length, 2)
})

for (const balancing of LOAD_BALANCING)
  t.test(`V7 with ${balancing}, busy surplus instances are drained, and no request is cut`, async t => {
    const w = await begin(t, { drainTimeoutMs: 1_000, capacity: { capacity: cpus(100), quotas: new Map() } })
    const spread = service('spread', { 'concurrency-level': 4, 'load-balancing': balancing })
    await w.send(12, spread)
    await w.pass(10_000, 1_000)
    for (let round = 0; round < 3; round++) await w.answer(spread)
    await w.pass(MINUTE, 5_000)
    t.strictSame([w.count(spread), w.front.services.get(spread.id)?.leases.size], [3, 1])
    await w.answer(spread)
    t.equal(w.count(spread), 1)
  })

for (const policy of ['adaptive', 'kpa', 'waiter'] as const)
  t.test(`with ${policy}, a flood gives room to another service, and gets it back`, async t => {
    const w = await begin(t, { capacity: { capacity: cpus(4), quotas: new Map() } })
    const flood = service('flood', { cpus: 1, 'scaling-policy': policy })
    const other = service('other', { cpus: 1, 'scaling-policy': policy })
    await w.send(100, flood)
    await w.pass(10_000)
    t.equal(w.count(flood), 4)
    t.match(w.front.startTroubles.get(flood.id), /^The cluster is full .* gets 4 of \d+ instances/)
    t.equal(causeOf(w, flood.id), 'cluster-full')
    await w.send(1, other)
    await w.pass(1_000)
    t.strictSame([w.count(flood), w.count(other)], [4, 0], 'running requests finish first')
    await w.answer(flood)
    await w.pass(500)
    t.strictSame([w.count(flood), w.count(other)], [3, 1])
    await w.answer(other)
    await w.pass(15_000)
    t.strictSame([w.count(flood), w.count(other)], [4, 0])
  })

t.test('an idle instance stops in the review that decides it', async t => {
  const w = await begin(t)
  await w.serve()
  for (let step = 0; step < 1_000 && w.view(app.id)?.scaling.scaleTo !== 0; step++) await w.pass(100)
  t.equal(w.count(), 0)
})

t.test('priorities divide the share of a user', async t => {
  const w = await begin(t, { capacity: { capacity: cpus(8), quotas: new Map() } })
  const services = [service('low', { cpus: 1 }), service('high', { cpus: 1, 'scaling-priority': 3 })]
  for (const one of services) await w.send(100, one)
  for (let second = 0; second < 8; second++) {
    await w.pass(1_000)
    for (const one of services) await w.answer(one)
  }
  t.strictSame(
    services.map(one => w.count(one)),
    [2, 6],
  )
})

t.test('a quota limits one user, and expired instances are still replaced', async t => {
  const w = await begin(t, { capacity: { capacity: cpus(100), quotas: new Map([['bob', cpus(2)]]) } })
  const bobs = service('bobs', { cpus: 1, 'run-as-user': 'bob' })
  await w.send(20, bobs)
  await w.send(5)
  await w.pass(20_000)
  t.strictSame([w.count(bobs), w.count()], [2, 5])
  t.match(w.view(bobs.id)?.scaling.reason, /^The quota of bob is used up/)
  t.equal(causeOf(w, bobs.id), 'quota')
  const { instanceId } = w.scheduler.running(bobs.id)[0]!
  w.leader.instances.signal({ serviceId: bobs.id, instanceId, kind: 'expire', drainTimeoutMs: 0 })
  await w.pass(3_000)
  await w.answer(bobs)
  await w.pass(3_000)
  t.strictSame(
    w.scheduler.running(bobs.id).map(one => one.instanceId === instanceId),
    [false, false],
  )
})

t.test('an idle instance that exits with code 0 is replaced only if the service has a minimum', async t => {
  const w = await begin(t)
  const services = [service('warm', { wear: 1_000 }), service('minimum', { 'min-instances': 1 })]
  for (const one of services) await w.serve(one)
  await w.pass(10_000)
  for (const { id } of services) {
    w.scheduler.setState(w.scheduler.running(id)[0]!.instanceId, 'killed', {
      exitCode: 0,
      endCause: { kind: 'exit' },
    })
    await w.pass(500)
    w.scheduler.machine.reconcile(id)
  }
  const counts = (): number[] => services.map(one => w.count(one))
  t.strictSame(counts(), [0, 1])
  await w.pass(MINUTE)
  t.strictSame(counts(), [0, 1])
  await w.serve(services[0])
  await w.pass(10_000)
  t.strictSame(counts(), [1, 1], 'a request starts it again')
})
