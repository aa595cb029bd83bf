import { WaiterError } from '@waiter/base'
import { type Handover, ServiceLearner } from '@waiter/scaling'
import { type ServiceDescription, STORE_PREFIXES } from '@waiter/services'
import { storeUnavailable } from '@waiter/store'
import t, { type Test } from 'tap'
import { parseHandover } from '../../src/services/stored-handover.ts'
import { BottleneckWorld, Clients } from '../support/bottleneck-world.ts'
import { service } from '../support/leader-world.ts'
import { app, begin, NEW_TOKEN } from '../support/scaling-world.ts'

const PREFIX = STORE_PREFIXES.learnedLevels
const KEY = PREFIX + app.id
const TUNED = { 'auto-tune': true, 'concurrency-level': 100, 'max-instances': 100 }
const ONE = { ...TUNED, 'max-instances': 1 }
const MINUTE = 60_000

class LevelWorld extends BottleneckWorld {
  writes = 0
  /** If set, each write of a level fails with it. */
  failure: Error | undefined

  override beforeWrite = (key: string): void => {
    if (!key.startsWith(PREFIX)) return
    this.writes += 1
    if (this.failure !== undefined) throw this.failure
  }

  async stored(): Promise<Handover | undefined> {
    const entry = await this.store.get(KEY)
    return entry && JSON.parse(entry.value)
  }

  /** Begins to load a service whose instances have two workers each. */
  connect(keys: ServiceDescription, count: number): void {
    const clients = new Clients(this.front, service('app', keys), count)
    this.clients = Object.assign(clients, { workers: 2, answersPerStep: count })
  }
}

/** Begins a world in which an earlier leader has left this record, if any. */
async function beginWith(t: Test, record?: string): Promise<LevelWorld> {
  const w = new LevelWorld()
  if (record !== undefined) await w.store.compareAndSet(KEY, 0, record)
  return await begin(t, {}, NEW_TOKEN, w)
}

/** Lets the test decide what every learner has learned. */
function dictate(t: Test): { learned?: Handover | undefined } {
  const learner: { learned?: Handover | undefined } = {}
  t.intercept(ServiceLearner.prototype, 'learned', { get: () => learner.learned })
  return learner
}

t.test('a new leader keeps the instances and the slots that the stored level calls for', async t => {
  const w = await beginWith(t, '{"level":2,"accepted":2}')
  w.connect(TUNED, 60)
  await w.load(20_000)
  await w.changeLeader()
  t.strictSame([await w.load(20_000), w.slots()], [30, 60])
})

t.test('a stored level applies from the first assignment, even if the store is slow to answer', async t => {
  const w = await beginWith(t, '{"level":2,"accepted":2}')
  w.connect(TUNED, 60)
  await w.load(20_000)
  t.strictSame([w.count(), w.slots()], [30, 60])
  const list = w.store.list.bind(w.store)
  const tokensKnown = Promise.withResolvers<void>()
  let failures = 2
  w.store.list = async function* (prefix) {
    if (prefix === PREFIX && failures-- > 0) throw storeUnavailable('There is no quorum.')
    if (prefix === STORE_PREFIXES.services) await tokensKnown.promise
    yield* list(prefix)
  }
  await w.stop()
  const started = w.start()
  await w.clock.settle()
  await w.clock.advance(2_000)
  await started
  w.front.attachTo(w.leader)
  await w.quiesce()
  const seen = new Set([w.slots() / w.count()])
  w.afterStep = () => seen.add(Math.max(...w.front.services.get(app.id)!.leases.values()))
  t.equal(await w.load(8_000), 30)
  tokensKnown.resolve()
  t.equal(await w.load(20_000), 30)
  t.strictSame([[...seen], (await w.stored())?.level], [[2], 2])
})

t.test('a level is written at once, then only when it changes, and after a pause if it changes often', async t => {
  const learner = dictate(t)
  const w = await beginWith(t)
  w.connect(ONE, 5)
  const after = async (ms: number, learned: Handover | undefined) => {
    learner.learned = learned
    await w.load(ms)
    return [w.writes, await w.stored()]
  }
  t.strictSame(await after(1_000, undefined), [0, undefined])
  const first = { level: 2, isUnsure: true }
  t.strictSame(await after(500, first), [1, first])
  t.strictSame(await after(6_000, { ...first }), [1, first])
  t.strictSame(await after(500, { level: 2, accepted: 3 }), [2, { level: 2, accepted: 3 }])
  for (const level of [3, 4, 5]) t.strictSame(await after(500, { level }), [level, { level }])
  for (const level of [6, 7, 8]) t.strictSame(await after(500, { level }), [5, { level: 5 }])
  t.strictSame(await after(8_000, { level: 8 }), [6, { level: 8 }])
  t.strictSame(await after(500, undefined), [7, undefined])
})

for (const [name, failure] of [
  ['an outage', storeUnavailable('There is no quorum.')],
  ['a refusal', new WaiterError('No.', { code: 'WTR_STORE_UNAVAILABLE', status: 503, retryable: false })],
] as const)
  t.test(`a write is repeated after ${name}, and scaling does not wait for it`, async t => {
    dictate(t).learned = { level: 2 }
    const w = await beginWith(t)
    w.failure = failure
    w.connect({ ...TUNED, 'concurrency-level': 2 }, 6)
    await w.load(10_000)
    t.strictSame([w.count(), await w.stored()], [3, undefined])
    w.failure = undefined
    await w.load(6_000)
    t.strictSame(await w.stored(), { level: 2 })
  })

t.test('a sleep causes no write, and the record goes with the service', async t => {
  const w = await beginWith(t, '{"level":2}')
  w.connect(TUNED, 1)
  await w.load(1_000)
  w.clients.count = 0
  await w.load(1_000)
  await w.pass(3 * MINUTE)
  await w.changeLeader()
  await w.pass(MINUTE)
  t.strictSame([w.count(), w.writes, await w.stored()], [0, 0, { level: 2 }])
  await Promise.all([w.leader.delete(app.id), w.pass(10_000)])
  t.equal(await w.stored(), undefined)
})

t.test('a new leader goes on with a stall, which is written again only every 30 s', async t => {
  const w = await beginWith(t)
  w.connect(ONE, 5)
  await w.load(10_000)
  Object.assign(w.clients, { count: 50, answersPerStep: 0, patienceMs: 2_000 })
  // Until then, the count of its lost clients grows.
  await w.load(80_000)
  const writes = w.writes
  await w.load(65_000)
  t.strictSame([w.writes - writes, w.permits()], [2, 1])
  t.notMatch(JSON.stringify(await w.stored()), 'report')
  w.clients.patienceMs = Number.POSITIVE_INFINITY
  await w.changeLeader()
  await w.load(5_000)
  t.equal(w.permits(), 1)
})

t.test('a stored trouble counts only if it is whole, and at most a minute old', async t => {
  const route = {
    key: 1,
    base: -2,
    variance: 0.3,
    inFlight: 5,
    throughput: 50,
    leavesOutInstants: false,
    lostSeconds: 2,
  }
  const trouble = { limit: 1, isStalled: true, hasQueued: true, routes: [route] }
  const parse = (changes: object, wallMs = MINUTE) =>
    parseHandover(JSON.stringify({ level: 2, trouble: { ...trouble, ...changes }, writtenAt: 0 }), wallMs)
  t.strictSame(parse({})?.trouble, trouble)
  for (const parsed of [
    parse({}, MINUTE + 1),
    parse({ limit: 0 }),
    parse({ routes: [null] }),
    parse({ routes: [{ ...route, base: null }] }),
    parse({ routes: [{ ...route, longInFlight: 'many' }] }),
  ])
    t.strictSame([parsed?.level, parsed?.trouble], [2, undefined])
})

t.test('a record waits ten minutes for its service', async t => {
  const w = await beginWith(t, '{"level":2}')
  await w.pass(9 * MINUTE)
  t.ok(await w.stored())
  await w.pass(2 * MINUTE)
  t.equal(await w.stored(), undefined)
})

t.test('a service without auto-tune causes no write', async t => {
  const w = await beginWith(t)
  w.connect({ ...ONE, 'auto-tune': false }, 50)
  await w.load(5_000)
  await Promise.all([w.leader.delete(app.id), w.pass(10_000)])
  t.equal(w.writes, 0)
})

for (const keys of [{ 'auto-tune': false }, { 'scaling-policy': 'kpa' }] as const)
  t.test(`a service with ${JSON.stringify(keys)} loses its record, and gets all its slots`, async t => {
    const w = await beginWith(t, '{"level":2}')
    w.connect({ ...ONE, ...keys }, 1)
    await w.load(2_000)
    t.strictSame([w.slots(), await w.stored()], [100, undefined])
  })

for (const record of ['{', 'null', '{"level":"2"}', '{"level":0}', '{"level":1e999}', '{"level":2,"accepted":null}'])
  t.test(`the record ${record} is ignored and removed`, async t => {
    const recalls = t.capture(ServiceLearner.prototype, 'recall')
    const w = await beginWith(t, record)
    w.connect(ONE, 1)
    await w.load(1_000)
    t.strictSame([recalls().length, w.count(), await w.store.get(KEY)], [0, 1, undefined])
  })

t.test('a pinned service begins with the level that its version has shown', async t => {
  const w = await beginWith(t, '{"level":2,"accepted":2}')
  w.connect(TUNED, 4)
  await w.load(5_000)
  const env = { WAITER_CONFIG_TOKEN: 'shop', WAITER_PINNED_VERSION: '0123456789', WAITER_PINNED_FROM: app.id }
  const pinned = service('pinned', { ...TUNED, env })
  w.clients = new Clients(w.front, pinned, 1)
  await w.load(1_000)
  t.has(JSON.parse((await w.store.get(PREFIX + pinned.id))!.value), { level: 2, accepted: 2 })
})
